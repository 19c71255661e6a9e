/** From the objects of an operator's files to what is signed. */
import type { PolicyKey, PolicyObject } from "../../core/policy.ts";
import { permits } from "../../core/trust/certificate.ts";
import type { NodeId } from "../../core/types.ts";
import { keyOf } from "../../membership/policies/policy-store.ts";
import { contentOf, keyOfObject } from "../../policies/kinds.ts";
import { withReadKeys } from "./read-keys.ts";
import { sealSecret } from "./secrets.ts";

export interface WantedPolicy {
  readonly key: PolicyKey;
  readonly object: PolicyObject;
}

/** An agent that may read the Secrets that these patterns match. */
export interface SecretReader {
  readonly id: NodeId;
  readonly gateways: readonly string[];
}

/**
 * `namespace`: of objects that do not specify one. If an object is listed twice, the last one
 * counts, as if they were applied one by one.
 */
export function wantedPolicies(
  objects: readonly PolicyObject[],
  namespace: string,
): readonly WantedPolicy[] {
  const wanted = objects.map((object) => {
    const key = keyOfObject(object, namespace);
    return { key, object: withReadKeys(contentOf(object, key)).object };
  });
  return [...new Map(wanted.map((each) => [keyOf(each.key), each])).values()];
}

/** Encrypts a Secret for the agents that may read it; other objects are signed as they are. */
export function signedContent(
  { key, object }: WantedPolicy,
  readers: readonly SecretReader[],
): PolicyObject {
  if (!isSecret(key)) return object;
  const permitted = readers.filter(({ gateways }) => permits(gateways, key.namespace, key.name));
  return sealSecret(
    object,
    permitted.map(({ id }) => id),
  );
}

export function isSecret({ group, kind }: PolicyKey): boolean {
  return group === "" && kind === "Secret";
}
