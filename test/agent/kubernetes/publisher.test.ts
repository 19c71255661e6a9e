import { pino } from "pino";
import { expect, test } from "vitest";
import type { ClusterObject, Fields } from "../../../agent/kubernetes/bridge/cluster-objects.ts";
import { type MeshAccess, Publisher } from "../../../agent/kubernetes/bridge/publisher.ts";
import { select } from "../../../agent/kubernetes/bridge/selection.ts";
import { type GatewayAgent, PolicyAdministration } from "../../../agent/policies/administration.ts";
import { readersOf } from "../../../agent/policies/secrets.ts";
import { SeededRandom } from "../../../core/random.ts";
import type { Millis, WallMillis } from "../../../core/types.ts";
import { PolicyReplica } from "../../../membership/policies/replica.ts";
import { CompiledRouting } from "../../../policies/compiled-routing.ts";
import { API_VERSIONS } from "../../../policies/kinds.ts";
import { KeySigner, KeyVerifier, newSeed } from "../../../transport/identity/signing.ts";
import { EXAMPLE_CERT, EXAMPLE_KEY } from "../../integration/example-certificate.ts";
import { meshView } from "../views.ts";

const LABELS = { "grapevine.dev/mesh": "enabled" };

function objectOf(kind: string, name: string, fields: Fields, version = "1"): ClusterObject {
  const namespace = ["Namespace", "GatewayClass"].includes(kind) ? {} : { namespace: "shop" };
  const metadata = { name, ...namespace, uid: "1", resourceVersion: version, labels: LABELS };
  return { apiVersion: API_VERSIONS[kind] ?? "", kind, metadata, ...fields };
}

const policyOf = (name: string, caller = "shop/web") =>
  objectOf("AccessPolicy", name, { spec: { allow: [{ from: [caller] }] } });

/** A real store, whose signer may sign every object that is not named "forbidden". */
function createMesh() {
  const mayDecide = (_: string, name: string) => name !== "forbidden";
  const check = () => ({ ok: true, mayOffer: () => true, mayDecide });
  const random = new SeededRandom(1);
  const options = { random, verifier: new KeyVerifier(), checkCertificate: check };
  const replica = new PolicyReplica({ ...options, isReadable: () => true });
  const ignore = () => undefined;
  const output = { send: ignore, persist: ignore, changed: ignore, refused: ignore };
  const identity = { name: "a", signer: new KeySigner(newSeed()), certificate: new Uint8Array() };
  const readers: GatewayAgent[] = [];
  const seams = { replica, wall: () => Date.now() as WallMillis, gatewayAgents: () => readers };
  const policies = new PolicyAdministration({
    ...seams,
    check,
    random,
    spread: (statements) => replica.accept(statements, 0 as Millis, output),
    persist: async () => {},
    identity: () => identity,
    isRevoked: () => false,
    view: () => meshView({}),
    routing: () => new CompiledRouting([], random),
    unusableAddresses: () => [],
    records: () => [],
    namespace: "default",
  });
  const access = { ...seams, policies, clock: seams } as unknown as MeshAccess;
  /** Resolves with the reasons for the objects, where "" is in force. Each call is a new bridge. */
  const publish = async (cluster: string, objects: ClusterObject[], absentKind = "") => {
    const all = [objectOf("Namespace", "shop", {}), ...objects];
    const settings = { cluster, readsSecrets: true, gatewayAddresses: [], nowMs: 0 };
    const selected = select(
      Map.groupBy(all, ({ kind }) => kind),
      {
        ...settings,
        addressOf: ignore,
        hasInstances: () => true,
        admissions: new Set([all[0]?.metadata.uid ?? ""]),
      },
    );
    const kinds = new Set(Object.keys(API_VERSIONS).filter((kind) => kind !== absentKind));
    const publisher = new Publisher(access, cluster, pino({ enabled: false }));
    const outcomes = await publisher.publish(selected, kinds);
    return objects.map((object) => {
      const { refusal, notes = [] } = outcomes.find(({ source }) => source === object) ?? {};
      return refusal?.reason ?? notes.join();
    });
  };
  const held = (kind: string) => replica.documents().filter((each) => each.kind === kind);
  return { publish, held, policies, readers, root: () => replica.store.root() };
}

test("an object that the mesh refuses keeps no other out", async () => {
  const { publish, held } = createMesh();
  const policies = ["a", "b", "forbidden", "c"].map((name) => policyOf(name));
  expect(await publish("east", policies)).toEqual(["", "", "Refused", ""]);
  expect(held("AccessPolicy").map(({ name }) => name)).toEqual(["a", "b", "c"]);
});

test("a bridge deletes only its cluster's objects, and none of a kind that it cannot list", async () => {
  const { publish, held, policies } = createMesh();
  await policies.apply([policyOf("operator")]);
  await publish("west", [policyOf("west")]);
  await publish("east", [policyOf("east")]);
  await publish("east", [], "AccessPolicy");
  expect(held("AccessPolicy")).toHaveLength(3);
  expect(await publish("east", [policyOf("operator", "a/b")])).toEqual(["Conflicted"]);
  expect(held("AccessPolicy").map(({ name }) => name)).toEqual(["operator", "west"]);
});

test("the first cluster owns an object until it deletes it", async () => {
  const { publish, root } = createMesh();
  await publish("east", [policyOf("web")]);
  const before = root();
  expect(await publish("west", [policyOf("web")])).toEqual([""]);
  expect(await publish("west", [policyOf("web", "a/b")])).toEqual(["Conflicted"]);
  await publish("east", [policyOf("web")]);
  expect(root()).toBe(before);
  await publish("east", []);
  expect(await publish("west", [policyOf("web", "a/b")])).toEqual([""]);
});

test("a Secret is signed again for a new reader only, and outlasts a broken update", async () => {
  const { publish, held, readers, root } = createMesh();
  const tls = { certificateRefs: [{ name: "tls" }] };
  const listeners = [{ name: "https", port: 443, protocol: "HTTPS", tls }];
  const objectsWith = (key: string, version: string) => {
    const data = { "tls.crt": btoa(EXAMPLE_CERT), "tls.key": btoa(key) };
    return [
      objectOf("GatewayClass", "ours", { spec: { controllerName: "grapevine.dev/gateway" } }),
      objectOf("Gateway", "edge", { spec: { gatewayClassName: "ours", listeners } }),
      objectOf("Secret", "tls", { type: "kubernetes.io/tls", data }, version),
    ];
  };
  await publish("east", objectsWith(EXAMPLE_KEY, "1"));
  const { id } = new KeySigner(newSeed());
  readers.push({ id, gateways: ["*/*"], host: "", isServing: true });
  await publish("east", objectsWith(EXAMPLE_KEY, "1"));
  expect(held("Secret").map(({ object }) => readersOf(object))).toEqual([[id]]);
  const before = root();
  expect(await publish("east", objectsWith(EXAMPLE_KEY, "1"))).toEqual(["", "", ""]);
  const [, ofGateway] = await publish("east", objectsWith("broken", "2"));
  expect(ofGateway).toContain("the version in force stays");
  expect(root()).toBe(before);
});
