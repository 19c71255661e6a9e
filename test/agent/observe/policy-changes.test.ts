import { expect, it } from "vitest";
import { RecentChanges } from "../../../agent/observe/policy-changes.ts";
import { accessPolicy } from "../../policies/access/fixture.ts";

function undoOf(labels: object, isDeletion = false) {
  const { object, ...rest } = accessPolicy({});
  const first = {
    ...rest,
    revision: 1,
    signedAt: rest.createdAt,
    signer: "a",
    certificate: new Uint8Array(),
    object: { ...object, metadata: { name: "orders", namespace: "shop", labels } },
  };
  const changes = new RecentChanges();
  const deletion = { former: first, current: { ...first, revision: 2, object: null } };
  changes.add((isDeletion ? deletion : { current: first }) as never, 1);
  return changes.list(1)[0]?.undo;
}

it("offers kubectl to undo what a cluster has signed", () => {
  const owned = { "grapevine.dev/cluster": "east" };
  expect([undoOf({}), undoOf(owned), undoOf(owned, true)]).toEqual([
    "grapevine policy delete accesspolicy/orders --namespace shop",
    "in the cluster east, kubectl --namespace shop delete accesspolicy/orders",
    "in the cluster east, restore the former state with kubectl",
  ]);
});
