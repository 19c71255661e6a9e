/**
 * Opens the two planes of an agent: the control plane on libp2p, and the links of the data plane.
 * Both use the same identity and the same certificate checks.
 */

import type { Logger } from "pino";
import { formatHostPort, parseHostPort, reachableHost } from "../../transport/addresses.ts";
import type { ControlEvent, RunningControlTransport } from "../../transport/control/contract.ts";
import { createControlTransport } from "../../transport/control/control-transport.ts";
import {
  createLinkTransport,
  type LinkTransportEvent,
  type RunningLinkTransport,
} from "../../transport/link/link-transport.ts";
import type { AgentConfig } from "../config/config.ts";
import type { Trust } from "../identity/trust.ts";
import { listenAt } from "../listeners/listen.ts";
import { logLinks } from "../telemetry/link-log.ts";
import type { Log } from "../telemetry/log.ts";
import type { DataThreads } from "../threads/data-threads.ts";

export interface Planes {
  readonly control: RunningControlTransport;
  readonly links: RunningLinkTransport;
  /** HOST:PORT of the link port, as announced to other members. */
  readonly linkAdvertised: string;
}

export async function openPlanes(
  config: AgentConfig,
  trust: Trust,
  topics: readonly string[],
  log: Log,
  threads: DataThreads | undefined,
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
    openLinks(config, trust, log, threads),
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

/** With data threads, this one only dials. */
function openLinks(
  { linkBind }: AgentConfig,
  { identity, mesh, checkPeer }: Trust,
  log: Log,
  threads: DataThreads | undefined,
): Promise<RunningLinkTransport> {
  const options = {
    privateKey: identity.privateKey,
    certificate: identity.certificate,
    trustDomain: mesh,
    check: checkPeer,
    report: (event: LinkTransportEvent) => logLinks(log.component("links"), event),
  };
  if (threads !== undefined) {
    return createLinkTransport({ ...options, bind: threads.link, listening: "elsewhere" });
  }
  return listenAt(linkBind, "--link-bind", (host, port) =>
    createLinkTransport({ ...options, bind: formatHostPort(host, port) }),
  );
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
