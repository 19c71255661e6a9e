/** Routes of the local API for policies. */

import { type KubernetesNames, kubernetesTarget } from "../../core/dns/kubernetes-names.ts";
import { isMeshHost, meshHostOf } from "../../core/names.ts";
import { type PolicyObject, titleOf } from "../../core/policy.ts";
import {
  about,
  anything,
  conforms,
  type Infer,
  labels,
  list,
  object,
  satisfying,
} from "../../core/schema/schema.ts";
import { isRecord } from "../../core/trust/fields.ts";
import type { MeshView } from "../../core/view.ts";
import { INPUT_BYTES_MAX } from "../config/input-limits.ts";
import type { PolicyPage } from "../observe/policy-page.ts";
import type { PolicyVersions } from "../observe/policy-versions.ts";
import type { PolicyAdministration, PolicyChange } from "../policies/administration.ts";
import { crossChecked, plainText } from "../registrations/field-schemas.ts";
import type { PolicyShape } from "./contract.ts";
import { ApiError, invalidBody } from "./problem.ts";
import { type ApiCall, type Route, readBody, route } from "./route.ts";

/** A folder of policies can be applied at once. */
const OBJECTS_MAX = 8_192;
const NAME = ["kind", "namespace", "name"];
const KEY = ["group", ...NAME];

const OBJECTS = object({ objects: list(anything, { max: OBJECTS_MAX }) });
const APPLICATION = crossChecked(
  object({ objects: list(anything), signed: list(anything) }),
  ({ objects, signed }, blame) => {
    const lists = [objects, signed].filter(Array.isArray);
    const count = lists[0]?.length ?? 0;
    if (lists.length !== 1) {
      blame('set either "objects" or "signed"');
    } else if (count > OBJECTS_MAX) {
      blame(`nothing was applied: a mesh holds ${OBJECTS_MAX} policies, not ${count}`);
    }
  },
);
const HEADERS = satisfying<Infer<typeof labels>>(
  labels.json,
  "must be an object with string values",
  (value) => conforms(labels, value),
);
const QUESTION = object(
  {
    host: about("a service such as web.shop.mesh", plainText(300)),
    path: plainText(8_192),
    method: plainText(64),
    headers: HEADERS,
    from: plainText(63),
  },
  ["host"],
);

interface Sources {
  readonly policies: PolicyAdministration;
  readonly versions: PolicyVersions;
  readonly view: () => MeshView;
  /** Set if callers here may write names as in Kubernetes. */
  readonly kubernetesNames: KubernetesNames | undefined;
}

export function policyRoutes(sources: Sources): Route[] {
  const { policies } = sources;
  const change = { query: ["namespace"], bodyBytesMax: INPUT_BYTES_MAX };
  return [
    route("GET /v1/policies", (call) => listPolicies(policies, call), { query: NAME }),
    route("PUT /v1/policies", (call) => apply(policies, call), change),
    route("DELETE /v1/policies", (call) => remove(policies, call), change),
    route("POST /v1/policies/replay", (call) => replay(policies, call), {
      ...change,
      isUnaudited: true,
    }),
    route("POST /v1/explain", (call) => explain(sources, call), { isUnaudited: true }),
    route("GET /v1/policies/versions", (call) => versions(policies, call), { query: KEY }),
    route("GET /v1/policies/history", (call) => history(sources, call), { query: KEY }),
    route("GET /v1/policies/signing", () => policies.signing()),
  ];
}

type Page = Pick<PolicyPage, "rows" | "detail">;

export function policyPageRoutes(page: Page): Route[] {
  return [
    route("GET /v1/mesh/policies", () => page.rows()),
    route("GET /v1/mesh/policy", (call) => detail(page, call), { query: NAME }),
  ];
}

function listPolicies(policies: PolicyAdministration, { query }: ApiCall) {
  const [kind, namespace, name] = NAME.map((key) => query.text(key));
  const shown = policies.list().filter((object) => {
    const metadata = object["metadata"] as Readonly<Record<string, string>>;
    return (
      (kind === undefined || object["kind"] === kind) &&
      (namespace === undefined || metadata["namespace"] === namespace) &&
      (name === undefined || metadata["name"] === name)
    );
  });
  return shown as PolicyShape[];
}

function versions(policies: PolicyAdministration, { query }: ApiCall) {
  const [group = "", kind = "", namespace = "", name = ""] = KEY.map((key) => query.text(key));
  const signed = policies.versions({ group, kind, namespace, name });
  return signed.map((bytes) => Buffer.from(bytes).toString("base64"));
}

async function history(sources: Sources, { query }: ApiCall) {
  const [group = "", kind = "", namespace = "", name = ""] = KEY.map((key) => query.text(key));
  const found = await sources.versions.of({ group, kind, namespace, name });
  if (found.versions.length > 0) return found;
  throw unknownPolicy(titleOf({ kind, namespace, name }));
}

async function detail(page: Page, { query }: ApiCall) {
  const [, kind = "", namespace = "", name = ""] = KEY.map((key) => query.text(key));
  const found = await page.detail({ kind, namespace, name });
  if (found !== undefined) return found;
  throw unknownPolicy(titleOf({ kind, namespace, name }));
}

function unknownPolicy(title: string): ApiError {
  const remedy = "`grapevine policy get` lists the objects and their namespaces";
  return new ApiError("not_found", `${title.slice(0, 400)} does not exist`, { remedy });
}

async function apply(policies: PolicyAdministration, { query, body }: ApiCall) {
  const { objects, signed } = readBody(APPLICATION, body);
  const bytes = signed?.map((text) => new Uint8Array(Buffer.from(String(text), "base64")));
  const changes =
    bytes === undefined
      ? await policies.apply(objects ?? [], query.text("namespace"))
      : await policies.accept(bytes);
  return await spread(policies, changes);
}

async function spread(policies: PolicyAdministration, changes: readonly PolicyChange[]) {
  return { changes, unconfirmed: await policies.whenSpread() };
}

function replay(policies: PolicyAdministration, { query, body }: ApiCall) {
  const { objects = [] } = readBody(OBJECTS, body);
  return policies.replay(objects, query.text("namespace"));
}

function explain(sources: Sources, { body }: ApiCall) {
  const { host, path = "/", method = "GET", headers = {}, from } = readBody(QUESTION, body);
  const request = { host: asMeshHost(host, from, sources), path, method, headers };
  return sources.policies.preview(from === undefined ? request : { ...request, from });
}

function asMeshHost(authority: string, from: string | undefined, sources: Sources): string {
  const { kubernetesNames: names } = sources;
  const [, host = "", port = ""] = /^(.*?)(:\d+)?$/s.exec(authority) ?? [];
  if (names === undefined || isMeshHost(host)) return authority;
  const target = kubernetesTarget(
    host,
    { ...names, namespace: from ?? names.namespace },
    sources.view(),
  );
  return target === undefined ? authority : meshHostOf(target) + port;
}

async function remove(policies: PolicyAdministration, { query, body }: ApiCall) {
  const { objects = [] } = readBody(OBJECTS, body);
  if (!objects.every(isNamed)) {
    throw invalidBody([{ path: "objects", message: "need apiVersion, kind and metadata.name" }]);
  }
  return await spread(policies, await policies.delete(objects, query.text("namespace")));
}

function isNamed(object: unknown): object is PolicyObject {
  if (!isRecord(object) || !isRecord(object["metadata"])) return false;
  const { apiVersion, kind, metadata } = object;
  return [apiVersion, kind, metadata["name"]].every((text) => typeof text === "string");
}
