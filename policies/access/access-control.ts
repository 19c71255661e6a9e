/** Enforces AccessPolicy objects at this agent's instances and actors, before any other policy. */

import { GrapevineError } from "../../core/errors.ts";
import type { InboundPolicy, InboundRequest } from "../../core/inbound/inbound-policy.ts";
import type { PolicyDocument } from "../../core/policy.ts";
import type { DataRules, Privacy } from "../../core/privacy.ts";
import { shortCaller } from "../../core/trust/callers.ts";
import type { ServiceKey } from "../../core/types.ts";
import { type LocalPod, POD_SERVICE } from "../network/contract.ts";
import { AccessTable } from "./access-table.ts";
import type { AccessVerdict } from "./rule-set.ts";
import { SeenCallers } from "./seen-callers.ts";
import { SharedPorts } from "./shared-ports.ts";

/** A verdict on an attempt, for metrics and logs. */
export interface AccessReport {
  readonly service: ServiceKey;
  /** "shop/orders" or "node:web-17". */
  readonly caller: string;
  /** Method and path, such as "GET /v1/orders"; "a connection" for TCP. */
  readonly what: () => string;
  readonly verdict: AccessVerdict;
  /** The verdict is only reported, not enforced. */
  readonly isDryRun: boolean;
}

const PATH_CHARS_MAX = 200;
const POD_SERVICE_SUFFIX = `/${POD_SERVICE}`;

export class AccessControl implements InboundPolicy {
  readonly #report: ((report: AccessReport) => void) | undefined;
  readonly seen: SeenCallers;
  /** Set to keep paths out of reports. */
  privacy: Pick<Privacy, "rulesOf"> | undefined;
  #table = new AccessTable([]);
  #shared = new SharedPorts([]);

  /** `onCaller`: called once for each caller that a service has admitted. */
  constructor(
    report?: (report: AccessReport) => void,
    onCaller?: (service: ServiceKey, caller: string) => void,
  ) {
    this.#report = report;
    this.seen = new SeenCallers(onCaller);
  }

  compile(documents: Iterable<PolicyDocument>): void {
    this.#table = new AccessTable(documents, this.#table);
  }

  /** A Service without an enforced policy must not open a port of a pod that another Service protects. */
  setPods(pods: readonly LocalPod[]): void {
    this.#shared = new SharedPorts(pods);
  }

  policiesOf(service: ServiceKey): readonly PolicyDocument[] {
    return this.#table.policiesOf(service);
  }

  follows(): boolean {
    return true;
  }

  selects(service: ServiceKey): boolean {
    if (this.#table.find(service) !== undefined) return true;
    for (const other of this.#shared.besides(service)) if (this.#table.find(other)) return true;
    return false;
  }

  check(request: InboundRequest): GrapevineError | undefined {
    const { service, addressed } = request;
    const isJudged = this.#table.find(service) !== undefined && !this.#isAtPod(request);
    const own = isJudged ? this.#checkAs(service, request) : undefined;
    const other = own === undefined ? this.#protectorOf(request) : undefined;
    if (other === undefined) return own;
    // The request was counted already if its caller has addressed that Service.
    const isCounted = addressed?.some((each) => each.service === other) === true;
    return isCounted ? this.#refusalAs(other, request) : this.#checkAs(other, request);
  }

  reconsider(request: InboundRequest): GrapevineError | undefined {
    return this.#refusalAs(this.#protectorOf(request) ?? request.service, request);
  }

  /** A call to a pod's address is judged as one to the Services of that port, if it has any. */
  #isAtPod(request: InboundRequest): boolean {
    const isOfPods = request.arrived === undefined && request.service.endsWith(POD_SERVICE_SUFFIX);
    return isOfPods && this.#shared.at(request).length > 0;
  }

  /** Of several, one that admits the request: its caller could have called that Service instead. */
  #protectorOf(request: InboundRequest): ServiceKey | undefined {
    const others = this.#shared.at(request);
    if (others.length === 0 || request.arrived !== undefined) return undefined;
    const isProtected = this.#table.find(request.service)?.enforced !== undefined;
    if (isProtected && !this.#isAtPod(request)) return undefined;
    const selected = others.filter((each) => this.#table.find(each) !== undefined);
    const enforcing = selected.filter((each) => this.#table.find(each)?.enforced !== undefined);
    const admitting = enforcing.find((each) => this.#refusalAs(each, request) === undefined);
    return admitting ?? enforcing[0] ?? selected[0];
  }

  #checkAs(service: ServiceKey, request: InboundRequest): GrapevineError | undefined {
    const { caller: id, head } = request;
    const { enforced, trial } = this.#table.find(service) ?? {};
    const caller = shortCaller(id);
    const what = () => this.#describe(request);
    const ports = () => this.#shared.portsOf(request);
    if (trial !== undefined) {
      const verdict = trial.judge(caller, head, ports);
      this.#report?.({ service, caller, what, verdict, isDryRun: true });
    }
    if (enforced !== undefined) {
      const verdict = enforced.judge(caller, head, ports);
      this.#report?.({ service, caller, what, verdict, isDryRun: false });
      if (!verdict.isAdmitted) return denial(service, what(), caller);
    }
    this.seen.note(service, caller);
    return undefined;
  }

  #refusalAs(service: ServiceKey, request: InboundRequest): GrapevineError | undefined {
    const { caller: id, head } = request;
    const caller = shortCaller(id);
    const ports = () => this.#shared.portsOf(request);
    const verdict = this.#table.find(service)?.enforced?.judge(caller, head, ports);
    if (verdict === undefined || verdict.isAdmitted) return undefined;
    return denial(service, this.#describe(request), caller);
  }

  #describe(request: InboundRequest): string {
    const { service, addressed = [] } = request.arrived ?? request;
    let rules = this.privacy?.rulesOf(service);
    for (const each of addressed) rules = this.privacy?.rulesOf(each.service, rules);
    return describe(request.head, rules);
  }
}

function denial(service: ServiceKey, what: string, caller: string): GrapevineError {
  const whom = caller === "" ? "an unknown caller" : caller;
  return new GrapevineError("access_denied", `${service} does not admit ${what} from ${whom}`);
}

/** The path without the query, which may contain secrets. */
function describe(
  { kind, method, path }: InboundRequest["head"],
  rules: DataRules | undefined,
): string {
  if (kind === "tcp") return "a connection";
  if (kind === "actor") return `calls of ${method}`;
  const [place = ""] = path.slice(0, PATH_CHARS_MAX).split(/[?#]/);
  return `${method} ${rules?.templateOf(path) ?? place}`;
}
