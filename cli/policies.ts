/** What the `policy` commands have in common: reading files, signing, and showing what changed. */
import { existsSync, readdirSync, readFileSync, statSync } from "node:fs";
import { homedir } from "node:os";
import { join, resolve } from "node:path";
import { buffer } from "node:stream/consumers";
import { isDeepStrictEqual } from "node:util";
import type { PolicyChange } from "../agent/policies/administration.ts";
import type { SecretReader } from "../agent/policies/changes.ts";
import type { PolicyFile } from "../agent/policies/policy-file.ts";
import { withReadKeys } from "../agent/policies/read-keys.ts";
import { GrapevineError } from "../core/errors.ts";
import { decodeFileText } from "../core/file-text.ts";
import type { PolicyKey, PolicyObject } from "../core/policy.ts";
import type { WallMillis } from "../core/types.ts";
import { type Call, type Flag, usageError } from "./command.ts";
import { print } from "./output.ts";

const PATH = "/v1/policies";
const POLICY_FILE = /\.(?:ya?ml|json)$/;

export const FILE_FLAG: Flag = {
  name: "file",
  short: "f",
  kind: "many",
  placeholder: "FILE|DIR|-",
  summary: "YAML or JSON file, directory of such files, or - for standard input",
  complete: "file",
};

export const POLICY_FLAGS: readonly Flag[] = [
  {
    name: "namespace",
    kind: "one",
    placeholder: "NAMESPACE",
    summary: "namespace of objects that do not specify one; the agent's by default",
  },
  {
    name: "signer",
    kind: "one",
    placeholder: "FILE",
    summary: "operator's identity to sign the change with; by default, the agent signs it",
    variable: "GRAPEVINE_SIGNER",
    complete: "file",
  },
];

/** The same mistake often concerns all objects of a file. */
const WARNINGS_MAX = 20;

/** All objects of the files. Throws `policy_invalid` with every mistake, each on its own line. */
export async function readPolicyFiles(
  call: Call,
  isDeletion = false,
): Promise<readonly PolicyObject[]> {
  const { readPolicyText } = await import("../agent/policies/policy-file.ts");
  const paths = call.values.many("file").flatMap((path) => filesAt(call, path));
  if (paths.length === 0) throw usageError("--file FILE is missing");
  const files: PolicyFile[] = [];
  for (const path of paths) {
    const name = path === "-" ? "standard input" : path;
    const file = readPolicyText(await readText(call, path), name, isDeletion);
    if (file.objects.length + file.problems.length === 0) warn(call, `${name} has no objects`);
    files.push(file);
  }
  const problems = files.flatMap((file) => file.problems);
  if (!isDeletion) problems.push(...duplicatesIn(files, call.values.one("namespace")));
  if (problems.length > 0) throw new GrapevineError("policy_invalid", problems.join("\n"));
  return files.flatMap(({ objects, places }) =>
    objects.map((input, at) => {
      const { object, warning } = withReadKeys(input);
      if (warning !== undefined && !isDeletion) warn(call, `${places[at]}: ${warning}`);
      return object;
    }),
  );
}

function warn({ terminal }: Call, message: string): void {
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

function filesAt({ terminal }: Call, path: string): readonly string[] {
  if (path === "-") return [path];
  const full = resolve(terminal.folder, path);
  if (!existsSync(full)) throw new GrapevineError("not_found", `${path}: file not found`);
  if (!statSync(full).isDirectory()) return [path];
  const names = readdirSync(full).filter((name) => POLICY_FILE.test(name));
  if (names.length === 0) {
    throw new GrapevineError("not_found", `${path} has no .yaml, .yml or .json files`);
  }
  return names.sort().map((name) => join(path, name));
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

/** Applies the objects, or deletes them. */
export async function changePolicies(
  call: Call,
  objects: readonly PolicyObject[],
  isDeletion: boolean,
): Promise<number> {
  const signer = signerFile(call);
  const namespace = call.values.one("namespace");
  const query = namespace === undefined ? "" : `?namespace=${encodeURIComponent(namespace)}`;
  const method = isDeletion && signer === undefined ? "DELETE" : "PUT";
  const { unchanged, ...body } =
    signer === undefined
      ? { objects, unchanged: [] }
      : await signAll(call, signer, objects, namespace, isDeletion);
  const answer = (await call.agent().request(method, PATH + query, { body })) as {
    readonly changes: readonly PolicyChange[];
    readonly unconfirmed: readonly string[];
  };
  const { unconfirmed } = answer;
  const changes = [...unchanged, ...answer.changes];
  const warnings = changes.flatMap((change) =>
    change.problems.map((problem) => `${nameOf(change)}: ${problem}`),
  );
  for (const warning of warnings.slice(0, WARNINGS_MAX)) {
    call.terminal.err(`grapevine: warning: ${warning}\n`);
  }
  if (warnings.length > WARNINGS_MAX) {
    const more = warnings.length - WARNINGS_MAX;
    call.terminal.err(
      `grapevine: ${more} more warnings; \`grapevine policy get\` shows them all\n`,
    );
  }
  if (unconfirmed.length > 0) {
    const names = unconfirmed.join(", ");
    call.terminal.err(
      `grapevine: warning: not confirmed by ${names}; they will receive the change later\n`,
    );
  }
  return print(call, changes, () => changes.map(changeLine).join(""));
}

function changeLine(change: PolicyChange): string {
  return `${nameOf(change)} ${change.change === "missing" ? "does not exist" : change.change}\n`;
}

function nameOf({ kind, namespace, name }: PolicyChange): string {
  return `${kind} ${namespace === "" ? name : `${namespace}/${name}`}`;
}

function signerFile({ values, terminal }: Call): string | undefined {
  const { env, folder } = terminal;
  const given = values.one("signer") ?? env["GRAPEVINE_SIGNER"];
  if (given !== undefined && given !== "") return resolve(folder, given);
  const config = env["XDG_CONFIG_HOME"] ?? join(env["HOME"] ?? homedir(), ".config");
  const file = join(config, "grapevine", "operator.id");
  return existsSync(file) ? file : undefined;
}

/** The agent sees neither the operator's key nor the content of Secrets. */
async function signAll(
  call: Call,
  file: string,
  objects: readonly PolicyObject[],
  givenNamespace: string | undefined,
  isDeletion: boolean,
): Promise<{ readonly signed: readonly string[]; readonly unchanged: readonly PolicyChange[] }> {
  const { readBundle } = await import("../transport/identity/bundle.ts");
  const { nextVersion, readSigned, signPolicy } = await import(
    "../membership/policies/statement.ts"
  );
  const { signedContent, wantedPolicies } = await import("../agent/policies/changes.ts");
  const { withoutEnded } = await import("../policies/documents/injected-faults.ts");
  const { signer, certificate } = readBundle(file);
  const { namespace, secretReaders } = (await call.agent().get(`${PATH}/signing`)) as {
    readonly namespace: string;
    readonly secretReaders: readonly SecretReader[];
  };
  const signed: string[] = [];
  const unchanged: PolicyChange[] = [];
  for (const wanted of wantedPolicies(objects, givenNamespace ?? namespace)) {
    const { key } = wanted;
    const versions = (await versionsOf(call, key)).flatMap((bytes) => {
      const version = readSigned(bytes);
      return typeof version === "string" ? [] : [version];
    });
    const content = isDeletion ? null : signedContent(wanted, secretReaders);
    const now = Date.now() as WallMillis;
    const draft = nextVersion(withoutEnded(versions, now), key, content, now);
    if (draft === undefined) {
      const { group: _, ...name } = key;
      unchanged.push({ ...name, change: isDeletion ? "missing" : "unchanged", problems: [] });
    } else {
      signed.push(Buffer.from(signPolicy(draft, certificate, signer)).toString("base64"));
    }
  }
  return { signed, unchanged };
}

async function versionsOf(call: Call, key: PolicyKey): Promise<readonly Uint8Array[]> {
  const { group, kind, namespace, name } = key;
  const query = new URLSearchParams({ group, kind, namespace, name });
  const texts = (await call.agent().get(`${PATH}/versions?${query}`)) as readonly string[];
  return texts.map((text) => new Uint8Array(Buffer.from(text, "base64")));
}
