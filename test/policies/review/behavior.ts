/** What a mesh does with an object in it. Nothing here merely repeats the object's text. */

import { plaintextPortsOf } from "../../../agent/capture/guarded.ts";
import { sealSecret } from "../../../agent/policies/secrets.ts";
import type { PolicyDocument, PolicyObject } from "../../../core/policy.ts";
import { SeededRandom } from "../../../core/random.ts";
import type { RoutedRequest, RouteTable } from "../../../core/router/routing.ts";
import type { Carrier } from "../../../core/stream/carrier.ts";
import type { NodeId, WallMillis } from "../../../core/types.ts";
import type { InstanceView } from "../../../core/view.ts";
import { AccessTable } from "../../../policies/access/access-table.ts";
import { PolicyIndex } from "../../../policies/documents/policy-index.ts";
import { FaultInjection } from "../../../policies/faults/injection.ts";
import { gatewayPorts } from "../../../policies/gateways/gateway-routing.ts";
import type { MeshFacts } from "../../../policies/kind-status.ts";
import { LimitExchange } from "../../../policies/limits/exchange.ts";
import { RateLimits } from "../../../policies/limits/rate-limits.ts";
import { SettingsTable } from "../../../policies/services/settings.ts";
import { statusOf } from "../../../policies/status.ts";
import { VirtualClock } from "../../support/virtual-clock.ts";
import { arrival } from "../limits/limited-service.ts";
import { dataPolicies } from "../privacy/fixture.ts";
import { ORDERS, request, routing } from "../routes/fixture.ts";
import { stored } from "./objects.ts";
import { SURROUNDINGS } from "./samples.ts";

type Documents = readonly PolicyDocument[];

const FACTS: MeshFacts = {
  ports: () => [80],
  hostsOf: () => ({ addresses: ["192.0.2.1"], unusable: [] }),
  excludedFrom: () => [],
};
/** The parts of a status that quote the object. */
const QUOTES = ["message", "name", "parentRef", "ancestorRef"];

const HOST = { authority: "shop.example.org", serverName: "shop.example.org" };
const CALL = request("/shop.Orders/Get?x-user=ann", {
  ...HOST,
  fields: ["x-user", "ann", "cookie", "user=ann", "origin", "https://a.org"],
});
const REQUESTS: readonly RoutedRequest[] = [
  // Splits and mirrors show only over several requests.
  ...Array.from({ length: 4 }, () => CALL),
  { ...CALL, target: "/shop.Orders/Get/more?x-user=ann" },
  { ...CALL, method: "OPTIONS", fields: [...CALL.fields, "access-control-request-method", "PUT"] },
];

/** The object is the last of the documents. */
export function meshWith(object: PolicyObject): Documents {
  const kept = object["kind"] === "Secret" ? sealSecret(object, []) : object;
  const all = stored(...SURROUNDINGS, kept);
  const { kind, name } = all.at(-1) as PolicyDocument;
  return all.filter((each) => each.object === kept || each.kind !== kind || each.name !== name);
}

export function statusIn(documents: Documents, document: PolicyDocument) {
  return statusOf(document, documents, new PolicyIndex(documents), FACTS);
}

const OBSERVERS: Readonly<Record<string, (documents: Documents) => unknown>> = {
  AccessPolicy: verdicts,
  ServicePolicy: settings,
  RateLimit: limits,
  Fault: faults,
  DataPolicy: privacy,
};

export function behaviorOf(object: PolicyObject): string {
  const observe = OBSERVERS[String(object["kind"])] ?? traffic;
  return JSON.stringify(observe(meshWith(object)));
}

function traffic(documents: Documents): unknown {
  const decisions = (table: RouteTable | undefined) => REQUESTS.map((each) => table?.decide(each));
  const routes = routing(...documents);
  return [
    decisions(routes.find(ORDERS, 80, "shop")),
    routes.declarations,
    routes.speaksHttp2(ORDERS, 80),
    routes.externalHosts.all,
    routes.instanceTls.find(
      { service: ORDERS, id: "a", protocol: "http", ports: [80] },
      80,
      80,
      undefined,
    ),
    gatewayPorts(documents, new SeededRandom(1)).map(({ requests, streams, ...port }) => [
      port,
      decisions(requests),
      decisions(streams),
      streams.endFor(HOST.serverName),
    ]),
    JSON.stringify(
      documents.map((document) => statusIn(documents, document)),
      withoutQuotes,
    ),
  ];
}

/** A warning about a field is no effect of it. */
function withoutQuotes(key: string, value: unknown): unknown {
  if (key !== "conditions") return QUOTES.includes(key) ? undefined : value;
  const others = (value as { type: string }[]).filter(({ type }) => type !== "Effective");
  return others.length === 0 ? undefined : others;
}

function verdicts(documents: Documents): unknown {
  const rules = new AccessTable(documents).find(ORDERS)?.enforced;
  const ports = () => ({ servicePorts: [80], podPort: 80 });
  const verdict = rules?.judge("shop/web", { kind: "http", method: "GET", path: "/a" }, ports);
  return [verdict?.isAdmitted ?? "open", plaintextPortsOf(documents, "shop", [ORDERS])];
}

function privacy(documents: Documents): unknown {
  const rules = dataPolicies(documents).rulesOf(ORDERS);
  return (
    rules && [
      rules.templateOf("/a/1"),
      rules.addressOf("192.0.2.1:1"),
      rules.excluding("eu-1"),
      rules.excluding("us-1"),
      rules.egressEdits,
    ]
  );
}

function settings(documents: Documents): unknown {
  const { keyOf, admission, ...rest } = new SettingsTable(documents).find(ORDERS);
  const isSheddable = admission.isSheddable?.((name) => (name === "x-user" ? "ann" : undefined));
  return [rest, admission, isSheddable, keyOf?.(CALL, "192.0.2.1:1")];
}

function limits(documents: Documents): unknown {
  const clock = new VirtualClock();
  const self = "n1" as NodeId;
  const random = new SeededRandom(1);
  const enforced = new RateLimits({
    clock,
    exchange: new LimitExchange({ self, epoch: 1, clock, random, call() {} }),
    sharersOf: () => ({ present: [self], hasLeft: () => false }),
    inFlightAt: () => 1,
  });
  enforced.compile(documents);
  const admitted = ["a", "a", "a", "b", "b", "b"].map((caller) => {
    clock.advance(caller === "a" ? 1 : 400);
    const each = arrival({ "x-user": caller, "x-forwarded-for": caller }, { caller });
    return enforced.check(each, clock.now()) === undefined;
  });
  return [admitted, enforced.pacerOf(ORDERS)?.rate];
}

function faults(documents: Documents): unknown {
  const injection = new FaultInjection({
    random: new SeededRandom(1),
    wall: () => 100 as WallMillis,
    carrierTo: () => ({}) as Carrier,
  });
  injection.compile(documents);
  const matching = injection.matching((name) => (name === "x-user" ? "ada" : undefined));
  const struck = [..."aaaaaaaabb"].map((id) =>
    injection.faultAt({ service: ORDERS, id, tags: {} } as InstanceView, undefined, matching),
  );
  return [struck, injection.active.map(({ until }) => until)];
}
