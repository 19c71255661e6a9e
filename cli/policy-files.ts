/** Reads the files that `--file` names, for the `policy` commands. */

import { resolve } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { readFileText, readStreamText } from "../agent/config/input-limits.ts";
import type { PolicyFile } from "../agent/policies/policy-file.ts";
import { withReadKeys } from "../agent/policies/read-keys.ts";
import { getOrCreate } from "../core/collections/maps.ts";
import { GrapevineError } from "../core/errors.ts";
import type { PolicyObject } from "../core/policy.ts";
import { type Call, type Flag, repeatedFlag, switchFlag, usageError } from "./command.ts";
import { warn } from "./output.ts";

export const FILE_FLAGS: readonly Flag[] = [
  repeatedFlag(
    "file",
    "FILE|DIR|-",
    "YAML or JSON file, directory of such files, or - for standard input",
    { short: "f", complete: "file" },
  ),
  switchFlag("recursive", "read subdirectories, too", { short: "R" }),
  repeatedFlag(
    "skip-kind",
    "KIND",
    "go on without another system's objects of this kind; may be repeated",
  ),
];

export interface PolicyFiles {
  readonly objects: readonly PolicyObject[];
  /** About single fields. An agent reports these as well when the objects are applied. */
  readonly warnings: readonly string[];
  /** The warnings that have been printed already. */
  readonly notices: readonly string[];
  /** The kind of each object that `--skip-kind` has left out. */
  readonly unenforced: readonly string[];
}

/** All objects of the files. Throws `policy_invalid` with every mistake, each on its own line. */
export async function readPolicyFiles(call: Call, isDeletion = false): Promise<PolicyFiles> {
  const { values, terminal } = call;
  if (!values.has("file")) throw usageError("--file FILE is missing");
  const { readPolicyText } = await import("../agent/policies/policy-file.ts");
  const { findPolicyFiles } = await import("./policy-paths.ts");
  const found = findPolicyFiles(terminal.folder, values.many("file"), values.has("recursive"));
  if (found.unread.length > 0) {
    warn(call, `skipped the subdirectories ${found.unread.join(", ")}; -R reads them`);
  }
  if (found.foreign.length > 0) {
    warn(call, `skipped ${found.foreign.join(", ")}, whose format Grapevine does not read`);
  }
  warn(call, found.warnings);
  const skipKinds = values.many("skip-kind").flatMap((kinds) => kinds.split(","));
  const files: PolicyFile[] = [];
  for (const path of found.files) {
    const name = path === "-" ? "standard input" : path;
    const file = readPolicyText(await readText(call, path), name, isDeletion, undefined, skipKinds);
    const count =
      file.objects.length + file.problems.length + file.skipped.length + file.unenforced.length;
    if (count === 0) warn(call, `${name} has no objects`);
    files.push(file);
  }
  const notices = files.flatMap((file) => file.notices);
  warn(call, notices);
  const problems = files.flatMap((file) => file.problems);
  if (!isDeletion) problems.push(...duplicatesIn(files, values.one("namespace")));
  if (problems.length > 0) throw new GrapevineError("policy_invalid", problems.join("\n"));
  const skipped = files.flatMap((file) => file.skipped);
  if (skipped.length > 0) terminal.err(`grapevine: ${describeSkipped(skipped)}\n`);
  const unenforced = files.flatMap((file) => file.unenforced);
  if (unenforced.length > 0) warn(call, `skipped, and so not enforced: ${countKinds(unenforced)}`);
  const met = [...skipped, ...unenforced].map((kind) => kind.toLowerCase());
  for (const kind of skipKinds.filter((each) => !met.includes(each.toLowerCase()))) {
    warn(call, `--skip-kind ${kind} matches no object of another system`);
  }
  const objects = files.flatMap((file) =>
    file.objects.map((input, at) => {
      const { object, warning } = withReadKeys(input);
      if (warning !== undefined && !isDeletion) warn(call, `${file.places[at]}: ${warning}`);
      return object;
    }),
  );
  return { objects, warnings: files.flatMap((file) => file.warnings), notices, unenforced };
}

function describeSkipped(kinds: readonly string[]): string {
  const objects = kinds.length === 1 ? "1 object that is" : `${kinds.length} objects that are`;
  return `skipped ${objects} not for a mesh: ${countKinds(kinds)}`;
}

function countKinds(kinds: readonly string[]): string {
  const groups = [...Map.groupBy(kinds, (kind) => kind)];
  return groups.map(([kind, all]) => `${all.length} ${kind}`).join(", ");
}

/** Different objects of one name; only one of them could be in force. */
function duplicatesIn(files: readonly PolicyFile[], fallback = "default"): readonly string[] {
  const seen = new Map<string, { readonly object: PolicyObject; readonly place: unknown }>();
  return files.flatMap(({ objects, places }) =>
    objects.flatMap((object, at) => {
      const { namespace = fallback, name } = object["metadata"] as Record<string, string>;
      const title = `${object["kind"]} ${namespace}/${name}`;
      const first = getOrCreate(seen, title, () => ({ object, place: places[at] }));
      if (isDeepStrictEqual(first.object, object)) return [];
      return `${places[at]}: ${title} is defined differently at ${first.place}; rename or remove one`;
    }),
  );
}

/** Reads a file, or standard input for "-". */
export async function readText({ terminal }: Call, path: string): Promise<string> {
  try {
    if (path === "-") return await readStreamText(process.stdin);
    return readFileText(resolve(terminal.folder, path));
  } catch (cause) {
    const code = cause instanceof GrapevineError ? "policy_invalid" : "not_found";
    const name = path === "-" ? "standard input" : path;
    throw new GrapevineError(code, `${name} cannot be read: ${(cause as Error).message}`, {
      cause,
    });
  }
}
