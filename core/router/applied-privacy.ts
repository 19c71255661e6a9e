/** The effect of DataPolicy objects on one request: where it may go, what leaves the mesh, and its record. */
import type { GrapevineError } from "../errors.ts";
import { rewriteRequest } from "../http/rewrite-head.ts";
import { type DataRules, type Privacy, refuseOutside } from "../privacy.ts";
import type { DecisionRecord, Draft } from "../record.ts";
import { redactRecord } from "../redaction.ts";
import type { NodeId, ServiceKey } from "../types.ts";
import type { InstanceView, ServiceView } from "../view.ts";
import type { Destination, OutboundRequest } from "./front.ts";

export class AppliedPrivacy {
  /** Of the services that the request is for; their regions bind it. */
  rules: DataRules | undefined;
  /** It leaves the mesh, and some headers must not. */
  removesHeaders = false;
  readonly #privacy: Privacy | undefined;
  /** Also those that only concern its record. */
  #recordRules: DataRules | undefined;

  #isAtGateway = false;

  constructor(privacy: Privacy | undefined) {
    this.#privacy = privacy;
  }

  open({ destination, dataRules, entry }: OutboundRequest): void {
    this.#isAtGateway = entry !== undefined;
    this.removesHeaders = false;
    this.rules = this.#recordRules = dataRules;
    this.addDestination(destination);
  }

  /** A route has chosen it. */
  addDestination(destination: Destination): void {
    if (this.#privacy?.isEmpty !== false || destination.kind !== "mesh") return;
    this.rules = this.#recordRules = this.#privacy.rulesOf(destination.service, this.rules);
  }

  /** A selector may have chosen an instance of another service. */
  addInstance({ registered }: InstanceView): void {
    if (registered === undefined) return;
    this.#recordRules = this.#privacy?.rulesOf(registered.service, this.#recordRules);
  }

  /** The request is for a server outside the mesh. Unless it is a tunnel, its head in SCRATCH is edited. */
  leaveMesh({ user, head }: OutboundRequest): void {
    const isProven = user?.isAuthenticated === true;
    const rules = this.#privacy?.rulesOfCaller(user?.service ?? "", isProven, this.rules);
    this.#recordRules = rules;
    this.removesHeaders = rules !== undefined && rules.egressEdits.length > 0;
    if (rules !== undefined && head.kind !== "tcp") {
      rewriteRequest(undefined, undefined, rules.egressEdits);
    }
  }

  /** Returns why this agent must not send the request at all. */
  refusal(self: NodeId): GrapevineError | undefined {
    if (this.rules === undefined || this.#privacy?.hasRegions !== true) return undefined;
    return refuseOutside(this.rules, this.#privacy.regionOf(self), "the caller's host");
  }

  /** Whether all instances of a mirror are outside the request's regions. That is no failure of the mirror. */
  withholdsCopy(mirror: ServiceView | undefined): boolean {
    const { rules } = this;
    const privacy = this.#privacy;
    if (rules === undefined || privacy?.hasRegions !== true || !mirror?.instances.length)
      return false;
    return mirror.instances.every((instance) => !privacy.mayServe(instance, rules));
  }

  /** `isKeySecret`: the key is a cookie, a credential or part of the query, which are never recorded. */
  redact(record: Draft<DecisionRecord>, isKeySecret: boolean): void {
    const privacy = this.#privacy;
    if (privacy === undefined) return;
    let rules = this.#recordRules;
    // Its path was meant for one of the backends, although no rule has led it there.
    if (record.route?.backend === null) {
      rules = privacy.rulesOfBackends(
        this.#isAtGateway ? "gateways" : (record.service as ServiceKey),
        rules,
      );
    }
    // A mistyped name may have been meant for any service.
    if (record.error === "unknown_service") rules = privacy.rulesOfAll(rules);
    if (rules !== undefined) redactRecord(record, rules, privacy);
    else if (isKeySecret && record.key !== null) record.key = privacy.hashKey(record.key);
  }
}
