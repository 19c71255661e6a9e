/**
 * Opens the two planes of an agent: the control plane on libp2p, and the links of the data plane.
 * Both use the same identity and the same certificate checks.
 */

import type { Logger } from "pino";
import type { NodeListener } from "../../node/contract.ts";
import {
  formatHostPort,
  isBoundTo,
  isLoopback,
  parseHostPort,
  reachableHost,
} from "../../transport/addresses.ts";
import { SystemClock } from "../../transport/clock.ts";
import type { ControlEvent } from "../../transport/control/contract.ts";
import {
  createControlTransport,
  type RunningControlTransport,
} from "../../transport/control/control-transport.ts";
import type { RunningLinkTransport } from "../../transport/link/link-transport.ts";
import { openDataLoop } from "../../transport/loop/data-loop.ts";
import type { AgentConfig } from "../config/config.ts";
import type { Trust } from "../identity/trust.ts";
import { listenAt } from "../listeners/listen.ts";
import { logLinks } from "../telemetry/link-log.ts";
import type { Log } from "../telemetry/log.ts";
import type { DataPlane } from "../threads/data-plane.ts";
import { DataThreads } from "../threads/data-threads.ts";
import { MainThreadPlane } from "../threads/main-thread-plane.ts";
import { countThreads, thisHost } from "../threads/thread-count.ts";
import { Addressing } from "./addressing.ts";
import { DialLog } from "./dial-log.ts";
import { JoinAttempts } from "./join-attempts.ts";
import { Refusals } from "./readiness.ts";

export interface Planes {
  readonly control: RunningControlTransport;
  readonly links: RunningLinkTransport;
  /** HOST:PORT of the link port, as first announced to other members. */
  readonly linkAdvertised: string;
  readonly addressing: Addressing;
  readonly dials: JoinAttempts;
  readonly refusals: Refusals;
  /** Takes the result of dialling an address or a seed name. */
  readonly onDialed: NodeListener["onDialed"];
}

/** Rejects with `address_in_use` or `config_invalid`. */
export async function openDataPlane(
  config: AgentConfig,
  trust: Trust,
  log: Log,
): Promise<DataPlane> {
  const count = countThreads(config.dataThreads, thisHost());
  // The main thread uses the loop in either case: for Gateways, and for the calls of its actors.
  const dataLoop = await openDataLoop(config.dataLoop);
  if (count === 0) return new MainThreadPlane(config.linkBind, dataLoop);
  return DataThreads.start(config, trust, log, count);
}

export async function openPlanes(
  config: AgentConfig,
  trust: Trust,
  topics: readonly string[],
  log: Log,
  dataPlane: DataPlane,
): Promise<Planes> {
  const { identity, mesh, checkPeer } = trust;
  const openingLinks = dataPlane.openLinks({
    privateKey: identity.privateKey,
    certificate: identity.certificate,
    trustDomain: mesh,
    check: checkPeer,
    report: (event) => logLinks(log.component("links"), event),
  });
  const opening = await Promise.allSettled([
    listenAt(config.bind, "--bind", (host, port) =>
      createControlTransport({
        identity: { ...identity, trustDomain: mesh },
        bind: formatHostPort(host, port),
        ...(config.advertise === undefined ? {} : { advertise: config.advertise }),
        check: checkPeer,
        topics,
        testLink: async (address, peer) => (await openingLinks).test(address, peer),
        report: (event) => logControl(log.component("control"), event),
      }),
    ),
    openingLinks,
  ]);
  const [control, links] = opening;
  if (control.status === "fulfilled" && links.status === "fulfilled") {
    const linkAdvertised = config.linkAdvertise ?? reachable(links.value.address, control.value);
    const planes = { control: control.value, links: links.value, linkAdvertised };
    const logger = log.component("membership");
    const dialling = followDials(logger);
    const sources = {
      config,
      isDev: identity.dev,
      logger,
      planes,
      onNameDialed: dialling.onDialed,
    };
    return { ...planes, ...dialling, addressing: new Addressing(sources) };
  }
  if (control.status === "fulfilled") await control.value.stop();
  if (links.status === "fulfilled") await links.value.close();
  throw control.status === "rejected" ? control.reason : (links as PromiseRejectedResult).reason;
}

function followDials(logger: Logger): Pick<Planes, "dials" | "refusals" | "onDialed"> {
  const clock = new SystemClock();
  const dials = new JoinAttempts();
  const refusals = new Refusals();
  const dialLog = new DialLog(logger);
  const onDialed: Planes["onDialed"] = (address, failure) => {
    refusals.onDialed(address, failure, clock.now());
    if (failure === undefined) {
      dials.onConnected(address);
      dialLog.onConnected(address);
    } else {
      dials.onFailed(address, failure);
      dialLog.onFailed(address, failure);
    }
  };
  return { dials, refusals, onDialed };
}

/** If the control plane advertises an address of this host, that is the best guess for links, too. */
function reachable(address: string, control: RunningControlTransport): string {
  const parsed = parseHostPort(address);
  if (parsed === undefined) return address;
  const { host = "" } = parseHostPort(control.advertised) ?? {};
  const isShared = !isLoopback(host) && isBoundTo(host, parsed.host);
  return formatHostPort(isShared ? host : reachableHost(parsed.host), parsed.port);
}

function logControl(logger: Logger, event: ControlEvent): void {
  switch (event.kind) {
    case "handshake_failed": {
      const { address, peer, reason } = event;
      logger.warn({ address, peer, reason: reason.kind }, `refused ${address}: ${reason.detail}`);
      return;
    }
    case "handshakes_failed":
      logger.warn(event, `refused ${event.count} more connections`);
      return;
    case "packets_dropped":
      logger.warn(event, `dropped ${event.count} packets: the peer has stopped reading`);
      return;
    default:
      logger.warn(event, event.detail);
  }
}
