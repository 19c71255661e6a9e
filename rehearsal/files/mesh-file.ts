/** Reads a mesh file: one document that describes the mesh, and any number of policies. */
import { readPolicyText } from "../../agent/policies/policy-file.ts";
import { GrapevineError } from "../../core/errors.ts";
import type { PolicyObject } from "../../core/policy.ts";
import { problemsOfMeaning } from "./mesh-rules.ts";
import { type MeshSpec, problemsOfForm } from "./mesh-schema.ts";

const CHARACTERS_MAX = 8_000_000;
const PROBLEMS_SHOWN_MAX = 20;

export interface MeshFile {
  readonly spec: MeshSpec;
  readonly policies: readonly PolicyObject[];
}

/** Bad input, for which commands exit with 2. */
export function inputError(...problems: readonly string[]): GrapevineError {
  const more = problems.length - PROBLEMS_SHOWN_MAX;
  const lines = [...problems.slice(0, PROBLEMS_SHOWN_MAX), ...(more > 0 ? [`${more} more`] : [])];
  return new GrapevineError("usage", lines.join("\n"));
}

export function checkLength(text: string, name: string): void {
  if (text.length <= CHARACTERS_MAX) return;
  throw inputError(`${name} has ${text.length} characters; the limit is ${CHARACTERS_MAX}`);
}

/** Throws all mistakes at once, each with its line. `name` stands for the file in them. */
export function readMeshText(text: string, name: string): MeshFile & { warnings: string[] } {
  checkLength(text, name);
  let spec: MeshSpec | undefined;
  const file = readPolicyText(text, name, false, (value) => {
    if (spec !== undefined) {
      return [{ path: [], message: "a file describes one mesh; a policy needs its kind" }];
    }
    spec = value as MeshSpec;
    const problems = problemsOfForm(value);
    return problems.length > 0 ? problems : problemsOfMeaning(spec);
  });
  if (file.problems.length > 0) throw inputError(...file.problems);
  if (spec === undefined) {
    const remedy = "`grapevine sim capture` writes such a file";
    throw inputError(`${name} describes no mesh with zones, clients and services; ${remedy}`);
  }
  const skipped = [...new Set(file.skipped)].map((kind) => `${name}: skipped the kind ${kind}`);
  return {
    spec,
    policies: file.objects,
    warnings: [...file.notices, ...file.warnings, ...skipped],
  };
}
