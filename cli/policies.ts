/** What the `policy` commands have in common: signing, and showing what changed. */
import { existsSync } from "node:fs";
import { homedir } from "node:os";
import { join, resolve } from "node:path";
import type { PolicyChange } from "../agent/policies/administration.ts";
import { type PolicyKey, type PolicyObject, titleOf } from "../core/policy.ts";
import type { WallMillis } from "../core/types.ts";
import { type Call, type Flag, pathFlag, valueFlag } from "./command.ts";
import { print, warn } from "./output.ts";

const PATH = "/v1/policies";

export const POLICY_FLAGS: readonly Flag[] = [
  valueFlag(
    "namespace",
    "NAMESPACE",
    "namespace of objects that do not specify one; the agent's by default",
  ),
  pathFlag(
    "signer",
    "FILE",
    "operator's identity to sign the change with; by default, the agent signs it",
    { variable: "GRAPEVINE_SIGNER" },
  ),
];

/** The same mistake often concerns all objects of a file. */
const WARNINGS_MAX = 20;

/** Applies the objects, or deletes them. */
export async function changePolicies(
  call: Call,
  objects: readonly PolicyObject[],
  isDeletion: boolean,
): Promise<number> {
  const signer = signerFile(call);
  const namespace = call.values.one("namespace");
  const query =
    namespace === undefined ? "" : (`?namespace=${encodeURIComponent(namespace)}` as const);
  const method = isDeletion && signer === undefined ? "DELETE" : "PUT";
  const { unchanged, ...body } =
    signer === undefined
      ? { objects, unchanged: [] }
      : await signAll(call, signer, objects, namespace, isDeletion);
  const answer = await call.agent().request(method, `${PATH}${query}`, { body });
  const { unconfirmed } = answer;
  const changes = [...unchanged, ...answer.changes];
  const warnings = changes.flatMap((change) =>
    change.problems.map((problem) => `${titleOf(change)}: ${problem}`),
  );
  warn(call, warnings.slice(0, WARNINGS_MAX));
  if (warnings.length > WARNINGS_MAX) {
    const more = warnings.length - WARNINGS_MAX;
    call.terminal.err(
      `grapevine: ${more} more warnings; \`grapevine policy get\` shows them all\n`,
    );
  }
  if (changes.every(({ change }) => change === "missing")) {
    const what = isDeletion
      ? "nothing was deleted; check the names and --namespace"
      : "nothing was applied";
    warn(call, what);
  }
  if (unconfirmed.length > 0) {
    const names = unconfirmed.join(", ");
    warn(call, `not confirmed by ${names}; they will receive the change later`);
  }
  return print(call, changes, () => changes.map(changeLine).join(""));
}

function changeLine(change: PolicyChange): string {
  return `${titleOf(change)} ${change.change === "missing" ? "does not exist" : change.change}\n`;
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
  const signing = await call.agent().get(`${PATH}/signing`);
  const { namespace, secretReaders, revokedVersions = [] } = signing;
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
    const isOrphan = versions.some(({ hash }) => revokedVersions.includes(hash));
    const draft = nextVersion(withoutEnded(versions, now), key, content, now, isOrphan);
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
  const texts = await call.agent().get(`${PATH}/versions?${query}`);
  return texts.map((text) => new Uint8Array(Buffer.from(text, "base64")));
}
