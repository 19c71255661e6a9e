import { expect, it } from "vitest";
import type { WallMillis } from "../../../core/types.ts";
import { nextVersion, signPolicy } from "../../../membership/policies/statement.ts";
import { fakeSigner, nodeId } from "../../membership/directory/directory-mesh.ts";
import { administered } from "./administered.ts";

it("refuses a Secret that its signer has not encrypted", async () => {
  const policies = administered();
  const key = { group: "", kind: "Secret", namespace: "shop", name: "cert" };
  const object = { apiVersion: "v1", kind: "Secret", data: { password: "aHVudGVyMg==" } };
  const draft = nextVersion([], key, object, 1 as WallMillis);
  if (draft === undefined) throw new Error("nothing to sign");
  const signed = signPolicy(draft, new Uint8Array(), fakeSigner(nodeId("alice")));
  await expect(policies.accept([signed])).rejects.toThrow("Secret shop/cert is not encrypted");
  expect(policies.list()).toEqual([]);
});

it("lets requests be served while it signs many objects", async () => {
  const policies = administered();
  const objects = Array.from({ length: 800 }, (_, at) => {
    return { apiVersion: "v1", kind: "Namespace", metadata: { name: `team-${at}` } };
  });
  let turns = 0;
  let isOver = false;
  const applied = policies.apply(objects).finally(() => {
    isOver = true;
  });
  while (!isOver) {
    await new Promise((resolve) => setImmediate(resolve));
    turns += 1;
  }
  expect(await applied).toHaveLength(objects.length);
  expect(turns).toBeGreaterThan(5);
});

it("refuses a whole batch that would exceed the limit", async () => {
  const policies = administered();
  const objects = Array.from({ length: 8_193 }, (_, at) => {
    return { apiVersion: "v1", kind: "Namespace", metadata: { name: `team-${at}` } };
  });
  await expect(policies.apply(objects)).rejects.toThrow("8193, and the limit is 8192");
  expect(policies.list()).toEqual([]);
});

it("says which objects a deletion leaves broken", async () => {
  const policies = administered();
  const apiVersion = "gateway.networking.k8s.io/v1";
  const metadata = { name: "edge" };
  const listeners = [{ name: "http", port: 80, protocol: "HTTP" }];
  const gateway = {
    apiVersion,
    kind: "Gateway",
    metadata,
    spec: { gatewayClassName: "a", listeners },
  };
  const unused = { ...gateway, metadata: { name: "unused" } };
  const route = { apiVersion, kind: "HTTPRoute", metadata, spec: { parentRefs: [metadata] } };
  await policies.apply([gateway, unused, route], "shop");
  expect(await policies.delete([unused, gateway], "shop")).toMatchObject([
    { change: "deleted", problems: [] },
    {
      change: "deleted",
      problems: [expect.stringMatching(/^InUse: HTTPRoute shop\/edge .*exist/)],
    },
  ]);
});
