/** Resolves references to objects by name. */

import { append, getOrCreate } from "../../core/collections/maps.ts";
import type { PolicyDocument } from "../../core/policy.ts";

export class PolicyIndex {
  readonly #byKind = new Map<string, Map<string, PolicyDocument>>();

  constructor(documents: Iterable<PolicyDocument>) {
    for (const document of documents) {
      const { kind, namespace, name } = document;
      const known = getOrCreate(this.#byKind, kind, () => new Map());
      known.set(`${namespace}/${name}`, document);
    }
  }

  find(kind: string, namespace: string, name: string): PolicyDocument | undefined {
    return this.#byKind.get(kind)?.get(`${namespace}/${name}`);
  }

  all(kind: string): Iterable<PolicyDocument> {
    return this.#byKind.get(kind)?.values() ?? [];
  }
}

/**
 * Returns a search for the documents that have a key. The status of every object asks with the same
 * list of documents, so each list is grouped once. A group keeps the order of the list.
 */
export function groupedBy(
  keysOf: (document: PolicyDocument) => readonly string[],
): (documents: readonly PolicyDocument[], key: string) => readonly PolicyDocument[] {
  const known = new WeakMap<readonly PolicyDocument[], Map<string, PolicyDocument[]>>();
  const group = (documents: readonly PolicyDocument[]) => {
    const groups = new Map<string, PolicyDocument[]>();
    for (const document of documents) {
      for (const key of new Set(keysOf(document))) append(groups, key, document);
    }
    return groups;
  };
  return (documents, key) => getOrCreate(known, documents, () => group(documents)).get(key) ?? [];
}

/** The precedence of conflicting objects: by age, then by name. */
export function compareAge(one: PolicyDocument, other: PolicyDocument): number {
  if (one.createdAt !== other.createdAt) return one.createdAt - other.createdAt;
  return `${one.namespace}/${one.name}` < `${other.namespace}/${other.name}` ? -1 : 1;
}
