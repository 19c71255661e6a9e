/**
 * L-B6: ten seconds after the last fault less than one request in a hundred fails.
 *
 * This applies sooner than L-R4 but allows some failures: a breaker that opened at the last moment
 * of a fault still has to find out that its instance has recovered. The requests that arrive
 * with that probe wait for it, so none of them is excused.
 *
 * Callers on sockets have two more excuses. Tunnels are not hedged, so they wait until a link that a
 * fault has left silent misses its ping. And a probe that its caller aborts delays the next one.
 */

import { LINK_DEFAULTS } from "../../../core/link/config.ts";
import { BREAKER_DEFAULTS } from "../../../policies/breaker.ts";
import type { CreateChecker } from "../checker.ts";
import { Demand } from "../demand.ts";
import { Sightings } from "../sightings.ts";

const RECOVERY_MS = 10_000;
const FAILED_SHARE_MAX = 0.01;
const SLACK_MS = 1_000;
const SILENT_US = (LINK_DEFAULTS.pingIntervalMs + LINK_DEFAULTS.pingTimeoutMs + SLACK_MS) * 1_000;
const NEXT_PROBE_US = (BREAKER_DEFAULTS.outageProbeMs + SLACK_MS) * 1_000;

export const recovered: CreateChecker = () => {
  const demand = new Demand(RECOVERY_MS);
  const sightings = new Sightings();
  let asked = 0;
  const failed: string[] = [];
  let hasSockets = false;
  /** Until when, by error: for all nodes, or for one node and service. */
  const excused = new Map<string, number>();
  return {
    name: "L-B6",
    statement: "ten seconds after the last fault less than one request in a hundred fails",
    countsCases: true,
    on: {
      ...demand.on,
      ...sightings.on,
      stop: (event, report) => {
        demand.on.stop?.(event, report);
        sightings.on.stop(event, report);
      },
      request: (event, report) => {
        hasSockets = event.isOnSockets === true;
        demand.on.request?.(event, report);
      },
      fault: (event, report) => {
        if (event.right !== undefined) excused.set("link_reset", event.at + SILENT_US);
        demand.on.fault?.(event, report);
      },
      record: ({ at, node, service, outcome, attempts }) => {
        if (outcome !== "canceled" || attempts.at(-1)?.breaker !== "half-open") return;
        excused.set(`circuit_open ${node} ${service}`, at + NEXT_PROBE_US);
      },
      outcome: (event, report) => {
        // Whether the node learns of a member (L-M7) and its instances (L-D11) in time is judged
        // elsewhere; once it has, it must use them.
        const isUnseen = event.error === "unknown_service" || event.error === "no_instance";
        const service = demand.serviceOf(
          event,
          (host, askedAt) =>
            !isUnseen || sightings.hasKnown(event.node, host, askedAt - SLACK_MS * 1_000),
        );
        if (service === undefined) return;
        const { at, node, request, status, error } = event;
        const until = excused.get(error) ?? excused.get(`${error} ${node} ${service}`) ?? 0;
        if (hasSockets && at < until) return;
        report.judged();
        asked += 1;
        if (error === "" && status < 500) return;
        failed.push(`${request} of n${node} to ${service}: ${error || `status ${status}`}`);
      },
    },
    atEnd: (_now, report) => {
      // A single failure among few requests proves nothing.
      if (failed.length <= 1 + asked * FAILED_SHARE_MAX) return;
      report(`${failed.length} of ${asked} requests failed, the last was ${failed.at(-1)}`);
    },
  };
};
