import { expect, it } from "vitest";
import { previewRequest, replay, withGateways } from "../../../agent/policies/preview.ts";
import { at, ORDERS, route, routing, to } from "../../policies/routes/fixture.ts";
import { decisionRecord } from "../telemetry/record.ts";

it("replays a request only if no header is missing that its new route depends on", () => {
  const records = ["/a", "/b"].map((path) => {
    return decisionRecord({ kind: "http", service: ORDERS, port: 80, path, route: null });
  });
  const headers = [{ name: "x-preview", value: "green" }];
  const proposed = routing(
    route([{ matches: [{ ...at("/a"), headers }], ...to("green") }, to("blue")]),
  );
  expect(replay(records, routing(), proposed, "default", () => true)).toMatchObject([
    { url: expect.stringMatching(/\/a$/), after: "unknown: x-preview was not recorded" },
    { url: expect.stringMatching(/\/b$/), before: "shop/orders 100%", after: "shop/blue 100%" },
  ]);
});

it("does not guess at a query or a path that was not recorded", () => {
  const records = [{ path: "/a?…" }, { path: "/…", dataPolicy: "shop/p" }].map((fields) =>
    decisionRecord({ kind: "http", service: ORDERS, port: 80, route: null, ...fields }),
  );
  const queryParams = [{ name: "beta", value: "1" }];
  const proposed = routing(route([{ matches: [{ queryParams }], ...to("green") }, to("blue")]));
  expect(replay(records, routing(), proposed, "default", () => true)).toMatchObject([
    { after: "unknown: the query was not recorded" },
    { after: "unknown: the path was not recorded" },
  ]);
});

it("says which services no agent offers", () => {
  const request = { host: "orders.shop.mesh", path: "/", method: "GET", headers: {}, from: "shop" };
  const isOffered = (service: string) => service === ORDERS;
  const proposed = routing(route([to("ordres")]));
  expect(previewRequest(proposed, request, isOffered).missing).toEqual(["shop/ordres"]);
  expect(previewRequest(routing(), request, isOffered).missing).toEqual([]);
  const record = decisionRecord({ kind: "http", service: ORDERS, port: 80, route: null });
  expect(replay([record], routing(), proposed, "default", isOffered)).toMatchObject([
    { before: "shop/orders 100%", after: "shop/ordres 100%; no agent offers shop/ordres" },
  ]);
});

it("replays requests to a Gateway with its routes", () => {
  const withEdge = (backend: string) => {
    const requests = routing(route([to(backend)])).find(ORDERS, 80, "shop");
    if (requests === undefined) throw new Error("no routes");
    return withGateways(routing(), [{ gateway: "infra/edge", port: 443, requests }]);
  };
  const record = decisionRecord({ service: "infra/edge", port: 443 });
  const replayed = replay([record], withEdge("blue"), withEdge("green"), "default", () => true);
  expect(replayed).toMatchObject([{ before: "shop/blue 100%", after: "shop/green 100%" }]);
});
