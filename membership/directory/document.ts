/**
 * The two documents in which an agent publishes what it offers, as data. The owner document
 * contains the registrations and the agent's addresses, and changes with each registration. The
 * vitals contain the current health of the instances; they are small and change often. Both are
 * signed by their owner and replaced as a whole, never merged: the newest by (epoch, seq, hash)
 * wins.
 */
import type { NodeId, ServiceProtocol } from "../../core/types.ts";

export interface InstanceEntry {
  readonly namespace: string;
  readonly name: string;
  readonly id: string;
  readonly protocol: ServiceProtocol;
  readonly ports: readonly number[];
  readonly address: string;
  readonly version: string;
  readonly weight: number;
  readonly tags: Readonly<Record<string, string>>;
  /**
   * The reason while the instance is in maintenance, or "" if none was given. Its owner also lists
   * it as failing, so that agents of versions without this field send it no requests either.
   */
  readonly maintenance?: string;
  /** Set if the instance has a health check. Earlier releases neither write nor read it. */
  readonly hasCheck?: true;
}

export interface OwnerDocument {
  readonly owner: NodeId;
  readonly epoch: number;
  readonly seq: number;
  /** Random per process start: distinguishes a restarted process from a clone with the same key. */
  readonly nonce: number;
  /** In Unix milliseconds; used for garbage collection only. */
  readonly notAfter: number;
  readonly name: string;
  /** HOST:PORT of the control plane and of the link port. */
  readonly bind: string;
  readonly link: string;
  readonly zone: string;
  readonly region: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly version: string;
  /** The owner's node certificate, as issued. */
  readonly certificate: Uint8Array;
  readonly instances: readonly InstanceEntry[];
  /** Set while the whole host is in maintenance, as for an instance. */
  readonly maintenance?: string;
  /** The kinds and fields of policy that it enforces and earlier releases do not, separated by commas. */
  readonly kinds?: string;
  /** Absent if the owner knows neither issuers nor root rotation. */
  readonly trust?: TrustNotice;
}

/** What other agents must know before they rely on an issuer or on a new root. */
export interface TrustNotice {
  /** The roots that the owner trusts. */
  readonly roots: readonly NodeId[];
  /** Its certificate as an issuer, if it is one. Readers verify it. */
  readonly issuer?: Uint8Array;
  /** Set if it enforces the union of all revocation lists. Earlier releases keep only the newest. */
  readonly mergesRevocations?: true;
}

export interface VitalsDocument {
  readonly owner: NodeId;
  readonly epoch: number;
  readonly seq: number;
  /** "namespace/name/id" of each instance that fails its health checks. */
  readonly failing: readonly string[];
}
