import { expect, it, vi } from "vitest";
import { admissionEntries } from "../../../agent/kubernetes/admission.ts";
import { watchClusterConcerns } from "../../../agent/kubernetes/cluster-concerns.ts";
import { ApiError, type Listing } from "../../../transport/kubernetes/api.ts";
import { labelled } from "./sample-objects.ts";

const named = (name: string, namespace?: string) => ({ metadata: { name, namespace } });
const COLLECTIONS: Readonly<Record<string, readonly object[]>> = {
  "/api/v1/namespaces": [
    ...["shop", "blog", "new"].map((name) => labelled(name)),
    ...["true", "disabled"].map((value) => labelled(value, { "grapevine.dev/mesh": value })),
  ],
  "/api/v1/namespaces/system/configmaps": [
    { data: admissionEntries([labelled("shop"), labelled("blog")]) },
  ],
  "/api/v1/namespaces/system/pods": [],
  "/api/v1/nodes": [],
  "/apis/cilium.io/v2/ciliumnetworkpolicies": [named("wall", "shop"), named("other", "outside")],
  "/apis/crd.projectcalico.org/v1/globalnetworkpolicies": [named("all")],
};

it("names each enrolled namespace that a policy of a network plugin may apply to", async () => {
  const list = async <Item>(path: string): Promise<Listing<Item>> => {
    const items = COLLECTIONS[path] as Item[] | undefined;
    if (items === undefined) throw new ApiError(404, "not found");
    return { items, resourceVersion: "1" };
  };
  const abort = new AbortController();
  const concerns = watchClusterConcerns({ list }, "system", abort.signal);
  await vi.waitUntil(() => concerns().length > 0, 20_000).finally(() => abort.abort());
  expect(concerns().map(({ title }) => title)).toEqual([
    "CiliumNetworkPolicy does not protect the namespace shop",
    "Calico's GlobalNetworkPolicy does not protect the namespace shop",
    "Calico's GlobalNetworkPolicy does not protect the namespace blog",
    "The namespace new is kept out of the mesh",
    "The namespace true is not in the mesh",
  ]);
});
