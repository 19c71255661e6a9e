/** Routes of the local API for policies. */
import { kubernetesTarget } from "../../core/dns/kubernetes-names.ts";
import { isMeshHost, meshHostOf } from "../../core/names.ts";
import type { PolicyObject } from "../../core/policy.ts";
import { isRecord } from "../../core/trust/fields.ts";
import type { PolicyChange } from "../policies/administration.ts";
import { titleOf } from "../policies/submitted.ts";
import type { LocalNode } from "./node.ts";
import { ApiError, invalidBody } from "./problem.ts";
import type { ApiCall, Reply, Route } from "./route.ts";
import { readBodyFields, throwProblems } from "./route.ts";

const PATH = "/v1/policies";
/** A folder of policies can be applied at once. */
const BODY_BYTES_MAX = 16 * 1024 * 1024;
const OBJECTS_MAX = 8_192;
const KEY = ["group", "kind", "namespace", "name"] as const;

export const POLICY_ROUTES: readonly Route[] = [
  { method: "GET", path: PATH, query: ["kind", "namespace", "name"], handle: list },
  {
    method: "POST",
    path: `${PATH}/replay`,
    query: ["namespace"],
    bodyBytesMax: BODY_BYTES_MAX,
    isUnaudited: true,
    handle: replay,
  },
  { method: "POST", path: "/v1/explain", query: [], isUnaudited: true, handle: explain },
  { method: "GET", path: `${PATH}/versions`, query: KEY, handle: versions },
  { method: "GET", path: `${PATH}/history`, query: KEY, handle: history },
  {
    method: "GET",
    path: "/v1/mesh/policies",
    query: [],
    handle: ({ node }) => ({ status: 200, body: node.policyPage.rows() }),
  },
  { method: "GET", path: "/v1/mesh/policy", query: ["kind", "namespace", "name"], handle: detail },
  { method: "GET", path: `${PATH}/signing`, query: [], handle: signing },
  {
    method: "PUT",
    path: PATH,
    query: ["namespace"],
    bodyBytesMax: BODY_BYTES_MAX,
    handle: apply,
  },
  {
    method: "DELETE",
    path: PATH,
    query: ["namespace"],
    bodyBytesMax: BODY_BYTES_MAX,
    handle: remove,
  },
];

function list({ node, query }: ApiCall): Reply {
  const [kind, namespace, name] = ["kind", "namespace", "name"].map((key) => query.text(key));
  const shown = node.policies.list().filter((object) => {
    const metadata = object["metadata"] as Readonly<Record<string, string>>;
    return (
      (kind === undefined || object["kind"] === kind) &&
      (namespace === undefined || metadata["namespace"] === namespace) &&
      (name === undefined || metadata["name"] === name)
    );
  });
  return { status: 200, body: shown };
}

function versions({ node, query }: ApiCall): Reply {
  const [group = "", kind = "", namespace = "", name = ""] = KEY.map((key) => query.text(key));
  const signed = node.policies.versions({ group, kind, namespace, name });
  return { status: 200, body: signed.map((bytes) => Buffer.from(bytes).toString("base64")) };
}

async function history({ node, query }: ApiCall): Promise<Reply> {
  const [group = "", kind = "", namespace = "", name = ""] = KEY.map((key) => query.text(key));
  const found = await node.policyVersions.of({ group, kind, namespace, name });
  if (found.versions.length > 0) return { status: 200, body: found };
  throw unknownPolicy(titleOf({ kind, namespace, name }));
}

async function detail({ node, query }: ApiCall): Promise<Reply> {
  const [, kind = "", namespace = "", name = ""] = KEY.map((key) => query.text(key));
  const found = await node.policyPage.detail({ kind, namespace, name });
  if (found !== undefined) return { status: 200, body: found };
  throw unknownPolicy(titleOf({ kind, namespace, name }));
}

function unknownPolicy(title: string): ApiError {
  const remedy = "`grapevine policy get` lists the objects and their namespaces";
  return new ApiError("not_found", `${title.slice(0, 400)} does not exist`, { remedy });
}

function signing({ node }: ApiCall): Reply {
  return { status: 200, body: node.policies.signing() };
}

async function apply({ node, query, body }: ApiCall): Promise<Reply> {
  const fields = readBodyFields(body, ["objects", "signed"], false);
  const objects = fields.list("objects", 0, Number.MAX_SAFE_INTEGER);
  const signed = fields.list("signed", 0, Number.MAX_SAFE_INTEGER);
  const count = (objects ?? signed)?.length ?? 0;
  if ((objects === undefined) === (signed === undefined)) {
    fields.problem("", 'set either "objects" or "signed"');
  } else if (count > OBJECTS_MAX) {
    fields.problem("", `nothing was applied: a mesh holds ${OBJECTS_MAX} policies, not ${count}`);
  }
  throwProblems(fields);
  const bytes = signed?.map((text) => new Uint8Array(Buffer.from(String(text), "base64")));
  const changes =
    bytes === undefined
      ? await node.policies.apply(objects ?? [], query.text("namespace"))
      : await node.policies.accept(bytes);
  return await spread(node, changes);
}

async function spread(node: LocalNode, changes: readonly PolicyChange[]): Promise<Reply> {
  return { status: 200, body: { changes, unconfirmed: await node.policies.whenSpread() } };
}

function replay({ node, query, body }: ApiCall): Reply {
  const fields = readBodyFields(body, ["objects"], false);
  const objects = fields.list("objects", 0, OBJECTS_MAX) ?? [];
  throwProblems(fields);
  return { status: 200, body: node.policies.replay(objects, query.text("namespace")) };
}

function explain({ node, body }: ApiCall): Reply {
  const fields = readBodyFields(body, ["host", "path", "method", "headers", "from"], false);
  const host = fields.text("host", 300);
  if (!fields.has("host")) fields.problem("host", "is missing: a service such as web.shop.mesh");
  const path = fields.text("path", 8_192) ?? "/";
  const method = fields.text("method", 64) ?? "GET";
  const from = fields.text("from", 63);
  const given = fields.raw("headers") ?? {};
  const isPairs = isRecord(given) && Object.values(given).every((each) => typeof each === "string");
  if (!isPairs) fields.problem("headers", "must be an object with string values");
  throwProblems(fields);
  const headers = given as Readonly<Record<string, string>>;
  const request = { host: asMeshHost(host ?? "", from, node), path, method, headers };
  return {
    status: 200,
    body: node.policies.preview(from === undefined ? request : { ...request, from }),
  };
}

function asMeshHost(authority: string, from: string | undefined, node: ApiCall["node"]): string {
  const { kubernetesNames: names } = node;
  const [, host = "", port = ""] = /^(.*?)(:\d+)?$/s.exec(authority) ?? [];
  if (names === undefined || isMeshHost(host)) return authority;
  const target = kubernetesTarget(
    host,
    { ...names, namespace: from ?? names.namespace },
    node.view(),
  );
  return target === undefined ? authority : meshHostOf(target) + port;
}

async function remove({ node, query, body }: ApiCall): Promise<Reply> {
  const fields = readBodyFields(body, ["objects"], false);
  const objects = fields.list("objects", 0, OBJECTS_MAX) ?? [];
  throwProblems(fields);
  if (!objects.every(isNamed)) {
    throw invalidBody([{ path: "objects", message: "need apiVersion, kind and metadata.name" }]);
  }
  return await spread(node, await node.policies.delete(objects, query.text("namespace")));
}

function isNamed(object: unknown): object is PolicyObject {
  if (!isRecord(object) || !isRecord(object["metadata"])) return false;
  const { apiVersion, kind, metadata } = object;
  return [apiVersion, kind, metadata["name"]].every((text) => typeof text === "string");
}
