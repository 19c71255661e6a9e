/**
 * The response of each route of the local API. Handlers must return it, and AgentClient returns it.
 * In a path, "*" stands for one segment.
 */
import type { PolicyObject } from "../../core/policy.ts";
import type { DecisionRecord } from "../../core/record.ts";
import type { NodeId, ServiceKey } from "../../core/types.ts";
import type {
  Change,
  Nodes,
  Overview,
  PolicyDetail,
  PolicyRow,
  PolicySignature,
  RequestDetail,
  RequestList,
  ServiceDetail,
  Timeline,
  Unheard,
  Verdict,
} from "../../observe/contract.ts";
import type { MeshProfile } from "../../observe/profile/contract.ts";
import type { Condition } from "../../policies/documents/condition.ts";
import type { RequirementResult } from "../../policies/requirements/check.ts";
import type { Report } from "../audit/report.ts";
import type { Verification } from "../audit/verify.ts";
import type { Publication, Testimony } from "../audit/witnesses.ts";
import type { CaptureReport } from "../capture/wanted.ts";
import type { Installation } from "../identity/administration.ts";
import type { RevocationEffect } from "../identity/revocation-effects.ts";
import type { CallerList } from "../observe/caller-search.ts";
import type { ObjectHistory } from "../observe/policy-versions.ts";
import type { PolicyAdministration, PolicyChange, Signing } from "../policies/administration.ts";
import type { OutOfService } from "../registrations/maintenance.ts";
import type { ActorTypeShape, LocalInstanceShape, MemberShape, ServiceShape } from "./shapes.ts";
import type { NodeStatus } from "./status.ts";

export interface Responses {
  "GET /v1/status": NodeStatus;
  "POST /v1/leave": { readonly left: true };
  "POST /v1/reload": Reloaded;
  /** Both are "" without an admin address. */
  "POST /v1/dashboard/link": { readonly address: string; readonly link: string };
  "GET /v1/capture": CaptureReport;

  "GET /v1/members": readonly MemberShape[];
  "DELETE /v1/members/*": Forgotten;
  "POST /v1/join": { readonly address: string };

  "GET /v1/services": readonly ServiceShape[];
  "GET /v1/services/*/*": ServiceShape;
  "PUT /v1/services/*/*/*": LocalInstanceShape;
  "POST /v1/services/*/*/*/pass": LocalInstanceShape;
  "POST /v1/services/*/*/*/fail": LocalInstanceShape;
  "DELETE /v1/services/*/*/*": LocalInstanceShape;
  "GET /v1/actors": readonly ActorTypeShape[];

  "GET /v1/requests": readonly DecisionRecord[];
  "GET /v1/requests/*": DecisionRecord;

  "GET /v1/forwards": readonly ForwardShape[];
  "PUT /v1/forwards": ForwardShape;
  "DELETE /v1/forwards": readonly ForwardShape[];

  "GET /v1/maintenance": readonly OutOfService[];
  "PUT /v1/maintenance": OutOfService & { readonly inFlight: number };
  "DELETE /v1/maintenance": MaintenanceEnd;

  "GET /v1/workloads": readonly { readonly workload: string }[];
  /** `proxy` is null if the agent has none. */
  "PUT /v1/workloads/*/*": { readonly workload: string; readonly proxy: string | null };
  "DELETE /v1/workloads/*/*": { readonly workload: string };

  "GET /v1/certificates": ExportedCertificates;
  "POST /v1/certificates": Installation;
  /** In base64. */
  "POST /v1/certificates/request": { readonly request: string };
  "POST /v1/revocations": RevocationEffect;

  "GET /v1/policies": readonly PolicyShape[];
  "PUT /v1/policies": PolicyChanges;
  "DELETE /v1/policies": PolicyChanges;
  /** Signed statements, in base64. */
  "GET /v1/policies/versions": readonly string[];
  "GET /v1/policies/history": ObjectHistory;
  "GET /v1/policies/signing": Signing;
  "POST /v1/policies/replay": ReturnType<PolicyAdministration["replay"]>;
  "POST /v1/explain": ReturnType<PolicyAdministration["preview"]>;

  "GET /v1/mesh/overview": Overview;
  "GET /v1/mesh/verdict": Verdict & { readonly unheard: Unheard };
  "GET /v1/mesh/timeline": Timeline;
  "GET /v1/mesh/nodes": Nodes;
  "GET /v1/mesh/events": readonly Change[];
  "GET /v1/mesh/services/*/*": ServiceDetail;
  "GET /v1/mesh/callers": CallerList;
  "GET /v1/mesh/profile": MeshProfile;
  "GET /v1/mesh/requests": RequestList;
  "GET /v1/mesh/requests/*": RequestDetail & Unheard;
  "GET /v1/mesh/policies": readonly PolicyRow[];
  "GET /v1/mesh/policy": PolicyDetail;

  "GET /v1/audit/verification": Verification;
  "GET /v1/audit/heads/*": Testimony;
  "POST /v1/audit/heads": Publication;
  "GET /v1/report": Report;
  "POST /v1/requirements/check": readonly RequirementResult[];
}

export type RouteName = keyof Responses;
export type Method = "GET" | "PUT" | "POST" | "DELETE";

/** What a client may write for a route: anything from its first "*" on, and a query. */
type Spelling<Name> = Name extends `${infer Start}*${string}`
  ? `${Start}${string}`
  : Name | `${Name & string}?${string}`;

export type PathOf<
  Verb extends Method,
  Each = Spelling<RouteName>,
> = Each extends `${Verb} ${infer Path}` ? Path : never;

export type ResponseTo<Request extends string> = Request extends unknown
  ? { [Name in RouteName]: Request extends Spelling<Name> ? Responses[Name] : never }[RouteName]
  : never;

export interface Reloaded {
  readonly changed: readonly string[];
  /** The changed settings that need a restart. */
  readonly ignored: readonly string[];
}

export interface Forgotten {
  readonly id: string;
  readonly name: string;
  /** The members of the same name that remain, if there are any. */
  readonly namesakes?: readonly { readonly id: string; readonly state: string }[];
}

export interface ForwardShape {
  readonly service: ServiceKey;
  readonly listen: string;
  readonly port: number | null;
  /** Why it does not listen. */
  readonly problem?: string;
}

export interface MaintenanceEnd extends Omit<OutOfService, "reason"> {
  readonly wasInMaintenance: boolean;
  readonly remaining: readonly OutOfService[];
}

/** Statements are in base64. */
export interface ExportedCertificates {
  readonly trustDomain: string;
  readonly roots: readonly NodeId[];
  readonly histories: readonly string[];
  readonly certificates: readonly string[];
  readonly revocations?: readonly string[] | undefined;
}

export interface PolicyChanges {
  readonly changes: readonly PolicyChange[];
  /** The agents that have not confirmed the changes yet. */
  readonly unconfirmed: readonly string[];
}

export interface WithConditions {
  readonly conditions?: readonly (Omit<Condition, "message"> & Partial<Condition>)[];
}

export interface PolicyShape extends PolicyObject {
  readonly kind: string;
  readonly metadata: { readonly name: string; readonly namespace?: string };
  readonly status: WithConditions & {
    /** Earlier agents do not report it. */
    readonly signature?: PolicySignature;
    readonly parents?: readonly WithConditions[];
    readonly ancestors?: readonly WithConditions[];
    readonly listeners?: readonly WithConditions[];
  };
  readonly conflicts?: readonly { readonly signer: string }[];
}
