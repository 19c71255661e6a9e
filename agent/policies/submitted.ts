/** Checks the objects that arrive over the local API, signed or not, before anything is stored. */
import { isDeepStrictEqual } from "node:util";
import { GrapevineError } from "../../core/errors.ts";
import { type PolicyObject, titleOf } from "../../core/policy.ts";
import { describeProblem, pathText } from "../../core/schema/problem.ts";
import { keyOf } from "../../membership/policies/policy-store.ts";
import { keyOfObject, problemsOf } from "../../policies/kinds.ts";
import { type WantedPolicy, wantedPolicies } from "./changes.ts";
import { checkObject } from "./policy-file.ts";
import { withReadKeys } from "./read-keys.ts";

/** Throws `policy_invalid` with every mistake. */
export function readObjects(
  inputs: readonly unknown[],
  namespace: string,
): readonly WantedPolicy[] {
  const checked = inputs.map((input) => checkObject(input));
  const problems = checked.flatMap(({ mistakes }, at) =>
    mistakes.map(
      (fault) => `${pathText(["objects", at, ...fault.path])}: ${describeProblem(fault)}`,
    ),
  );
  if (problems.length > 0) throw new GrapevineError("policy_invalid", problems.join("\n"));
  const objects = checked.map(({ object }) => object);
  const seen = new Map<string, number>();
  for (const [at, object] of objects.entries()) {
    const key = keyOfObject(object, namespace);
    const first = seen.get(keyOf(key)) ?? at;
    seen.set(keyOf(key), first);
    if (isDeepStrictEqual(objects[first], object)) continue;
    const message = `objects[${at}]: ${titleOf(key)} is defined differently in objects[${first}]`;
    throw new GrapevineError("policy_invalid", `${message}; rename or remove one`);
  }
  return wantedPolicies(objects, namespace);
}

/** A signed object cannot be corrected here, and an older command may have signed it unchecked. */
export function mistakeInSigned(object: PolicyObject): string | undefined {
  if (object["kind"] === "Secret" || problemsOf(object).length > 0) return undefined;
  const [fault] = checkObject(object).mistakes;
  if (fault !== undefined) return `${pathText(fault.path)}: ${describeProblem(fault)}`;
  if (withReadKeys(object).warning === undefined) return undefined;
  return "it has keys that Grapevine does not read; remove them, or sign it with a newer command";
}
