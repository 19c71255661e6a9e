/**
 * What the main thread and the data threads of an agent tell each other. Messages are copied, and arrive in
 * order. Both sides always come from the same build.
 */

import { GrapevineError } from "../../core/errors.ts";
import type { LinkEvent } from "../../core/link/links.ts";
import type { BreakerState } from "../../core/router/policy.ts";
import type { NodeId, ServiceKey } from "../../core/types.ts";
import type { InstanceView, LocalInstance } from "../../core/view.ts";
import type { DataSnapshot } from "../../node/data-node.ts";
import type { LocalHealth } from "../../node/lapses.ts";
import type { NetworkState } from "../../policies/network/contract.ts";
import type { CallerOrigin } from "../../transport/http/dial.ts";
import type { ListenerEvent } from "../../transport/http/listener.ts";
import type { LinkTransportEvent } from "../../transport/link/link-transport.ts";
import type { DataLoop } from "../../transport/loop/data-loop.ts";
import type { AgentConfig } from "../config/config.ts";
import type { CaptureUpdate } from "../listeners/captured-targets.ts";
import type { ListenerTarget } from "../listeners/service-listener.ts";
import type { RegisteredPort } from "../registrations/registration.ts";
import type { PackedRows } from "./packed-rows.ts";
import type { PolicyChange } from "./policy-changes.ts";
import type { SharedMemory } from "./shared-memory.ts";
import type { ViewChange } from "./view-changes.ts";

/** Given to a data thread when it starts. */
export interface ThreadSetup
  extends Pick<
    AgentConfig,
    | "dataLoop"
    | "namespace"
    | "sampledShare"
    | "drainTimeoutMs"
    | "propagation"
    | "allowedHosts"
    | "trustedProxies"
    | "kubernetesNames"
  > {
  /** From 1; the main thread is 0. */
  readonly thread: number;
  readonly memory: SharedMemory;
  /** The same moment by the clock of the main thread and by the system's. */
  readonly now: number;
  readonly monotonicNs: bigint;
  readonly self: NodeId;
  readonly privateKey: Uint8Array;
  /** Must be equal for two agents to connect. */
  readonly mesh: string;
  readonly trust: TrustData;
  /** What it must know before it serves its first request. */
  readonly updates: readonly ThreadUpdate[];
  /** HOST:PORT for other agents. */
  readonly link: string;
  /** For applications. */
  readonly listeners: readonly ListenerData[];
  /** Whether several data threads listen on the same ports. */
  readonly isShared: boolean;
}

export interface TrustData {
  readonly certificate: Uint8Array;
  readonly trustDomain: string;
  readonly roots: readonly NodeId[];
  /** The first root of each present or former root's authority, if that has rotated. */
  readonly founders: ReadonlyMap<NodeId, NodeId>;
  /** Signed lists of revoked certificates. */
  readonly revocations: readonly Uint8Array[];
}

export interface ListenerData {
  readonly listener: number;
  /** HOST:PORT */
  readonly address: string;
  /** For records. */
  readonly name: string;
  /** Undefined for the HTTP proxy. */
  readonly target: ListenerTarget | undefined;
  /** The listening socket, if systemd has opened it. */
  readonly descriptor: number | undefined;
}

/** An instance that is registered with this agent. */
export interface InstanceData {
  readonly served: LocalInstance;
  readonly ports: readonly RegisteredPort[];
  readonly health: LocalHealth;
  readonly isInMaintenance: boolean;
}

/** From the main thread. */
export type ToData = ThreadUpdate | (Step & { readonly id: number });

/** What a data thread needs to know. */
export type ThreadUpdate =
  | { readonly kind: "view"; readonly change: ViewChange }
  | { readonly kind: "policies"; readonly change: PolicyChange }
  | { readonly kind: "instances"; readonly instances: readonly InstanceData[] }
  | { readonly kind: "trust"; readonly trust: TrustData }
  | CaptureUpdate
  | { readonly kind: "egress"; readonly egress: AgentConfig["egress"] }
  | { readonly kind: "network"; readonly state: NetworkState }
  /** The passwords of the workloads of this host. */
  | { readonly kind: "workloads"; readonly passwords: Readonly<Record<string, string>> }
  /** A member is dead or has left. */
  | { readonly kind: "gone"; readonly peer: NodeId; readonly isDead: boolean }
  | {
      readonly kind: "callerSocket";
      readonly request: number;
      readonly descriptor: number | undefined;
    }
  | {
      readonly kind: "answer";
      readonly call: number;
      readonly error: Uint8Array | undefined;
      readonly reply: Uint8Array | undefined;
    };

/**
 * What a data thread has to do, and answers with "done".
 *
 * "settle": everything told before has taken effect. "open": applications are served from now on. "refuse":
 * requests from peers are refused from now on. "depart": the same, and peers are told. "stop": closes everything.
 * The others concern one listener for applications.
 */
export type Step =
  | { readonly kind: "settle" | "open" | "refuse" | "depart" | "stop" }
  | ({ readonly kind: "listen" } & ListenerData)
  | { readonly kind: "retire" | "stopListening" | "drain" | "close"; readonly listener: number };

/** What a data thread is doing. Sent every second while it has requests, and often while the agent leaves. */
export interface ThreadState extends DataSnapshot {
  /** Requests of peers and of this thread at instances of this host. */
  readonly served: number;
  /** While the agent leaves: requests that had begun before, and whether any from peers are left. */
  readonly remaining: number;
  readonly isInboundIdle: boolean;
}

export type DataEvent =
  | { readonly kind: "link"; readonly event: LinkEvent }
  | { readonly kind: "claim"; readonly peer: NodeId; readonly workload: string }
  | { readonly kind: "caller"; readonly service: ServiceKey; readonly caller: string }
  | { readonly kind: "breaker"; readonly instance: InstanceView; readonly state: BreakerState }
  | { readonly kind: "listener"; readonly event: ListenerEvent }
  | { readonly kind: "transport"; readonly event: LinkTransportEvent }
  | { readonly kind: "exception"; readonly error: Error };

/** An error, as it passes between threads. */
export interface Failure {
  readonly code: string;
  readonly message: string;
}

export function failureOf(error: unknown): Failure {
  const { code = "", message } = error as NodeJS.ErrnoException;
  return { code: error instanceof GrapevineError ? error.short : code, message };
}

/** From a data thread. */
export type ToMain =
  | {
      readonly kind: "ready";
      readonly dataLoop: DataLoop;
    }
  | ({ readonly kind: "failed" } & Failure)
  | {
      readonly kind: "requests";
      readonly records: PackedRows;
      readonly served: PackedRows;
      readonly access: PackedRows;
    }
  | { readonly kind: "event"; readonly event: DataEvent }
  | { readonly kind: "callerSocket"; readonly request: number; readonly origin: CallerOrigin }
  | { readonly kind: "state"; readonly state: ThreadState }
  | { readonly kind: "done"; readonly id: number; readonly failure: Failure | undefined }
  | {
      readonly kind: "call";
      readonly call: number;
      readonly peer: NodeId;
      /** Of the peer, if it has changed since the last call. */
      readonly certificate: Uint8Array | undefined;
      readonly payload: Uint8Array;
      readonly deadlineLeftMs: number;
    };
