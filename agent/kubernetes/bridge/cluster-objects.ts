/** The objects of the cluster that may become policies of the mesh. */

import { READ_KEYS } from "../../../policies/documents/core-kinds.ts";
import { KINDS } from "../../../policies/kinds.ts";
import type { KubernetesObject, Labels, Metadata } from "../objects.ts";
import type { Watches } from "./watches.ts";

export type Fields = Readonly<Record<string, unknown>>;

export interface ClusterObject extends KubernetesObject {
  readonly apiVersion: string;
  readonly kind: string;
  readonly spec?: Fields;
  readonly status?: Fields;
  /** Of ConfigMaps and Secrets. */
  readonly data?: Labels;
  readonly type?: string;
}

/** The objects of each kind. A kind is missing if the cluster does not have it, which proves no deletion. */
export type Snapshot = ReadonlyMap<string, readonly ClusterObject[]>;

export function pluralOf(kind: string): string {
  return `${kind.toLowerCase().replace(/cy$/, "cie").replace(/s$/, "se")}s`;
}

function collectionOf(apiVersion: string, kind: string, namespace?: string): string {
  const scope = namespace === undefined ? "" : `/namespaces/${namespace}`;
  return `/${apiVersion === "v1" ? "api" : "apis"}/${apiVersion}${scope}/${pluralOf(kind)}`;
}

export function pathOf({ apiVersion, kind, metadata }: ClusterObject): string {
  return `${collectionOf(apiVersion, kind, metadata.namespace)}/${metadata.name}`;
}

export class ClusterObjects {
  readonly #byKind = new Map<string, readonly ClusterObject[]>();
  readonly #awaited = new Set<string>();

  constructor(watches: Watches, readsSecrets: boolean, onChange: (kind: string) => void) {
    for (const { kind, apiVersions } of KINDS.map(({ schema }) => schema)) {
      if (kind === "Secret" && !readsSecrets) {
        this.#byKind.set(kind, []);
        continue;
      }
      this.#awaited.add(kind);
      const take = (items: readonly ClusterObject[] | undefined) => {
        if (items === undefined) this.#byKind.delete(kind);
        else this.#byKind.set(kind, items);
        this.#awaited.delete(kind);
        onChange(kind);
      };
      const paths = apiVersions.map((version) => collectionOf(version, kind));
      const trim = (item: ClusterObject) => trimmed(item, kind);
      watches.add(paths, { trim, onChange: take, onAbsent: () => take(undefined) });
    }
  }

  /** Undefined until its list has arrived. */
  of(kind: string): readonly ClusterObject[] | undefined {
    return this.#byKind.get(kind);
  }

  /** Undefined until all lists have arrived: what a bridge has not seen yet, it would delete. */
  snapshot(): Snapshot | undefined {
    return this.#awaited.size === 0 ? new Map(this.#byKind) : undefined;
  }
}

/** The items of a core kind's list do not state their version. */
function trimmed(item: ClusterObject, kind: string): ClusterObject {
  const { apiVersion = "v1", data = {} } = item;
  const { managedFields: _, annotations: __, ...metadata } = item.metadata as Fields & Metadata;
  const read = READ_KEYS.get(kind);
  if (read === undefined) return { ...item, apiVersion, kind, metadata };
  const entries = Object.entries(data).filter(([key]) => read.includes(key));
  const type = item.type === undefined ? {} : { type: item.type };
  return { apiVersion, kind, metadata, ...type, data: Object.fromEntries(entries) };
}
