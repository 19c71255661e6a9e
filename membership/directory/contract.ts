/**
 * The directory's interface: its limits and intervals, the dependencies passed in, and the effects
 * that it requests.
 */
import { MEMBERS_MAX } from "../../core/limits.ts";
import type { MemberState, NodeId } from "../../core/types.ts";
import type { MembershipOptions } from "../detector/options.ts";
import { ANTI_ENTROPY_DEFAULTS } from "./anti-entropy.ts";
import type { OwnerCheck } from "./document-codec.ts";
import type { StatementReader } from "./statement-reader.ts";

export type DirectoryConfig = Readonly<typeof DIRECTORY_DEFAULTS>;

export const DIRECTORY_DEFAULTS = {
  /**
   * This node's region, as in its certificate and document; it selects the topic to publish on.
   * Empty if regions are not used.
   */
  region: "",
  /** If false, documents spread by anti-entropy alone. */
  pushEnabled: true,
  /** How long other nodes keep the documents of an owner that is gone. */
  leaseMs: 12 * 3_600_000,
  /** Minimum interval between this node's own publications after the initial burst. */
  publishIntervalMs: 1_000,
  /** Rate limit on the pushes accepted from one owner. */
  ownerPushesPerSecond: 2,
  ownerPushBurst: 20,
  /** Number of refused messages remembered, and for how long. */
  quarantineMax: 1_024,
  quarantineMs: 600_000,
  ownersMax: MEMBERS_MAX,
  /** Limit on the total size of all messages. */
  storedBytesMax: 512 * 1024 * 1024,
  sweepIntervalMs: 60_000,
  antiEntropy: ANTI_ENTROPY_DEFAULTS,
};

export interface DirectoryOptions
  extends Pick<MembershipOptions, "self" | "epoch" | "random" | "signer" | "verifier"> {
  /** Random per start: distinguishes an earlier run from a clone with the same key. */
  readonly nonce: number;
  readonly config: DirectoryConfig;
  readonly checkCertificate: OwnerCheck;
  /** The failure detector's state for a member; undefined if unknown. */
  readonly memberState: (peer: NodeId) => MemberState | undefined;
  /** Shared by all nodes of a simulation; an agent has its own. */
  readonly reader?: StatementReader;
}

/** Reports for operators; only "duplicate_identity" requires action. */
export type DirectoryReport =
  | { readonly kind: "refused"; readonly owner: NodeId | undefined; readonly reason: string }
  /** The owner signed two different statements with the same (epoch, seq). */
  | {
      readonly kind: "equivocation";
      readonly owner: NodeId;
      readonly epoch: number;
      readonly seq: number;
    }
  /** Dropped a document whose owner is gone, and whose lease is over. */
  | { readonly kind: "expired"; readonly owner: NodeId }
  /** Found unknown statements under this node's key, and superseded them. */
  | { readonly kind: "outrun"; readonly epoch: number; readonly seq: number }
  /** Another process is publishing under this node's key right now; one of the two must stop. */
  | { readonly kind: "duplicate_identity"; readonly nonce: number }
  /** A policy that another agent forwarded was refused. */
  | { readonly kind: "policy_refused"; readonly reason: string }
  /** Other nodes would refuse this registration of this node, so it is not published. */
  | { readonly kind: "not_offered"; readonly instance: string; readonly reason: string };

export interface DirectoryOutput {
  send(peer: NodeId, packet: Uint8Array): void;
  publish(topic: string, message: Uint8Array): void;
  /** The results of get or failing for this owner may have changed. */
  changed(owner: NodeId): void;
  /**
   * The first document of this owner with a valid certificate arrived, whether it was stored or
   * not.
   */
  certified?(owner: NodeId): void;
  /** Persists a message for the next start, replacing the previous one of this owner and part. */
  persist(owner: NodeId, message: Uint8Array, part: number): void;
  report?(report: DirectoryReport): void;
}
