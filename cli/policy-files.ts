/** Reads the files that `--file` names, for the `policy` commands. */
import { readFileSync } from "node:fs";
import { resolve } from "node:path";
import { buffer } from "node:stream/consumers";
import { isDeepStrictEqual } from "node:util";
import type { PolicyFile } from "../agent/policies/policy-file.ts";
import { withReadKeys } from "../agent/policies/read-keys.ts";
import { GrapevineError } from "../core/errors.ts";
import { decodeFileText } from "../core/file-text.ts";
import type { PolicyObject } from "../core/policy.ts";
import { type Call, type Flag, usageError } from "./command.ts";

export const FILE_FLAGS: readonly Flag[] = [
  {
    name: "file",
    short: "f",
    kind: "many",
    placeholder: "FILE|DIR|-",
    summary: "YAML or JSON file, directory of such files, or - for standard input",
    complete: "file",
  },
  { name: "recursive", short: "R", kind: "switch", summary: "read subdirectories, too" },
];

export interface PolicyFiles {
  readonly objects: readonly PolicyObject[];
  /** About single fields. An agent reports these as well when the objects are applied. */
  readonly warnings: readonly string[];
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
  const files: PolicyFile[] = [];
  for (const path of found.files) {
    const name = path === "-" ? "standard input" : path;
    const file = readPolicyText(await readText(call, path), name, isDeletion);
    const count = file.objects.length + file.problems.length + file.skipped.length;
    if (count === 0) warn(call, `${name} has no objects`);
    files.push(file);
  }
  const problems = files.flatMap((file) => file.problems);
  if (!isDeletion) problems.push(...duplicatesIn(files, values.one("namespace")));
  if (problems.length > 0) throw new GrapevineError("policy_invalid", problems.join("\n"));
  const skipped = files.flatMap((file) => file.skipped);
  if (skipped.length > 0) terminal.err(`grapevine: ${describeSkipped(skipped)}\n`);
  const objects = files.flatMap((file) =>
    file.objects.map((input, at) => {
      const { object, warning } = withReadKeys(input);
      if (warning !== undefined && !isDeletion) warn(call, `${file.places[at]}: ${warning}`);
      return object;
    }),
  );
  return { objects, warnings: files.flatMap((file) => file.warnings) };
}

function describeSkipped(kinds: readonly string[]): string {
  const counts = [...Map.groupBy(kinds, (kind) => kind)].map(
    ([kind, all]) => `${all.length} ${kind}`,
  );
  const objects = kinds.length === 1 ? "1 object that is" : `${kinds.length} objects that are`;
  return `skipped ${objects} not for a mesh: ${counts.join(", ")}`;
}

export function warn({ terminal }: Call, message: string): void {
  terminal.err(`grapevine: warning: ${message}\n`);
}

/** Different objects of one name; only one of them could be in force. */
function duplicatesIn(files: readonly PolicyFile[], fallback = "default"): readonly string[] {
  const seen = new Map<string, { readonly object: PolicyObject; readonly place: unknown }>();
  return files.flatMap(({ objects, places }) =>
    objects.flatMap((object, at) => {
      const { namespace = fallback, name } = object["metadata"] as Record<string, string>;
      const title = `${object["kind"]} ${namespace}/${name}`;
      const first = seen.get(title) ?? { object, place: places[at] };
      seen.set(title, first);
      if (isDeepStrictEqual(first.object, object)) return [];
      return `${places[at]}: ${title} is defined differently at ${first.place}; rename or remove one`;
    }),
  );
}

async function readText({ terminal }: Call, path: string): Promise<string> {
  try {
    // Its descriptor may be non-blocking, and then cannot be read like a file.
    if (path === "-") return decodeFileText(await buffer(process.stdin));
    return decodeFileText(readFileSync(resolve(terminal.folder, path)));
  } catch (cause) {
    const { message } = cause as Error;
    throw new GrapevineError("not_found", `${path} cannot be read: ${message}`, { cause });
  }
}
