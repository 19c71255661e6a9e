/** Fetches the history of the object that a command names. */
import type { ObjectHistory } from "../agent/observe/policy-versions.ts";
import type { PolicyObject } from "../core/policy.ts";
import { keyOfObject } from "../policies/kinds.ts";
import { type Call, type Flag, usageError, valueFlag } from "./command.ts";
import { warnOfUnheard } from "./output.ts";
import { readKind } from "./policy-kinds.ts";

export const NAMESPACE_FLAG: Flag = valueFlag(
  "namespace",
  "NAMESPACE",
  "namespace of objects that do not specify one; the agent's by default",
);

export interface NamedHistory extends ObjectHistory {
  /** "HTTPRoute shop/orders". */
  readonly title: string;
  /** Enough of the object to delete it. */
  readonly named: PolicyObject;
}

export async function fetchHistory(call: Call): Promise<NamedHistory> {
  const [text = ""] = call.positionals;
  const [kindText = "", name = "", ...rest] = text.split("/");
  if (name === "" || rest.length > 0) {
    throw usageError(`expects KIND/NAME, not "${text}"; give a namespace with --namespace`);
  }
  const { kind, apiVersion } = readKind(kindText);
  const key = keyOfObject({ apiVersion, kind, metadata: { name } }, await namespaceOf(call));
  const query = new URLSearchParams({ ...key });
  const history = await call.agent().get(`/v1/policies/history?${query}`);
  warnOfUnheard(call, history, "earlier versions may be missing");
  const metadata = key.namespace === "" ? { name } : { name, namespace: key.namespace };
  const title = `${kind} ${key.namespace === "" ? name : `${key.namespace}/${name}`}`;
  return { ...history, title, named: { apiVersion, kind, metadata } };
}

export async function namespaceOf(call: Call): Promise<string> {
  const given = call.values.one("namespace");
  if (given !== undefined) return given;
  return (await call.agent().get("/v1/policies/signing")).namespace;
}

/** The version with this revision, or whose hash begins like this. Throws `usage`. */
export function findVersion({ versions, title }: NamedHistory, flag: string, wanted: string) {
  const byRevision = versions.filter(({ revision }) => String(revision) === wanted);
  const byHash = versions.filter(({ hash }) => wanted.length >= 8 && hash.startsWith(wanted));
  const [found, ...others] = byRevision.length > 0 ? byRevision : byHash;
  if (found === undefined) {
    const kept = [...new Set(versions.map(({ revision }) => revision))].join(", ");
    throw usageError(`--${flag}: ${title} has no revision "${wanted}"; it has ${kept}`);
  }
  if (others.length === 0) return found;
  const choices = [found, ...others].map(({ hash, signer }) => `${hash.slice(0, 8)} (${signer})`);
  throw usageError(
    `--${flag}: concurrent edits made several revisions ${wanted}; choose ${choices.join(" or ")}`,
  );
}
