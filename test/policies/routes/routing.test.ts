import fc from "fast-check";
import { describe, expect, it } from "vitest";
import { SeededRandom } from "../../../core/random.ts";
import type { RoutedRequest } from "../../../core/router/routing.ts";
import { CompiledRouting } from "../../../policies/compiled-routing.ts";
import type { HttpMatchSpec } from "../../../policies/documents/routes.ts";
import type { Condition } from "../../../policies/routes/conditions.ts";
import { compareHttpMatches, readHttpMatch } from "../../../policies/routes/http-matches.ts";
import { at, backend, decide, forwarded, ORDERS, request, route, routing, to } from "./fixture.ts";

describe("the best match", () => {
  const routes = routing(
    route([
      { ...to("root") },
      { matches: [at("/v2")], ...to("prefix") },
      { matches: [at("/v2/exact", "Exact")], ...to("exact") },
      { matches: [{ ...at("/v2"), method: "POST" }], ...to("method") },
      { matches: [{ headers: [{ name: "X-Tenant", value: "a" }] }], ...to("header") },
      { matches: [{ queryParams: [{ name: "beta", value: "yes" }] }], ...to("query") },
    ]),
  );

  it.each([
    ["/", "root"],
    ["/v2", "prefix"],
    ["/v2/", "prefix"],
    ["/v2/a?x=1", "prefix"],
    ["/v2a", "root"],
    ["/V2", "root"],
    ["/v2/exact", "exact"],
    ["/v2/exact/", "prefix"],
    ["/?beta=yes&beta=no", "query"],
    ["/?beta=no&beta=yes", "root"],
    ["/?b%65ta=yes", "query"],
    ["/v2?beta=yes", "prefix"],
  ])("for %s leads to %s", (target, name) => {
    expect(backend(routes, target)).toBe(`shop/${name}`);
  });

  it("looks at the method, and at headers without regard to the case of their names", () => {
    expect(backend(routes, request("/v2", { method: "POST" }))).toBe("shop/method");
    const fields = ["x-TENANT", "a"];
    expect(backend(routes, request("/", { fields }))).toBe("shop/header");
    expect(backend(routes, request("/", { fields: ["x-tenant", "A"] }))).toBe("shop/root");
  });

  it("may be a regular expression, which has to match the whole value", () => {
    const type = "RegularExpression";
    const tenant = { type, name: "x-tenant", value: "a[0-9]+" };
    const patterns = routing(
      route([
        { matches: [at("/v2")], ...to("prefix") },
        { matches: [at("/v[0-9]+", type)], ...to("pattern") },
        { matches: [{ headers: [tenant] }], ...to("tenant") },
        { matches: [at("/v1", "Exact")], ...to("exact") },
      ]),
    );
    expect(["/v1", "/v2", "/v2/a"].map((path) => backend(patterns, path))).toEqual(
      ["exact", "pattern", "prefix"].map((name) => `shop/${name}`),
    );
    expect(backend(patterns, request("/", { fields: ["x-tenant", "a12"] }))).toBe("shop/tenant");
    expect(decide(patterns, request("/", { fields: ["x-tenant", "ba12"] }))).toMatchObject({
      status: 404,
    });
  });

  it("is explained beside the next-best rule", () => {
    expect(decide(routes, "/v2/exact").note).toEqual({
      rule: "HTTPRoute shop/r, rule 3",
      nextBest: "HTTPRoute shop/r, rule 2",
      why: "an exact path comes first",
      headers: { "x-tenant": null },
    });
    expect(decide(routes, "/").note.nextBest).toBeNull();
  });

  it("is previewed with the headers that decided, and the better rule that did not match", () => {
    const table = routes.find(ORDERS, 80, "default");
    const preview = (path: string) => table?.preview(request(path));
    expect(preview("/")).toMatchObject({
      rule: "HTTPRoute shop/r, rule 1",
      decidedBy: ["x-tenant"],
    });
    expect(preview("/v2/exact")?.decidedBy).toEqual([]);
    const missed = (path: string, fields: readonly string[] = []) =>
      table?.nearMiss?.(request(path, { fields }));
    expect(missed("/", ["X-Tenant", "b"])).toEqual({
      rule: "HTTPRoute shop/r, rule 5",
      why: 'header x-tenant is "b", not "a"',
    });
    expect(missed("/")?.why).toBe('header x-tenant is missing; expects "a"');
    expect(missed("/v2")?.why).toBe("the method is GET, not POST");
    expect(missed("/v2/exact")).toBeUndefined();
  });

  it("is that of the older route, then of the earlier rule, if matches are equal", () => {
    const older = route([to("a"), to("b")], { name: "z" });
    const younger = route([to("c")], { name: "a" });
    const decision = forwarded(routing(younger, older), "/");
    expect(decision.backend.service).toBe("shop/a");
    expect(decision.note.why).toBe("the earlier rule of a route comes first");
  });

  it("does not exist for some requests, which are not passed on to the service", () => {
    expect(decide(routing(route([{ matches: [at("/a")], ...to("a") }])), "/b")).toMatchObject({
      kind: "answer",
      status: 404,
    });
  });
});

/**
 * The reference implementation: tries all matches in order of precedence. Returns the index of the match
 * for a request, or -1.
 */
function naiveMatcher(specs: readonly HttpMatchSpec[]): (asked: RoutedRequest) => number {
  const ranked = specs
    .map((spec, index) => ({ match: readHttpMatch(spec), index }))
    .sort((one, other) => compareHttpMatches(one.match, other.match) || one.index - other.index);
  return (asked) => {
    const [path = "", query = ""] = asked.target.split("?");
    const parameters = new URLSearchParams(query);
    const header = (name: string) => {
      const { fields } = asked;
      const found = fields.filter(
        (_, at) => at % 2 === 1 && fields[at - 1]?.toLowerCase() === name,
      );
      return found.length === 0 ? undefined : found.join(",");
    };
    const holds = ({ value, pattern }: Condition, text: string | null | undefined) =>
      pattern === undefined ? text === value : new RegExp(`^(?:${value})$`).test(text ?? "none");
    const found = ranked.find(({ match }) => {
      const isPath = match.pattern
        ? new RegExp(`^(?:${match.path})$`).test(path)
        : path === match.path || (!match.isExact && path.startsWith(`${match.path}/`));
      return (
        isPath &&
        (match.method ?? asked.method) === asked.method &&
        match.headers.every((condition) => holds(condition, header(condition.name))) &&
        match.query.every((condition) => holds(condition, parameters.get(condition.name)))
      );
    });
    return found?.index ?? -1;
  };
}

/** An empty list or match is refused, so the same conditions are written without them. */
function withoutBlanks(match: object): object {
  const fields = Object.entries(match).filter(([, value]) => value.length !== 0);
  return fields.length === 0 ? at("/") : Object.fromEntries(fields);
}

it("finds the same rule as the published definition", () => {
  const segments = fc.array(fc.constantFrom("a", "b", "ab", "A"), { maxLength: 4 });
  const path = segments.map((parts) => `/${parts.join("/")}`);
  const conditions = (names: readonly string[]) =>
    fc
      .dictionary(fc.constantFrom(...names), fc.constantFrom("1", "2"), { maxKeys: 3 })
      .map((pairs) => Object.entries(pairs).map(([name, value]) => ({ name, value })));
  const headers = conditions(["x-a", "x-b", "x-c"]);
  const queryParams = conditions(["p", "q", "r"]);
  const type = "RegularExpression";
  const loose = (exact: typeof headers) =>
    fc.tuple(exact, fc.boolean()).map(([[first, ...rest], isLoose]) => {
      if (first === undefined || !isLoose) return first === undefined ? [] : [first, ...rest];
      return [{ type, name: first.name, value: "[12]" }, ...rest];
    });
  const pattern = fc.constantFrom("/a.*", "/(a|b)/.+", "/[^/]*", ".*/ab");
  const match = fc
    .record(
      {
        path: fc.oneof(
          {
            weight: 4,
            arbitrary: fc.record({ type: fc.constantFrom("Exact", "PathPrefix"), value: path }),
          },
          { weight: 1, arbitrary: fc.record({ type: fc.constant(type), value: pattern }) },
        ),
        method: fc.constantFrom("GET", "POST"),
        headers: loose(headers),
        queryParams: loose(queryParams),
      },
      { requiredKeys: [] },
    )
    .map(withoutBlanks) as fc.Arbitrary<HttpMatchSpec>;
  const some = <T>(value: fc.Arbitrary<T>, maxLength: number) =>
    fc.array(value, { minLength: 1, maxLength });
  let compared = 0;
  fc.assert(
    fc.property(
      some(match, 16),
      some(path, 12),
      some(queryParams, 6),
      some(headers, 6),
      (specs, paths, queries, sets) => {
        const routes = routing(
          route(specs.map((spec, index) => ({ matches: [spec], ...to(`b${index}`) }))),
        );
        const find = naiveMatcher(specs);
        for (const given of combinations(paths, queries, sets)) {
          const decision = decide(routes, given);
          const index = find(given);
          const got = decision.kind === "forward" ? decision.backend.service : decision.status;
          const expected = index < 0 ? 404 : `shop/b${index}`;
          if (got !== expected) expect(got, JSON.stringify(given)).toBe(expected);
          compared += 1;
        }
      },
    ),
    { numRuns: 800 },
  );
  expect(compared).toBeGreaterThan(100_000);
});

type Pairs = readonly { readonly name: string; readonly value: string }[];

function* combinations(
  paths: readonly string[],
  queries: readonly Pairs[],
  headers: readonly Pairs[],
): Iterable<RoutedRequest> {
  for (const path of paths) {
    for (const query of queries) {
      const search = query.map(({ name, value }) => `${name}=${value}`).join("&");
      const target = search === "" ? path : `${path}?${search}`;
      for (const sent of headers) {
        const fields = sent.flatMap(({ name, value }) => [name.toUpperCase(), value]);
        for (const method of ["GET", "PUT"]) yield request(target, { method, fields });
      }
    }
  }
}

describe("routes of a service", () => {
  it("apply to the port that they name, and to all others without one", () => {
    const routes = routing(route([to("a")], { port: 80 }));
    expect(routes.find(ORDERS, 8080, "default")).toBeUndefined();
    const both = routing(route([to("a")], { port: 80 }), route([to("b")], { name: "all" }));
    expect(backend(both, request("/", { port: 8080 }))).toBe("shop/b");
    expect(backend(both, "/")).toBe("shop/a");
  });

  it("from another namespace replace the others for callers from there, and only for them", () => {
    const producer = route([{ matches: [at("/p")], ...to("producer") }]);
    const consumer = route([{ matches: [at("/c")], ...to("consumer") }], { namespace: "web" });
    const routes = routing(producer, consumer);
    expect(backend(routes, "/c", "web")).toBe("web/consumer");
    expect(decide(routes, "/p", "web")).toMatchObject({ status: 404 });
    expect(backend(routes, "/p", "shop")).toBe("shop/producer");
  });

  it("leave it to the Service object whether a port speaks HTTP/2", () => {
    const ports = [{ port: 80, appProtocol: "kubernetes.io/h2c" }, { port: 81 }];
    const spec = { ports };
    const service = { ...route([]), group: "", kind: "Service", name: "orders", object: { spec } };
    const declared = routing(service);
    expect([80, 81].map((port) => declared.speaksHttp2(ORDERS, port))).toEqual([true, false]);
    expect(declared.isDeclared(ORDERS)).toBe(true);
  });

  it("of several kinds do not mix: GRPCRoute comes first", () => {
    const grpc = route([{ matches: [{ method: { service: "a.B" } }], ...to("grpc") }], {
      kind: "GRPCRoute",
      name: "g",
    });
    const routes = routing(route([to("http")]), grpc);
    expect(backend(routes, "/a.B/Get")).toBe("shop/grpc");
    expect(decide(routes, "/a.C/Get")).toMatchObject({ status: 404 });
  });

  it("find gRPC calls by name, or by a regular expression for names", () => {
    const type = "RegularExpression";
    const calls = routing(
      route(
        [
          { matches: [{ method: { type, method: "Get.*" } }], ...to("reads") },
          { matches: [{ method: { service: "a.B", method: "GetAll" } }], ...to("all") },
        ],
        { kind: "GRPCRoute" },
      ),
    );
    expect(backend(calls, "/a.B/GetOne")).toBe("shop/reads");
    expect(backend(calls, "/a.B/GetAll")).toBe("shop/all");
    expect(decide(calls, "/a.B/Put")).toMatchObject({ status: 404 });
  });

  it("of another service keep their place in a split when these change", () => {
    const split = {
      backendRefs: [
        { name: "a", port: 80, weight: 3 },
        { name: "b", port: 80 },
      ],
    };
    const document = route([split]);
    const first = routing(document);
    const next = new CompiledRouting([document], new SeededRandom(2), first);
    expect(next.find(ORDERS, 80, "x")).toBe(first.find(ORDERS, 80, "x"));
  });
});

it("leaves out a mirror that can go nowhere, and serves the request", () => {
  const requestMirror = { backendRef: { kind: "Bucket", group: "example.org", name: "x" } };
  const filters = [{ type: "RequestMirror", requestMirror }];
  const decision = forwarded(routing(route([{ filters, ...to("a") }])), "/");
  expect([decision.backend.service, decision.mirrors]).toEqual(["shop/a", []]);
});

describe("a split", () => {
  it.each([
    [[95, 5], 10_000],
    [[70, 30], 1_000],
    [[1, 1, 1], 99],
    [[1_000_000, 1], 5_000],
  ])("by %j is exact to one request after %i", (weights, count) => {
    const refs = weights.map((weight, index) => ({ name: `b${index}`, port: 80, weight }));
    const routes = routing(route([{ backendRefs: refs }]));
    const got = weights.map(() => 0);
    for (let left = count; left > 0; left -= 1) {
      const index = Number(backend(routes, "/").slice("shop/b".length));
      (got[index] as number) += 1;
    }
    const total = weights.reduce((sum, weight) => sum + weight, 0);
    for (const [index, weight] of weights.entries()) {
      expect(Math.abs((got[index] as number) - (count * weight) / total)).toBeLessThanOrEqual(1);
    }
  });

  it("fails the share of invalid backends, and everything if no backend has a weight", () => {
    const bad = { group: "example.com", kind: "Bucket", name: "b", port: 80 };
    const half = routing(route([{ backendRefs: [{ name: "a", port: 80 }, bad] }]));
    const kinds = [1, 2, 3, 4].map(() => decide(half, "/").kind);
    expect(kinds.filter((kind) => kind === "answer")).toHaveLength(2);
    expect(decide(routing(route([to("a", { weight: 0 })])), "/")).toMatchObject({ status: 500 });
    expect(decide(routing(route([{}])), "/")).toMatchObject({ status: 500 });
  });
});
