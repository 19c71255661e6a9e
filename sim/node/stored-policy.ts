/** Policies that were applied before the run, as every agent finds them on its disk. */
import type { PolicyObject } from "../../core/policy.ts";
import type { Signer } from "../../core/seams.ts";
import type { WallMillis } from "../../core/types.ts";
import { acceptPolicy, nextVersion, signPolicy } from "../../membership/policies/statement.ts";
import { keyOfObject } from "../../policies/kinds.ts";

/** Creates a policy of a Grapevine `kind` for one service in the namespace "default". */
export function storedPolicy(
  kind: string,
  service: string,
  spec: object,
  now: WallMillis,
  signer: Signer,
): Uint8Array {
  const object: PolicyObject = {
    apiVersion: "grapevine.dev/v1",
    kind,
    metadata: { name: service, namespace: "default" },
    spec: { targetRefs: [{ name: service }], ...spec },
  };
  return storedObject(object, "default", now, signer);
}

/** `namespace` applies if the object names none. */
export function storedObject(
  object: PolicyObject,
  namespace: string,
  now: WallMillis,
  signer: Signer,
): Uint8Array {
  const draft = nextVersion([], keyOfObject(object, namespace), object, now);
  if (draft === undefined) throw new Error("a first version replaces nothing");
  // Certificates of policies on disk are not checked.
  const certificate = new Uint8Array();
  return acceptPolicy(signPolicy(draft, certificate, signer), now, certificate, signer);
}
