import { readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { PolicyHistory } from "../../../agent/policies/history.ts";
import type { WallMillis } from "../../../core/types.ts";
import { PolicyStore } from "../../../membership/policies/policy-store.ts";
import {
  acceptPolicy,
  nextVersion,
  type PolicyDraft,
  type PolicyStatement,
  readPolicy,
  signPolicy,
} from "../../../membership/policies/statement.ts";
import { fakeSigner, nodeId } from "../../membership/directory/directory-mesh.ts";
import { temporaryFolder } from "../audit/folder.ts";

const NOW = 1_800_000_000_000 as WallMillis;
const signer = fakeSigner(nodeId("a"));
const keyOf = (name: string, kind = "ConfigMap") => ({ group: "", kind, namespace: "shop", name });

function open(bytesMax?: number) {
  const { path, folder } = temporaryFolder();
  const store = new PolicyStore();
  const history = new PolicyHistory(store, folder, bytesMax);
  const apply = (key: ReturnType<typeof keyOf>, value: number | null) => {
    const draft = nextVersion(store.versions(key), key, value === null ? null : { value }, NOW);
    const signed = signPolicy(draft as PolicyDraft, new Uint8Array(), signer);
    const statement = readPolicy(acceptPolicy(signed, NOW, new Uint8Array(), signer));
    store.put(statement as PolicyStatement);
    history.onStored(statement as PolicyStatement);
  };
  const revisions = (name: string, of = history) =>
    of.versions(keyOf(name)).map(({ revision }) => revision);
  return { path, folder, store, history, apply, revisions };
}

it("keeps the last 20 versions, also for the next start", async () => {
  const { path, folder, store, apply, revisions } = open();
  for (let value = 1; value <= 30; value += 1) apply(keyOf("a"), value);
  const last = Array.from({ length: 20 }, (_, at) => 30 - at);
  expect(revisions("a")).toEqual(last);
  await folder.flush();
  expect(readdirSync(path)).toHaveLength(19);
  expect(revisions("a", new PolicyHistory(store, folder))).toEqual(last);
});

it("makes room by dropping what was replaced longest ago", () => {
  const { history, apply, revisions } = open(3 * 4_096);
  apply(keyOf("old"), 1);
  for (let value = 1; value <= 4; value += 1) apply(keyOf("busy"), value);
  apply(keyOf("old"), 2);
  expect([revisions("old"), revisions("busy")]).toEqual([
    [2, 1],
    [4, 3, 2],
  ]);
  expect(history.missing(keyOf("busy"))).toHaveLength(1);
});

it("keeps nothing of a Secret, or of an object whose deletion has expired", async () => {
  const { path, folder, store, history, apply } = open();
  for (const value of [1, 2]) apply(keyOf("key", "Secret"), value);
  for (const value of [1, null]) apply(keyOf("gone"), value);
  store.expire((NOW + 91 * 86_400_000) as WallMillis);
  history.sweep();
  await folder.flush();
  expect(readdirSync(path)).toEqual([]);
});

it("counts a damaged file as missing", async () => {
  const { path, folder, history, apply, revisions } = open();
  for (const value of [1, 2]) apply(keyOf("a"), value);
  await folder.flush();
  writeFileSync(join(path, readdirSync(path)[0] as string), "damaged");
  expect(revisions("a")).toEqual([2]);
  expect(history.missing(keyOf("a"))).toHaveLength(1);
});
