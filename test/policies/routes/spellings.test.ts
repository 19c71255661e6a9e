import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { Agent } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { SeededRandom } from "../../../core/random.ts";
import { backendCheckOf } from "../../../core/router/backend-check.ts";
import type { RouteDecision } from "../../../core/router/routing.ts";
import type { Random } from "../../../core/seams.ts";
import type { ServiceKey } from "../../../core/types.ts";
import type { InstanceView } from "../../../core/view.ts";
import { AccessTable } from "../../../policies/access/access-table.ts";
import { gatewayPorts } from "../../../policies/gateways/gateway-routing.ts";
import { instanceView, meshView } from "../../agent/views.ts";
import { findProgram, isMissing } from "../../programs/programs.ts";
import { request as send } from "../../support/fleet.ts";
import { eventually } from "../../support/polling.ts";
import { seeds } from "../../support/seeds.ts";
import { accessPolicy } from "../access/fixture.ts";
import { gateway, route as gatewayRoute, listener, object } from "../gateways/fixture.ts";
import { at, decide, ORDERS, request, route, routing, to } from "./fixture.ts";

const extensionRef = { group: "example.org", kind: "Login", name: "staff" };
const UNSUPPORTED = [{ type: "ExtensionRef", extensionRef }];
const CLOSED = {
  "an unsupported filter": { filters: UNSUPPORTED, ...to("web") },
  "an unsupported filter of its backend": to("web", { filters: UNSUPPORTED }),
  "no backend": {},
  "a backend without weight": to("web", { weight: 0 }),
};

function outcome(decision: RouteDecision | undefined): string | number | undefined {
  return decision?.kind === "forward" ? decision.backend.service : decision?.status;
}

describe.each(Object.entries(CLOSED))("a rule with %s", (_, closed) => {
  const routes = routing(route([{ matches: [at("/admin")], ...closed }, to("web")]));

  it.each([
    ["/admin", 500],
    ["/%61dmin", 500],
    ["/admin%2Fusers", 500],
    ["//admin", 400],
    ["/x/../admin", 400],
    ["/x/%2e%2e/admin", 400],
    ["/admin;x", 400],
    ["//host/admin", 400],
    ["/a%20b//c?next=/../admin", "shop/web"],
    ["/projects/a%2Fb", "shop/web"],
  ])("gives %s the outcome %s", (path, expected) => {
    expect(outcome(decide(routes, path))).toBe(expected);
    const { services } = routes.find(ORDERS, 80, "default")?.preview(request(path)) ?? {};
    if (expected === 400) expect(services).toEqual([]);
  });
});

it("leaves the paths of a host without a closed rule alone", () => {
  const routes = routing(route([{ matches: [at("/admin")], ...to("admin") }, to("web")]));
  for (const path of ["//admin", "/%61dmin", "/x/../admin", "/x//../admin"]) {
    expect(decide(routes, path)).toMatchObject({ backend: { service: "shop/web" } });
  }
});

it("closes a rule for as long as none of its backends exists", () => {
  const backendRefs = [...to("admin").backendRefs, ...to("web", { weight: 0 }).backendRefs];
  const routes = routing(route([{ matches: [at("/admin")], backendRefs }, to("web")]));
  const outcomesWith = (...instances: InstanceView[]) => {
    const exists = backendCheckOf(meshView({ members: [], instances }), routes);
    return ["//admin", "/x/../admin", "/%61dmin", "/admin%2Fx", "/shop"].map((path) =>
      outcome(decide(routes, request(path, { exists }))),
    );
  };
  const offer = (name: string, port: number) =>
    instanceView(name, name, "a", { service: `shop/${name}` as ServiceKey, ports: [port] });
  const closed = [400, 400, 500, 500, "shop/web"];
  expect(outcomesWith(offer("web", 80))).toEqual(closed);
  expect(outcomesWith(offer("web", 80), offer("admin", 81))).toEqual(closed);
  expect(outcomesWith(offer("web", 80), offer("admin", 80))).toEqual(Array(5).fill("shop/web"));
});

it("forwards a path in the spelling by which an open rule has matched it", () => {
  const routes = routing(route([{ matches: [at("/public")], ...to("web") }, {}]));
  expect(decide(routes, "/%70ublic/a%2fb?%61")).toMatchObject({ target: "/public/a%2Fb?%61" });
  expect(decide(routes, "/public/%61")).toMatchObject({ kind: "forward", target: undefined });
  expect(outcome(decide(routes, "/public%2Fa"))).toBe(500);
});

it("closes a gRPC method in every spelling", () => {
  const rules = [{ matches: [{ method: { service: "a.Shop", method: "Wipe" } }] }, to("web")];
  const routes = routing(route(rules, { kind: "GRPCRoute" }));
  const paths = ["/a.Shop/%57ipe", "/a.Shop//Wipe", "/a.Shop/List"];
  expect(paths.map((path) => outcome(decide(routes, path)))).toEqual([500, 400, "shop/web"]);
});

it("closes a path at a Gateway whose other routes match the host, too", () => {
  const rules = [{ matches: [at("/admin")] }];
  const spec = { parentRefs: [{ name: "gw" }], hostnames: ["a.example.org"], rules };
  const documents = [
    gateway(listener("http")),
    gatewayRoute("any"),
    object("HTTPRoute", "a", spec),
  ];
  const [port] = gatewayPorts(documents, new SeededRandom(1));
  const ask = (authority: string, path: string) =>
    outcome(port?.requests.decide(request(path, { authority })));
  expect(ask("a.example.org", "//admin")).toBe(400);
  expect(ask("a.example.org", "/%61dmin")).toBe(500);
  expect(ask("A.example.org.:80", "/admin")).toBe(500);
  for (const host of ["a.example.org..", "a%2eexample.org", ".a.example.org", "a.example.org,b"]) {
    expect(ask(host, "/admin"), host).toBe(400);
  }
  for (const host of ["", "[::1]:80", "10.0.0.1", "my_host."]) {
    expect(ask(host, "/admin"), host).toBe("infra/any");
  }
  expect(ask("a.example.org", "/shop")).toBe("infra/any");
  expect(ask("b.example.org", "//admin")).toBe("infra/any");
});

/** The same closed places as matches of a route, denied paths, locations of nginx, and a test. */
const MATCHES = [
  at("/admin"),
  at("/caf%C3%A9"),
  at("/a%2Cb"),
  at("/api/keys", "Exact"),
  at(String.raw`/api/.*\.php`, "RegularExpression"),
];
const DENIED = [
  "/admin",
  "/admin/*",
  "/café",
  "/café/*",
  "/a,b",
  "/a,b/*",
  "/api/keys",
  "/api/*.php",
];
const LOCATIONS = ["= /admin", "/admin/", "= /café", "/café/", "= /a,b", "/a,b/", "= /api/keys"];
const IS_CLOSED = /^\/(?:admin|café|a,b)(?:\/|$)|^\/api\/keys$|^\/api\/.*\.php$/;
const MEANT = [
  "/admin",
  "/admin/x",
  "/café/x",
  "/a,b",
  "/api/keys",
  "/api/x.php",
  "/api/x",
  "/shop",
];
const SLASHES = [
  "//",
  "/./",
  "/x/../",
  "/%2e/",
  "/x/%2E%2e/",
  "%2F",
  "\\",
  "/;p/",
  "//x/",
  "/x//../",
];
const ENDS = ["/", "/.", ";p", ";.php", "/%FF", "%3F", "?q=/..", "#x", "/x/..", "/%2561", "%20"];

function spelling(random: Random): string {
  const pick = (list: readonly string[]) => list[random.below(list.length)] as string;
  const sometimes = (other: string, usual: string) => (random.below(4) === 0 ? other : usual);
  const parts = [...Buffer.from(pick(MEANT))].map((byte) => {
    const character = String.fromCharCode(byte);
    if (character === "/") return sometimes(pick(SLASHES), "/");
    const escaped = `%${byte.toString(16)}`;
    const isEscaped = random.below(byte > 127 ? 2 : 12) === 0;
    return isEscaped ? sometimes(escaped, escaped.toUpperCase()) : character;
  });
  const target = parts.join("") + sometimes(pick(ENDS), "");
  return target.startsWith("/") ? target : `/${target}`;
}

/** As a server in Node reads a target. */
function isClosedForUrl(target: string): boolean {
  try {
    const { pathname } = new URL(Buffer.from(target, "latin1").toString(), "http://shop.test");
    return IS_CLOSED.test(decodeURIComponent(pathname));
  } catch {
    return false;
  }
}

describe.skipIf(isMissing("nginx"))("what nginx or the URL parser takes for a closed path", () => {
  const folder = mkdtempSync(join(tmpdir(), "grapevine-spellings-"));
  const socketPath = join(folder, "socket");
  const agent = new Agent({ keepAlive: true });
  let stop = async (): Promise<unknown> => undefined;

  beforeAll(async () => {
    const closed = [...LOCATIONS, String.raw`~ ^/api/.*\.php$`].map(
      (location) => `location ${location} { return 403; }`,
    );
    const temporary = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map(
      (name) => `${name}_temp_path ${name};`,
    );
    writeFileSync(
      join(folder, "nginx.conf"),
      `daemon off; master_process off; pid pid; events {}
      http { access_log off; ${temporary.join(" ")}
      server { listen unix:${socketPath}; location / { return 204; } ${closed.join(" ")} } }`,
    );
    const flags = ["-p", folder, "-c", "nginx.conf", "-e", "stderr"];
    const nginx = spawn(findProgram("nginx") as string, flags, { stdio: "inherit" });
    const exited = once(nginx, "exit");
    stop = () => Promise.all([nginx.kill(), exited]);
    await eventually("nginx", 10_000, async () => existsSync(socketPath), Boolean);
  });

  afterAll(async () => {
    agent.destroy();
    await stop();
    rmSync(folder, { recursive: true });
  });

  const isClosed = async (path: string) =>
    isClosedForUrl(path) || (await send({ socketPath, path, agent })).status === 403;

  it.each(seeds(5))("passes neither a route nor an AccessPolicy, seed %i", async (seed) => {
    const open = [{ matches: [at("/api")], ...to("api") }, to("web")];
    const routes = routing(route([{ matches: MATCHES }, ...open]));
    const policy = accessPolicy({ deny: [{ paths: DENIED }], allow: [{ from: ["*"] }] });
    const rules = new AccessTable([policy]).find(ORDERS)?.enforced;
    const random = new SeededRandom(seed);
    const seen = { forwarded: 0, admitted: 0, closed: 0 };
    for (let left = 200; left > 0; left -= 1) {
      const target = spelling(random);
      const decision = decide(routes, target);
      if (decision.kind === "forward") {
        seen.forwarded += 1;
        expect(await isClosed(decision.target ?? target), target).toBe(false);
      }
      const path = target.replace(/[\x80-\xff]/g, (byte) => `%${byte.charCodeAt(0).toString(16)}`);
      const { isAdmitted } = rules?.judge("shop/web", { kind: "http", method: "GET", path }) ?? {};
      if (isAdmitted === true) seen.admitted += 1;
      if (!(await isClosed(target))) continue;
      seen.closed += 1;
      expect(isAdmitted, target).toBe(false);
    }
    // Refusing everything, or generating nothing of interest, would pass the rest.
    expect(Math.min(...Object.values(seen))).toBeGreaterThan(10);
  });
});
