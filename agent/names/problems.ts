/** Describes the ports that the agent cannot open for names, with a remedy. */

import { append } from "../../core/collections/maps.ts";
import { meshHostOf } from "../../core/names.ts";
import { type MeshView, portsOf, type ServiceView } from "../../core/view.ts";
import { ownPorts, type PortSurvey } from "./port-survey.ts";

/** Names per line. */
const LISTED_MAX = 8;
const REMEDY = "make it listen only on 127.0.0.1, or stop it, then run `grapevine reload`";

/** One line per port and reason. */
export function describeProblems(survey: PortSurvey, view: MeshView): readonly string[] {
  const names = new Map<string, string[]>();
  for (const service of view.services.values()) {
    for (const port of portsOf(service)) {
      const reason = reasonOf(port, service, survey, view);
      if (reason === undefined) continue;
      const problem = `port ${port} ${reason}`;
      append(names, problem, meshHostOf({ service: service.key, instance: undefined }));
    }
  }
  return [...names].map(([problem, which]) => `${listed(which)}: ${problem}`);
}

function reasonOf(
  port: number,
  { instances }: ServiceView,
  survey: PortSurvey,
  view: MeshView,
): string | undefined {
  const state = survey.state(port);
  if (state === "forbidden") {
    return "is below 1024, which requires root or CAP_NET_BIND_SERVICE (granted by the systemd unit)";
  }
  if (state !== "taken") return undefined;
  const isInstance = instances.some(
    ({ agent, address, ports }) =>
      agent === view.self && ports.includes(port) && ownPorts(address).includes(port),
  );
  return isInstance
    ? `is used by an instance on this host, so calls from here reach only that one; ${REMEDY}`
    : `is reserved for a program on this host that listens on all addresses; ${REMEDY} or wait a minute`;
}

function listed(names: readonly string[]): string {
  const more = names.length - LISTED_MAX;
  const shown = names.slice(0, LISTED_MAX).join(", ");
  return more > 0 ? `${shown} and ${more} more` : shown;
}
