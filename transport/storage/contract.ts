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

export interface AgentState {
  /** Problems found when opening, such as a damaged database. */
  readonly warnings: readonly string[];
  /** The agent's last name; undefined on the first start. */
  nodeName(): string | undefined;
  setNodeName(name: string): void;
  /** Returns an epoch greater than all earlier ones and at least `wallMs`, stored durably. */
  nextEpoch(wallMs: number): number;
  registrations(): StoredRegistration[];
  registration(key: RegistrationKey): unknown;
  putRegistration(key: RegistrationKey, document: unknown): Promise<void>;
  /** False if there was none. */
  deleteRegistration(key: RegistrationKey): Promise<boolean>;
  forwards(): { readonly key: string; readonly document: unknown }[];
  putForward(key: string, document: unknown): Promise<void>;
  deleteForward(key: string): Promise<boolean>;
  /** The last value of putNames; undefined if missing or damaged. */
  names(): unknown;
  /** Stores the virtual addresses of names and related data. */
  putNames(document: unknown): Promise<void>;
  /** The last value of putMaintenance. */
  maintenance(): Readonly<Record<string, string>>;
  putMaintenance(reasons: Readonly<Record<string, string>>): Promise<void>;
  /** Passwords of workloads by their names: the last value of putWorkloads. */
  workloads(): Readonly<Record<string, string>>;
  putWorkloads(passwords: Readonly<Record<string, string>>): Promise<void>;
  /** The directories that registered Unix sockets must stay in, by registration. */
  socketGuards(): Readonly<Record<string, string>>;
  putSocketGuards(directories: Readonly<Record<string, string>>): Promise<void>;
  /** Signed lists of revoked certificates, as given to putRevocations. */
  revocations(): readonly Uint8Array[];
  putRevocations(lists: readonly Uint8Array[]): Promise<void>;
  /** As of the start, most recently seen first. */
  knownPeers(): KnownPeer[];
  /** Written soon, like documents. */
  putKnownPeer(peer: KnownPeer): void;
  /** As of the start. */
  documents(): StoredDocument[];
  putDocument(key: DocumentKey, bytes: Uint8Array): void;
  deleteDocument(key: DocumentKey): void;
  /** Deletes all documents of the owner. */
  forgetOwner(owner: NodeId): void;
  policies(): StoredPolicy[];
  /** Stores all of them, or rejects and stores none. */
  putPolicies(policies: readonly StoredPolicy[]): Promise<void>;
  /** Written soon; without bytes it is deleted. */
  keepPolicy(hash: string, bytes: Uint8Array | undefined): void;
  /** Why the database is not writable, if the latest test has failed. */
  fault(): string | undefined;
  /** Writes pending data and unlocks the directory. */
  close(): Promise<void>;
}
