/**
 * The responses of GET /v1/mesh/*. The agent does all arithmetic
 * (merging, quantiles, the verdict), so that the page, `grapevine status` and `grapevine top` show the
 * same numbers. Times are Unix milliseconds, rates are per second, shares are from 0 to 1.
 */
import type { DecisionRecord } from "../core/record.ts";
import type { BreakerState } from "../core/router/policy.ts";
import type { MemberState } from "../core/types.ts";

export type { BreakerState, MemberState };

export type Level = "ok" | "warning" | "critical";

/** From this share of failed requests on, a service is failing. */
export const CRITICAL_ERRORS = 0.1;

/** Requests in the window that ends at the moment in question. */
export interface Signals {
  readonly rate: number;
  /** The share that failed for its callers, including those that policies refused. */
  readonly errors: number;
  /** Milliseconds; null without requests. */
  readonly p50: number | null;
  readonly p99: number | null;
}

/** A problem, its cause, and how to fix it. */
export interface Finding {
  /** The same for as long as the trouble lasts. */
  readonly id: string;
  readonly rule: Rule;
  readonly level: Exclude<Level, "ok">;
  readonly title: string;
  /** For a narrow column: "search-fra-1: 32% errors". */
  readonly brief: string;
  readonly reason: string;
  readonly remedy: string;
  readonly since: number;
  /** The service or node that it is about; null for the mesh as a whole. */
  readonly service: string | null;
  readonly node: string | null;
  /** Its entry in the manual. The verdict adds it; agents before 0.2.0 do not. */
  readonly docs?: string;
}

export const RULES = [
  ...["no_instance", "unknown_service", "service_errors", "instance_errors", "slow_instance"],
  ...["failing_check", "conflict", "retries_exhausted", "refused_caller", "limit"],
  ...["injected_fault", "requirement"],
  ...["actor_store", "store_mismatch", "stuck_actor", "late_messages", "failing_messages"],
  ...["silent_node", "dead_node", "suspect_node", "unreachable_node", "views_differ"],
  ...["certificate", "starved_node", "unready_node", "revoked_node"],
  ...["no_issuer", "renewal", "forging_node", "partial_revocations", "gateway_certificate"],
  ...["uncaptured", "platform", "gateway_listener"],
] as const;
export type Rule = (typeof RULES)[number];

/** "unreachable": its node is dead. */
export type InstanceState = "passing" | "failing" | "maintenance" | "unreachable";

export interface InstanceMark {
  readonly id: string;
  readonly version: string;
  readonly state: InstanceState;
  readonly level: Level;
}

export interface InstanceRow extends InstanceMark {
  readonly agent: string;
  readonly zone: string;
  readonly address: string;
  readonly signals: Signals;
  readonly conflict: boolean;
}

/** "clients": programs that are not known as instances of a service. */
export type ServiceKind = "service" | "outside" | "clients";

export interface ServiceRow {
  readonly key: string;
  readonly name: string;
  readonly kind: ServiceKind;
  readonly level: Level;
  /** The service that causes most of its errors, if it is not itself. */
  readonly passesOn: string | null;
  readonly signals: Signals;
  readonly instances: readonly InstanceMark[];
  /** Requests and errors per second over the whole history; no errors: empty. */
  readonly trend: readonly number[];
  readonly errorTrend: readonly number[];
}

export interface Edge {
  readonly from: string;
  readonly to: string;
  readonly signals: Signals;
}

export interface Verdict {
  readonly level: Level;
  readonly headline: string;
  readonly summary: string;
  /** The most urgent first. */
  readonly findings: readonly Finding[];
}

export interface Asked {
  readonly agent: string;
  readonly answered: boolean;
  /** Why not; "" if it did. */
  readonly why: string;
}

/** The live agents whose answers to a query are missing, by name. */
export interface Unheard {
  /** They gave no usable answer in time. */
  readonly silent: readonly string[];
  /** There were too many agents or too little time, or their addresses were not known yet. */
  readonly notAsked: readonly string[];
}

/** GET /v1/mesh/overview?at=MS */
export interface Overview extends Verdict {
  readonly at: number;
  /** The agent that answers, and those that it asked. */
  readonly seenFrom: string;
  readonly asked: readonly Asked[];
  /** Live members that were not asked, because there are too many. */
  readonly notAsked: number;
  readonly unheard: Unheard;
  readonly services: readonly ServiceRow[];
  readonly edges: readonly Edge[];
  readonly changes: readonly Change[];
}

/** GET /v1/mesh/timeline */
export interface Timeline {
  /** Where the history begins. */
  readonly start: number;
  readonly bucketMs: number;
  readonly rate: readonly number[];
  readonly errorRate: readonly number[];
  readonly marks: readonly { readonly at: number; readonly level: Level; readonly text: string }[];
}

export interface Series {
  readonly rate: readonly number[];
  readonly errors: readonly number[];
  readonly p50: readonly (number | null)[];
  readonly p99: readonly (number | null)[];
}

/** How requests from one agent fare at one instance. */
export interface Sight extends Signals {
  readonly instance: string;
  readonly caller: string;
  /** Of this caller's attempts at the service. */
  readonly share: number;
  readonly breaker: BreakerState;
}

/** A process that hosts an actor type. Figures are of the last half minute, and null if they are not known. */
export interface ActorHostRow {
  readonly instance: string;
  readonly agent: string;
  readonly address: string;
  readonly state: InstanceState;
  readonly activations: number | null;
  readonly stuck: number;
  /** The median. */
  readonly commitMs: number | null;
  readonly conflicts: number;
  /** The age of the oldest due message; null for a type without state. */
  readonly dueMs: number | null;
  /** The code of the error with which its store fails; "" if it works. */
  readonly storeError: string;
}

/** The calls of one method of a gRPC service or an actor type. */
export interface MethodRow {
  readonly method: string;
  readonly signals: Signals;
  /** How those ended that did not succeed, the most frequent first. */
  readonly endings: readonly { readonly ending: string; readonly share: number }[];
}

/** GET /v1/mesh/services/NAMESPACE/NAME?at=MS */
export interface ServiceDetail {
  readonly at: number;
  readonly row: ServiceRow;
  readonly protocol: string;
  readonly instances: readonly InstanceRow[];
  readonly series: Series;
  readonly callers: readonly Edge[];
  readonly callees: readonly Edge[];
  /** The agents whose requests reach it. */
  readonly callerAgents: readonly string[];
  readonly sights: readonly Sight[];
  readonly methods: readonly MethodRow[];
  /** Empty unless it is an actor type. */
  readonly actorHosts: readonly ActorHostRow[];
  readonly policies: readonly { readonly name: string; readonly value: string }[];
  readonly findings: readonly Finding[];
}

/** What the view of any agent says about a node. */
export interface NodeFacts {
  readonly name: string;
  readonly zone: string;
  readonly version: string;
  readonly bind: string;
  readonly state: MemberState;
  /** A revoked node counts as dead at once, because all others refuse it. */
  readonly revoked: boolean;
  readonly leaving: boolean;
  readonly maintenance: boolean;
  /** Unix milliseconds. */
  readonly since: number;
  readonly startedAt: number;
}

export interface NodeRow extends NodeFacts {
  readonly instances: number;
  /** Null where the node does not answer. */
  readonly links: number | null;
  /** Event-loop delay in the last half minute, in milliseconds. */
  readonly delayMs: number | null;
  /** How far its clock is ahead of that of the agent that answers. */
  readonly aheadMs: number | null;
  /** File descriptors: 0 if the system does not report them. */
  readonly descriptors: number | null;
  readonly descriptorsMax: number | null;
  readonly certificateEnd: number | null;
}

/** Agents that believe the same. */
export interface SharedView {
  readonly agents: readonly string[];
  /** The members that they do not consider alive. */
  readonly doubts: readonly { readonly name: string; readonly state: MemberState }[];
}

export interface ActorType {
  readonly type: string;
  readonly hosts: readonly {
    readonly agent: string;
    readonly instance: string;
    /** Of all keys. */
    readonly share: number;
    readonly activations: number | null;
  }[];
}

/** GET /v1/mesh/nodes?at=MS */
export interface Nodes {
  readonly at: number;
  readonly nodes: readonly NodeRow[];
  /** The most common view first. */
  readonly views: readonly SharedView[];
  readonly silent: readonly string[];
  /** Those among them that were not asked, because there are too many. */
  readonly notAsked: readonly string[];
  /** The last change of a member, and how long it took to reach everyone; null: not seen to spread. */
  readonly changedAt: number | null;
  readonly spreadMs: number | null;
  readonly actors: readonly ActorType[];
}

/** GET /v1/mesh/events: one row for a change, however many agents saw it. */
export interface Change {
  readonly at: number;
  readonly type: string;
  readonly subject: string;
  readonly service: string | null;
  readonly detail: string;
  readonly level: Level;
  /** Its subject is a policy: "HTTPRoute shop/orders". */
  readonly isPolicy: boolean;
  /** Agents that saw it, each with its delay after the first. */
  readonly seen: readonly { readonly agent: string; readonly afterMs: number }[];
}

/** Who signed a version of a policy. Times are ISO 8601, as elsewhere in policies. */
export interface PolicySignature {
  /** Counts the changes of the object, including deletions. Concurrent edits share a number. */
  readonly revision: number;
  readonly hash: string;
  readonly signer: string;
  readonly signedAt: string;
  /** What it signed before its certificate was revoked stays in force. */
  readonly signerRevoked: boolean;
  /** The agent on which it was applied, and the time by that agent's clock. */
  readonly acceptedBy: string;
  readonly acceptedAt: string;
}

export interface PolicyVersion extends PolicySignature {
  readonly change: "created" | "changed" | "deleted";
  readonly state: "current" | "conflict" | "replaced";
  /** The hash of the version that was in force before. */
  readonly replaces: string | null;
}

/** GET /v1/mesh/policies */
export interface PolicyRow {
  readonly kind: string;
  readonly namespace: string;
  readonly name: string;
  readonly dryRun: boolean;
  /** "REASON: message" each. */
  readonly problems: readonly string[];
  readonly signature: PolicySignature;
}

export interface RuleTraffic {
  /** "rule canary", "allow 2". */
  readonly rule: string;
  readonly text: string;
  /** Of routes and limits. */
  readonly signals: Signals | null;
  /** Of an AccessPolicy: the requests that the rule has decided since midnight UTC. */
  readonly today: number | null;
}

/** GET /v1/mesh/policy?kind=KIND&namespace=NAMESPACE&name=NAME */
export interface PolicyDetail extends PolicyRow {
  /** Those that it affects; "shop/*" for a whole namespace. */
  readonly services: readonly string[];
  readonly rules: readonly RuleTraffic[];
  /** The agents whose requests the daily figures of the rules lack. */
  readonly uncounted: readonly string[];
  readonly versions: readonly PolicyVersion[];
}

/** GET /v1/mesh/requests?at=MS&service=NAMESPACE/NAME */
export interface RequestList extends Unheard {
  /** One for each trace, the newest first. */
  readonly rows: readonly RequestRow[];
  /** The services whose requests other agents show to this one: "NAMESPACE/NAME" with "*". */
  readonly observed: readonly string[];
}

export interface RequestRow
  extends Pick<DecisionRecord, "id" | "method" | "path" | "status" | "grpcStatus" | "durationMs"> {
  readonly trace: string;
  readonly at: number;
  /** The agent at which it entered the mesh. */
  readonly agent: string;
  readonly from: string;
  readonly service: string;
  /** In the eyes of its caller. */
  readonly failed: boolean;
  readonly error: string | null;
  readonly attempts: number;
  /** Where it went wrong, and how: "cart-ams-1 500"; null if it did not. */
  readonly cause: string | null;
}

/** A request as one agent on its way recorded it. */
export interface Hop extends RequestRow {
  /** The request that caused it. */
  readonly parent: string | null;
  readonly depth: number;
  /** From the beginning of the trace. */
  readonly offsetMs: number;
  readonly record: DecisionRecord;
  /**
   * For each attempt, how long it spent at the host of its instance: the rest was the network. Null if that
   * host does not report it.
   */
  readonly servedMs: readonly (number | null)[];
}

/** GET /v1/mesh/requests/ID, with `Unheard`: the trace with this id, or that of this request. */
export interface RequestDetail {
  readonly trace: string;
  /** The outermost first, each followed by what it caused. */
  readonly hops: readonly Hop[];
  /** The hop at which it went wrong. */
  readonly culprit: string | null;
  /** A sentence on why it ended as it did; null if nothing went wrong. */
  readonly explanation: string | null;
}
