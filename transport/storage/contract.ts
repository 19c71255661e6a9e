/**
 * What an agent stores. What is acknowledged to clients, such as registrations, is durable when a call
 * resolves. Peers and documents only speed up the next start.
 */
import type { NodeId } from "../../core/types.ts";

export interface RegistrationKey {
  readonly namespace: string;
  readonly name: string;
  readonly id: string;
}

export interface StoredRegistration extends RegistrationKey {
  /** Plain JSON data. */
  readonly document: unknown;
}

export interface KnownPeer {
  readonly id: NodeId;
  /** HOST:PORT of its control plane. */
  readonly bind: string;
  /** Unix milliseconds. */
  readonly lastSeen: number;
}

/** A document may have several parts. */
export interface DocumentKey {
  readonly owner: NodeId;
  readonly part: number;
}

export interface StoredDocument extends DocumentKey {
  readonly bytes: Uint8Array;
}

export interface StoredPolicy {
  readonly hash: string;
  readonly bytes: Uint8Array;
}
