import fc from "fast-check";
import { describe, expect, it } from "vitest";
import { SeededRandom } from "../../../core/random.ts";
import type { Millis, ServiceKey } from "../../../core/types.ts";
import { portsOf, registeredPort } from "../../../core/view.ts";
import { ViewBuilder } from "../../../membership/view.ts";
import { CompiledRouting } from "../../../policies/compiled-routing.ts";
import { isRoute, Route } from "../../../policies/routes/route.ts";
import { declareServices, isService } from "../../../policies/services/declarations.ts";
import { content, instance, nodeId } from "../../membership/directory/directory-mesh.ts";
import { route, routing, to } from "../routes/fixture.ts";

const SELF = nodeId("self");
const NOW = 0 as Millis;
const ROW = { id: SELF, state: "alive", self: true, leaving: false, bind: "", since: NOW } as const;

function service(name: string, spec: object) {
  const object = { apiVersion: "v1", kind: "Service", metadata: { name }, spec };
  return { ...route([]), group: "", kind: "Service", name, object };
}

const registered = (name: string, id: string, more: object = {}) => ({
  ...instance(name, id),
  namespace: "shop",
  ports: [80],
  address: `unix:/${id}`,
  ...more,
});

/** One member, whose registrations and policies change. */
function mesh() {
  let document: never;
  const views = new ViewBuilder({
    self: SELF,
    directory: { get: () => document, failing: () => new Set() },
  });
  return (instances: ReturnType<typeof registered>[], ...documents: ReturnType<typeof route>[]) => {
    document = { ...content("n", instances), owner: SELF, epoch: 1 } as never;
    views.setDeclared(
      declareServices(
        documents.filter(isService),
        documents.filter(isRoute).map((each) => new Route(each)),
      ),
    );
    const view = views.update([{ ...ROW, epoch: 1, incarnation: 0 }], [SELF], NOW);
    return (name: string) => view.services.get(`shop/${name}` as ServiceKey);
  };
}

const REVIEWS = [
  registered("reviews", "a", { version: "v1", tags: { tier: "web" } }),
  registered("reviews", "b", { version: "v2", tags: { tier: "web" } }),
  registered("ratings", "a", { version: "v1", tags: { tier: "web" }, address: "unix:/other" }),
  registered("reviews", "c", { namespace: "other", version: "v1", tags: { tier: "web" } }),
];

describe("a Service's selector", () => {
  it.each([
    [{ app: "reviews" }, ["a", "b"]],
    [{ app: "reviews", version: "v2" }, ["b"]],
    [{ app: "reviews", tier: "db" }, []],
    [{ tier: "web" }, ["a", "b", "reviews-a"]],
    [{}, []],
  ])("%j selects %j", (selector, ids) => {
    const find = mesh()(REVIEWS, service("some", { selector }));
    expect(find("some")?.instances.map(({ id }) => id)).toEqual(ids);
    expect(find("some")?.isUnregistered).toBe(ids.length === 0);
  });

  it("adds to the instances of its own name, and counts a process once", () => {
    const own = [registered("some", "own"), registered("some", "twice", { address: "unix:/a" })];
    const find = mesh()([...REVIEWS, ...own], service("some", { selector: { app: "reviews" } }));
    expect(find("some")?.instances.map(({ id }) => id)).toEqual(["b", "own", "twice"]);
  });

  it("follows registrations and policies, and keeps what has not changed", () => {
    const update = mesh();
    const some = () => service("some", { selector: { app: "reviews" } });
    const [first] = update(REVIEWS, some())("some")?.instances ?? [];
    const fewer = update(REVIEWS.slice(0, 1), some())("some")?.instances;
    expect([fewer?.length, fewer?.[0] === first]).toEqual([1, true]);
    expect(update(REVIEWS)("some")).toBeUndefined();
  });

  it.each([
    ["where the process listens", 9080, 81],
    ["a service port", 80, 80],
    ["a name", "http", 8000],
  ])("leads its port to a targetPort that is %s", (_what, targetPort, wanted) => {
    const address = "127.0.0.1:1,127.0.0.1:9080,127.0.0.1:2";
    const spec = { selector: { app: "reviews" }, ports: [{ port: 8000, targetPort }] };
    const instances = [registered("reviews", "a", { ports: [80, 81, 8000], address })];
    const [selected] = mesh()(instances, service("some", spec))("some")?.instances ?? [];
    expect([selected?.ports, registeredPort(selected, 8000)]).toEqual([[8000], wanted]);
  });
});

describe("a service without instances", () => {
  it.each([
    [route([to("v2", { port: 8080 })]), "http", [80, 8080]],
    [route([to("v2")], { kind: "GRPCRoute", port: 50051 }), "grpc", [50051]],
    [route([to("v2", { port: 5432 })], { kind: "TCPRoute" }), "tcp", [5432]],
    [service("orders", { ports: [{ port: 9080 }] }), "http", [9080]],
  ])("exists through a policy (%#)", (document, protocol, ports) => {
    const orders = mesh()([], document)("orders");
    expect([orders?.protocol, orders && [...portsOf(orders)]]).toEqual([protocol, ports]);
  });
});

it("declares after any changes what a fresh start would, and keeps what has not changed", () => {
  const all = [
    service("orders", { ports: [{ port: 81 }] }),
    service("other", { selector: { app: "orders" } }),
    route([to("a")], { name: "any" }),
    route([to("b")], { name: "grpc", kind: "GRPCRoute", port: 82 }),
    route([to("c")], { name: "bytes", kind: "TCPRoute", port: 83 }),
  ];
  const random = new SeededRandom(1);
  fc.assert(
    fc.property(fc.array(fc.shuffledSubarray(all)), (steps) => {
      let compiled = routing();
      for (const documents of steps) {
        compiled = new CompiledRouting(documents, random, compiled);
        const { declarations } = compiled;
        expect(declarations).toEqual(routing(...structuredClone(documents)).declarations);
        const again = new CompiledRouting(documents, random, compiled).declarations;
        expect(again.filter((each) => !declarations.includes(each))).toEqual([]);
      }
    }),
    { seed: 1 },
  );
});
