/**
 * The running agent as the local API sees it. Queries are answered synchronously from snapshots.
 * Commands resolve when done, or throw a GrapevineError whose message is sent to the client.
 */

import type { KubernetesNames } from "../../core/dns/kubernetes-names.ts";
import type { DecisionRecord } from "../../core/record.ts";
import type { BreakerState } from "../../core/router/policy.ts";
import type { Millis, NodeId, ServiceKey, WallMillis } from "../../core/types.ts";
import type { InstanceView, MeshView } from "../../core/view.ts";
import type { UnreachedAddress } from "../../observe/report.ts";
import type { RequirementResult } from "../../policies/requirements/check.ts";
import type { Requirement } from "../../policies/requirements/schema.ts";
import type { DataLoop } from "../../transport/loop/data-loop.ts";
import type { Auditor } from "../audit/auditor.ts";
import type { RecordEntry } from "../audit/entry.ts";
import type { Report } from "../audit/report.ts";
import type { UsageQuestion } from "../audit/usage-search.ts";
import type { CaptureReport } from "../capture/wanted.ts";
import type { IdentityAdministration, TrustStatus } from "../identity/administration.ts";
import type { RevocationEffect } from "../identity/revocation-effects.ts";
import type { WorkloadAccounts } from "../identity/workloads.ts";
import type { Forward } from "../listeners/service-listener.ts";
import type { CallerSearch } from "../observe/caller-search.ts";
import type { MeshWatch } from "../observe/mesh-watch.ts";
import type { PolicyPage } from "../observe/policy-page.ts";
import type { PolicyVersions } from "../observe/policy-versions.ts";
import type { ProfileSearch } from "../observe/profile-search.ts";
import type { RequestSearch } from "../observe/request-search.ts";
import type { PolicyAdministration } from "../policies/administration.ts";
import type { OutOfService } from "../registrations/maintenance.ts";
import type { Registration } from "../registrations/registration.ts";
import type { RegisteredInstance } from "../registrations/row.ts";
import type { EventBus } from "../telemetry/events.ts";
import type { Log } from "../telemetry/log.ts";
import type { ThreadsStatus } from "../threads/data-plane.ts";
import type { Sessions } from "./sessions.ts";

export interface NodeStatus {
  readonly pid: number;
  readonly name: string;
  readonly id: NodeId;
  readonly version: string;
  readonly uptimeMs: number;
  readonly ready: boolean;
  /** Why it is not ready. */
  readonly reasons: readonly string[];
  readonly draining: boolean;
  readonly zone: string;
  readonly region: string;
  /** ISO 8601. */
  readonly certificateExpiresAt: string;
  readonly maintenance: readonly OutOfService[];
  /** Open links of the data plane. */
  readonly links: number;
  /** HOST:PORT with the actual port, or "off"; for `socket`, its path. */
  readonly addresses: {
    readonly bind: string;
    readonly link: string;
    readonly proxy: string;
    readonly admin: string;
    readonly dns: string;
    readonly socket: string;
  };
  /** HOST:PORT at which this agent tells its peers to reach it. */
  readonly advertised?: { readonly bind: string; readonly link: string };
  /** Absent in earlier releases. */
  readonly trust?: TrustStatus;
  /** Those of the two that its peers have dialled in vain. */
  readonly unreached?: readonly UnreachedAddress[];
  /**
   * The block of virtual addresses, or "off". `problems`: names whose address does not work, and
   * why.
   */
  readonly vip: { readonly block: string; readonly problems: readonly string[] };
  /** Absent unless services also have the names that Kubernetes gives them. */
  readonly kubernetesNames?: KubernetesNames | undefined;
  /** Whose calls it captures: "off", "host", "docker", "podman" or "kubernetes". */
  readonly capture?: string;
  /** Ports that the agent keeps trying to open. */
  readonly closedPorts: readonly { readonly of: string; readonly problem: string }[];
  /** "portable" is slower. `problem`: why libsodium could not be loaded, or "". */
  readonly encryption: {
    readonly library: "libsodium" | "portable";
    /** Of links to agents that prefer the same; others use ChaCha20-Poly1305. */
    readonly cipher: "AES-256-GCM" | "ChaCha20-Poly1305";
    readonly problem: string;
  };
  /** `problem`: why epoll cannot be used although it was asked for, or "". */
  readonly dataLoop: DataLoop;
  readonly dataThreads: ThreadsStatus;
}

export interface Activations {
  readonly service: ServiceKey;
  readonly instance: string;
  readonly activations: number;
}

export interface LocalNode {
  readonly policies: PolicyAdministration;
  readonly policyVersions: Pick<PolicyVersions, "of">;
  readonly policyPage: Pick<PolicyPage, "rows" | "detail">;
  readonly audit: Pick<Auditor, "verify" | "publish" | "headsOf">;
  readonly recordAudit: RecordEntry;
  auditReport(question: UsageQuestion): Promise<Report>;
  checkRequirements(requirements: readonly Requirement[]): Promise<readonly RequirementResult[]>;
  readonly events: EventBus;
  readonly log: Log;
  /** The mesh as all agents together see it. */
  readonly mesh: Pick<MeshWatch, "answers">;
  /** Individual requests, on all agents. */
  readonly requests: Pick<RequestSearch, "list" | "detail">;
  readonly sessions: Pick<Sessions, "newCode">;

  /** Resolves once the threads that serve requests know what this one knows, and the reverse. */
  settled(): Promise<void>;
  /** The clock of timestamps in the view. */
  now(): Millis;
  /** Wall-clock time, for certificates. */
  wall(): WallMillis;
  view(): MeshView;
  /** When a member's certificate expires; undefined if this agent does not have it. */
  certificateEnd(member: NodeId): WallMillis | undefined;
  isRevoked(member: NodeId): boolean;
  status(): NodeStatus;
  /** This agent's breaker for an instance; "closed" if it has none yet. */
  breaker(instance: InstanceView): BreakerState;
  /** An instance registered with this agent. */
  localInstance(service: ServiceKey, id: string): RegisteredInstance | undefined;

  /** Resolves when durable and usable on this agent. */
  register(registration: Registration): Promise<{ created: boolean; instance: RegisteredInstance }>;
  deregister(service: ServiceKey, id: string): Promise<RegisteredInstance>;
  /** A health report from the application: updates the ttl check and renews the lease. */
  report(service: ServiceKey, id: string, ok: boolean, message: string): RegisteredInstance;

  /** Resolves once a member has answered at this address; throws `join_failed`. */
  join(address: string): Promise<void>;
  /**
   * Drains and leaves; resolves once the mesh is notified. The process exits after the response.
   */
  leave(): Promise<void>;
  /**
   * Reloads the configuration; resolves with the settings that took effect and those that need a
   * restart.
   */
  reload(): Promise<{ readonly changed: readonly string[]; readonly ignored: readonly string[] }>;
  /** Accepts a signed list of revoked certificates. Rejects with `forbidden`. */
  revoke(list: Uint8Array): Promise<RevocationEffect>;
  /** Forgets a dead or left member, by name or id; throws `not_found` or `conflict`. */
  forget(member: string): Promise<Forgotten>;

  /**
   * Takes a place out of service; resolves after draining, with the number of requests still in
   * flight.
   */
  beginMaintenance(place: OutOfService): Promise<{ readonly inFlight: number }>;
  /** Puts a place back into service. Idempotent. */
  endMaintenance(place: OutOfService): Promise<void>;

  readonly identity: Pick<IdentityAdministration, "request" | "export" | "install">;
  readonly workloads: WorkloadAccounts;
  capture(): CaptureReport;
  /** Set if callers here may write names as in Kubernetes. */
  readonly kubernetesNames?: KubernetesNames | undefined;
  /** Who has called the services of a namespace, on all agents. */
  readonly callers: Pick<CallerSearch, "list">;
  readonly profiles: Pick<ProfileSearch, "collect">;

  /** The number of active actors on this host, by type and instance. */
  activations(): readonly Activations[];

  /** The address at which programs on this host reach the service, if virtual addresses are on. */
  virtualAddress(service: ServiceKey): string | undefined;
  forwards(): readonly Forward[];
  /** Idempotent; throws `conflict` if the address is used for another service. */
  addForward(forward: Forward): Promise<{ created: boolean; forward: Forward }>;
  /**
   * Without `listen`, removes every forward to the service; throws `not_found` if there is none.
   */
  removeForward(service: ServiceKey, listen: string | undefined): Promise<readonly Forward[]>;

  /** The newest records, newest first. */
  records(last: number): readonly DecisionRecord[];
  record(id: string): DecisionRecord | undefined;
}

export interface Forgotten {
  readonly id: NodeId;
  readonly name: string;
  /** The members of the same name that remain, if there are any. */
  readonly namesakes?: readonly { readonly id: NodeId; readonly state: string }[];
}
