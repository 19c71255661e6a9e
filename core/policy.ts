/**
 * Policy documents: the objects that operators apply, in Kubernetes format. membership/ replicates
 * them, and policies/ interprets them; neither depends on the other.
 */
import type { WallMillis } from "./types.ts";

export type PolicyObject = Readonly<Record<string, unknown>>;

/** The properties shared by all versions of an object. */
export interface PolicyKey {
  /** The API group, without the version; "" for core kinds such as Service. */
  readonly group: string;
  readonly kind: string;
  /** "" for cluster-scoped kinds. */
  readonly namespace: string;
  readonly name: string;
}

/** An object that is in effect. */
export interface PolicyDocument extends PolicyKey {
  /** Increases with each change of the object's spec. */
  readonly generation: number;
  readonly createdAt: WallMillis;
  /** When an agent accepted this version. */
  readonly acceptedAt: WallMillis;
  readonly object: PolicyObject;
}

export function titleOf({ kind, namespace, name }: Omit<PolicyKey, "group">): string {
  return namespace === "" ? `${kind} ${name}` : `${kind} ${namespace}/${name}`;
}

export function nameOf({ namespace, name }: PolicyDocument): string {
  return `${namespace}/${name}`;
}
