import { expect, it } from "vitest";
import { admissionEntries, readAdmissions } from "../../../agent/kubernetes/admission.ts";
import { admitNamespaces } from "../../../agent/kubernetes/bridge/admitter.ts";
import type { DataObject } from "../../../agent/kubernetes/installation.ts";
import { ApiError } from "../../../transport/kubernetes/api.ts";
import { labelled } from "./sample-objects.ts";

const CILIUM = "/apis/cilium.io/v2/ciliumnetworkpolicies";
const ADMIN = "/apis/policy.networking.k8s.io/v1alpha1/adminnetworkpolicies";
const EVERYWHERE = { [ADMIN]: [{ metadata: { name: "all" } }] };
const NAMESPACES = [
  labelled("blog"),
  labelled("shop"),
  labelled("willing", { "grapevine.dev/plugin-policies": "replaced" }),
];

async function admitted(
  policies: Readonly<Record<string, readonly object[] | Error>>,
  data = {},
  last?: ReadonlySet<string>,
) {
  let map: DataObject = { metadata: { name: "map" }, data };
  const api = {
    find: async () => map,
    patch: async (_: string, body: DataObject) => {
      map = body;
    },
    list: async (path: string) => {
      const items = path === "/api/v1/namespaces" ? NAMESPACES : policies[path];
      if (!Array.isArray(items)) throw items ?? new ApiError(404, "not found");
      return { items };
    },
  };
  const failure = await admitNamespaces(api as never, "system", last).catch((error) => [
    error.message,
  ]);
  return [...(readAdmissions(map) ?? []), ...(failure ?? [])];
}

it("keeps a namespace out that a plugin's policy may apply to, unless it consents", async () => {
  expect(await admitted({})).toEqual(["blog", "shop", "willing"]);
  const wall = { metadata: { name: "wall", namespace: "shop" } };
  expect(await admitted({ [CILIUM]: [wall] })).toEqual(["blog", "willing"]);
  expect(await admitted(EVERYWHERE)).toEqual(["willing"]);
});

it("keeps namespaces out, and says why, if it cannot look", async () => {
  expect(await admitted({ [CILIUM]: new ApiError(403, "denied") })).toEqual(["willing", "denied"]);
});

it("keeps a namespace in for as long as it has its label, even if the record is emptied", async () => {
  const data = admissionEntries([labelled("shop"), labelled("unlabelled")]);
  expect(await admitted(EVERYWHERE, data)).toEqual(["shop", "willing"]);
  expect(await admitted(EVERYWHERE, {}, new Set(["shop"]))).toEqual(["shop", "willing"]);
});
