/**
 * What a node is assembled from: the seams to its environment, its settings, and the listener for its
 * events.
 */

import type { ActorsOptions } from "../core/actors/actors.ts";
import type { AnyActorDefinition } from "../core/actors/definition.ts";
import type { Entrance } from "../core/inbound/gate.ts";
import type { LinkConfig } from "../core/link/config.ts";
import type { LinkEvent } from "../core/link/links.ts";
import type { OnCall } from "../core/link/mux-owner.ts";
import type { SharedNumbers } from "../core/rate/shared-numbers.ts";
import type { DecisionRecord } from "../core/record.ts";
import type { BreakerState, RoutingPolicies } from "../core/router/policy.ts";
import type {
  Clock,
  ControlTransport,
  LinkTransport,
  Random,
  Signer,
  Verifier,
} from "../core/seams.ts";
import type { AcceptStream } from "../core/stream/carrier.ts";
import type { Propagation } from "../core/trace.ts";
import type { NodeId, ServiceKey } from "../core/types.ts";
import type { InstanceView, LocalInstance, MeshView } from "../core/view.ts";
import type { ControlLoopListener } from "../membership/control-loop.ts";
import type { MembershipConfig } from "../membership/detector/config.ts";
import type { Registry } from "../membership/detector/registry.ts";
import type { DirectoryConfig } from "../membership/directory/directory.ts";
import type { OwnerDocument } from "../membership/directory/document.ts";
import type { OwnerCheck } from "../membership/directory/document-codec.ts";
import type { StatementReader } from "../membership/directory/statement-reader.ts";
import type { RevocationExchange } from "../membership/revocations/exchange.ts";
import type { AccessReport } from "../policies/access/access-control.ts";
import type { LocalHealth } from "./lapses.ts";
import type { LeavingData } from "./leaving.ts";

export interface NodeSeams<Instance extends LocalInstance> {
  readonly clock: Clock;
  readonly random: Random;
  readonly signer: Signer;
  readonly verifier: Verifier;
  readonly control: ControlTransport;
  readonly links: LinkTransport;
  /** Runs the callback at the end of the event-loop turn. */
  readonly flushSoon: (callback: () => void) => void;
  /** The instance as it is registered on this node now. */
  readonly findInstance: (service: ServiceKey, id: string) => Instance | undefined;
  /** The result of an instance's check; without it, all pass. */
  readonly healthOf?: (service: ServiceKey, id: string) => LocalHealth;
  /** Takes the streams of requests that the gate lets through to instances of this node. */
  readonly serve: (gate: Entrance<Instance>) => AcceptStream;
  readonly actors?: ActorSeams;
  /** Answers queries from other agents about this one; without it, they are refused. */
  readonly questions?: QuestionSeams;
  /** Receives the revoked certificates; without it, none is revoked. */
  readonly revocations?: RevocationExchange;
  /** Set if other threads of this agent serve requests as well. */
  readonly threads?: ThreadSeams;
  /** Creates the routing policies; the simulator observes them. */
  readonly policies?: (random: Random) => RoutingPolicies;
  /** Shared by all nodes of a simulation; an agent has its own. */
  readonly registry?: Registry;
  readonly reader?: StatementReader;
}

/** What the main thread of an agent needs of its data threads, each of which runs a data path of its own. */
export interface ThreadSeams {
  readonly shared: SharedNumbers;
  readonly linkConfig: Partial<LinkConfig>;
  /** The certificate of a peer with a link to a data thread. */
  readonly certificateOf: (peer: NodeId) => Uint8Array | undefined;
  /** Returns the data paths of all threads, where `own` is that of the main thread. */
  readonly leaving: (own: LeavingData) => LeavingData;
}

export interface QuestionSeams {
  /** Whether a call is a query, and not an actor call. */
  readonly isQuestion: (payload: Uint8Array) => boolean;
  readonly onCall: OnCall;
}

/** What actors in this process need in addition; without it, turns start with flushSoon. */
export interface ActorSeams {
  /** Runs the callback after the current code, before any I/O. */
  readonly soon: (callback: () => void) => void;
  /** Lets asynchronous code in a turn find the call that it serves. */
  readonly createScope?: ActorsOptions["createScope"];
  /** Creates references to other actors, for an actor's context. */
  readonly reference: (definition: AnyActorDefinition, key: string) => unknown;
}

export interface NodeSettings
  extends Pick<OwnerDocument, "nonce" | "certificate" | "name" | "zone" | "region" | "labels"> {
  readonly self: NodeId;
  /** Greater than in any earlier start; persisted. */
  readonly epoch: number;
  /** The version of Grapevine. */
  readonly version: string;
  /** HOST:PORT at which other members reach the control plane and the link port at first. */
  readonly bind: string;
  readonly link: string;
  readonly membership: MembershipConfig;
  readonly directory?: Partial<DirectoryConfig>;
  readonly checkCertificate: OwnerCheck;
  /** Read for each request, so that a reload takes effect with the next one. */
  readonly egress: () => "allow" | "deny";
  /** Of the applications on this host: decides which routes apply to them. */
  readonly namespace?: string;
  /** How long a connection may outlive its instance, name or route. Default DRAIN_TIMEOUT_MS. */
  readonly drainTimeoutMs?: number;
  /** Hides the keys of requests and actors in records. By default, all keys look alike. */
  readonly hashKey?: (key: string) => string;
  /** Share of new traces that are marked as sampled, from 0 to 1. Default 1. */
  readonly sampledShare?: number;
  /** By default, the trace fields that a client has sent are passed on unchanged. */
  readonly propagation?: Propagation | undefined;
}

/** HOST:PORT at which other members reach the control plane and the link port. */
export type Advertised = Pick<NodeSettings, "bind" | "link">;

/** What a node has kept from its last run. */
export interface StoredState {
  readonly policies: readonly Uint8Array[];
  readonly documents: readonly Uint8Array[];
  readonly peers: readonly KnownPeer[];
}

/** A member, and where its control plane was last reached. */
export interface KnownPeer {
  readonly id: NodeId;
  readonly bind: string;
}

export interface NodeListener
  extends Pick<
    ControlLoopListener,
    "onMemberEvent" | "onDocument" | "onRefused" | "onDirectoryReport" | "onDialed"
  > {
  /** Omit it if views are not followed: they are then built on demand only. */
  onView?(view: MeshView, former: MeshView): void;
  onLinkEvent(event: LinkEvent): void;
  /** A policy or document of the stored state is no longer needed. */
  onObsolete?(message: Uint8Array): void;
  /** Routes and other policies have changed. */
  onPolicies?(): void;
  /** A policy to persist for the next start; without a message it is obsolete. */
  onPolicy?(hash: string, message: Uint8Array | undefined): void;
  /** Certificates were revoked: connections must be checked again. */
  onRevocations?(): void;
  onRecord(record: DecisionRecord): void;
  /** An AccessPolicy has admitted or refused an attempt at this node's instances or actors. */
  onAccess?(report: AccessReport): void;
  /** A peer names a caller workload that its certificate does not permit it to represent. */
  onForeignClaim?(peer: NodeId, workload: string): void;
  /** This node's breaker for an instance changed state. */
  onBreaker?(instance: InstanceView, state: BreakerState): void;
  /** A timer of an actor, or its onStop hook, threw. */
  onActorTimerFailed?(type: string, key: string, thrown: unknown): void;
  /** Something has gone wrong with an actor that no caller is told, such as a lost one-way call. */
  onActorProblem?(problem: Error): void;
}
