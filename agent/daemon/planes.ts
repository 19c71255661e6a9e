/**
 * Opens the two planes of an agent: the control plane on libp2p, and the links of the data plane.
 * Both use the same identity and the same certificate checks.
 */

import type { Logger } from "pino";
import { formatHostPort, parseHostPort, reachableHost } from "../../transport/addresses.ts";
import type { ControlEvent, RunningControlTransport } from "../../transport/control/contract.ts";
import { createControlTransport } from "../../transport/control/control-transport.ts";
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

export interface Planes {
  readonly control: RunningControlTransport;
  readonly links: RunningLinkTransport;
  /** HOST:PORT of the link port, as announced to other members. */
  readonly linkAdvertised: string;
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
  const opening = await Promise.allSettled([
    listenAt(config.bind, "--bind", (host, port) =>
      createControlTransport({
        identity: { ...identity, trustDomain: mesh },
        bind: formatHostPort(host, port),
        ...(config.advertise === undefined ? {} : { advertise: config.advertise }),
        check: checkPeer,
        topics,
        report: (event) => logControl(log.component("control"), event),
      }),
    ),
    dataPlane.openLinks({
      privateKey: identity.privateKey,
      certificate: identity.certificate,
      trustDomain: mesh,
      check: checkPeer,
      report: (event) => logLinks(log.component("links"), event),
    }),
  ]);
  const [control, links] = opening;
  if (control.status === "fulfilled" && links.status === "fulfilled") {
    const linkAdvertised = config.linkAdvertise ?? reachable(links.value.address);
    return { control: control.value, links: links.value, linkAdvertised };
  }
  if (control.status === "fulfilled") await control.value.stop();
  if (links.status === "fulfilled") await links.value.close();
  throw control.status === "rejected" ? control.reason : (links as PromiseRejectedResult).reason;
}

function reachable(address: string): string {
  const parsed = parseHostPort(address);
  return parsed === undefined ? address : formatHostPort(reachableHost(parsed.host), parsed.port);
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
