/**
 * The policies of services besides routes: limits and admission, enforced where requests arrive, and
 * injected faults, applied where attempts start.
 */

import type { PolicyDocument } from "../core/policy.ts";
import type { SharedNumbers } from "../core/rate/shared-numbers.ts";
import type { AdmissionSettings } from "../core/router/service-settings.ts";
import type { Clock, Random } from "../core/seams.ts";
import { Loopback } from "../core/stream/loopback.ts";
import type { NodeId, ServiceKey } from "../core/types.ts";
import type { LocalInstance, MeshView } from "../core/view.ts";
import { Admission } from "../policies/admission.ts";
import { FaultInjection } from "../policies/faults/injection.ts";
import type { Sharers } from "../policies/limits/portion.ts";
import { RateLimits } from "../policies/limits/rate-limits.ts";
import type { LimitPortions } from "../policies/limits/thread-portions.ts";

export interface ProtectionOptions {
  readonly self: NodeId;
  readonly clock: Clock;
  readonly random: Random;
  readonly flushSoon: (callback: () => void) => void;
  readonly view: () => MeshView;
  /** Says which portion of a limit this agent may use. */
  readonly exchange: LimitPortions;
  /** Set if several threads of this agent enforce the limits together. */
  readonly shared: SharedNumbers | undefined;
  /** In all threads. */
  readonly inFlightAt: (service: ServiceKey, id: LocalInstance["id"]) => number;
  /** The attempts that routes and selectors of the service have led to instances of others. */
  readonly inFlightThrough: (service: ServiceKey) => number;
  readonly admissionOf: (service: ServiceKey, parent?: ServiceKey) => AdmissionSettings;
  readonly backendsOf: (service: ServiceKey) => readonly ServiceKey[];
  /** Whether it is a server outside the mesh, to which every agent connects directly. */
  readonly isExternal: (service: ServiceKey) => boolean;
}

export class Protection {
  readonly limits: RateLimits;
  readonly admission: Admission;
  readonly faults: FaultInjection;

  constructor(options: ProtectionOptions) {
    const { self, clock, random, flushSoon, view, exchange, shared, inFlightAt } = options;
    this.limits = new RateLimits({
      clock,
      exchange,
      shared,
      sharersOf: (service) => {
        const services = [service, ...options.backendsOf(service)];
        return sharersOf(services.some(options.isExternal) ? undefined : services, view());
      },
      inFlightAt: (service) => {
        const instances = view().services.get(service)?.instances ?? [];
        const own = instances.filter(({ agent, registered }) => {
          return agent === self && (registered?.service ?? service) === service;
        });
        const direct = own.reduce((sum, { id }) => sum + inFlightAt(service, id), 0);
        return direct + options.inFlightThrough(service);
      },
    });
    this.admission = new Admission(options.admissionOf, shared && inFlightAt);
    this.faults = new FaultInjection({
      random: random.fork("faults"),
      wall: () => clock.wall(),
      carrierTo: (accept) => new Loopback(self, flushSoon, accept),
    });
  }

  compile(documents: readonly PolicyDocument[]): void {
    this.limits.compile(documents);
    this.faults.compile(documents);
  }
}

/** The agents that serve these services, or all of them, in an order on which all agree. */
function sharersOf(
  served: readonly ServiceKey[] | undefined,
  { services, members }: MeshView,
): Sharers {
  const agents =
    served?.flatMap((key) => services.get(key)?.instances ?? []).map(({ agent }) => agent) ??
    members.keys();
  const present = new Set<string>();
  for (const agent of agents) {
    const member = members.get(agent);
    if (member?.state === "alive" && !member.leaving) present.add(agent);
  }
  return {
    present: [...present].sort(),
    hasLeft: (agent) => members.get(agent as NodeId)?.state === "left",
  };
}
