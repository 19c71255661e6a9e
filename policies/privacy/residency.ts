/** Checks `regions` again where an attempt arrives, by the certificates of both agents. */
import type { GrapevineError } from "../../core/errors.ts";
import type { InboundPolicy, InboundRequest } from "../../core/inbound/inbound-policy.ts";
import { type Privacy, refuseOutside } from "../../core/privacy.ts";
import type { NodeId, ServiceKey } from "../../core/types.ts";

export class Residency implements InboundPolicy {
  readonly #privacy: Privacy;
  readonly #self: NodeId;
  readonly #regionOf: (agent: NodeId) => string;

  constructor(privacy: Privacy, self: NodeId, regionOf: (agent: NodeId) => string) {
    this.#privacy = privacy;
    this.#self = self;
    this.#regionOf = regionOf;
  }

  follows(): boolean {
    return true;
  }

  selects(service: ServiceKey): boolean {
    return this.#privacy.hasRegions && this.#privacy.rulesOf(service)?.excluding("") !== undefined;
  }

  check({ service, peer }: InboundRequest): GrapevineError | undefined {
    const rules = this.#privacy.rulesOf(service);
    return (
      refuseOutside(rules, this.#regionOf(peer), "the caller's host") ??
      refuseOutside(rules, this.#regionOf(this.#self), "the instance's host", "no_instance")
    );
  }

  reconsider(request: InboundRequest): GrapevineError | undefined {
    return this.check(request);
  }
}
