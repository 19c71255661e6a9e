/**
 * Routes requests that enter through Gateways: first the most specific listener for the host, then
 * the most specific hostname of its routes with a match, then the best match.
 */

import { append, getOrCreate } from "../../core/collections/maps.ts";
import { memoize } from "../../core/collections/memoize.ts";
import type { PolicyDocument } from "../../core/policy.ts";
import type {
  DirectAnswer,
  RouteDecision,
  RoutedRequest,
  RoutePreview,
  RouteTable,
} from "../../core/router/routing.ts";
import type { Random } from "../../core/seams.ts";
import { PolicyIndex } from "../documents/policy-index.ts";
import { backendOf, type ResolveBackend } from "../routes/backends.ts";
import { isRoute, Route } from "../routes/route.ts";
import { guardSpellings } from "../routes/spellings.ts";
import { answerNothing, previewNothing, type RuleTable, routeTable } from "../routes/table.ts";
import { attach, parentOf } from "./attachment.ts";
import type { ClientCheck } from "./client-certificates.ts";
import { gatewaySecretOf } from "./client-secret.ts";
import { isGranted } from "./grants.ts";
import { compareHosts, hostFits } from "./hostnames.ts";
import { addressesOf, isListening, type Listener, listenersOf } from "./listeners.ts";
import { type HostTable, PortStreams } from "./port-streams.ts";

/** One port on which a gateway agent listens, for all Gateways with this address. */
export interface GatewayPort {
  /** "" if the Gateway does not specify an address. */
  readonly address: string;
  readonly port: number;
  /** "namespace/name" of the first Gateway on this port. */
  readonly gateway: string;
  /** The protocol that clients start with. */
  readonly wire: "HTTP" | "TLS" | "TCP";
  /** Secrets with certificates by host, the most specific host first. */
  readonly certificates: readonly { readonly host: string; readonly secrets: readonly string[] }[];
  /** From the first listener that requires client certificates. */
  readonly clientCheck: ClientCheck | undefined;
  readonly requests: RouteTable;
  readonly streams: PortStreams;
}

interface OpenListener {
  readonly listener: Listener;
  readonly hosts: readonly HostTable<RuleTable>[];
}

/** Where the requests for a host go. */
interface HostPlace {
  readonly listener: Listener | undefined;
  readonly table: RouteTable;
}

const MISDIRECTED: DirectAnswer = {
  kind: "answer",
  note: { rule: null, nextBest: null, why: null, headers: {} },
  status: 421,
  fields: [],
  message: "the connection was opened for another host",
};

/** Empty labels, escapes and lists: a backend may read such a host as one whose rules it has avoided here. */
const AMBIGUOUS_HOST = /^\.|\.\.|\.$|[%,;]/;
const BAD_HOST: DirectAnswer = {
  ...MISDIRECTED,
  status: 400,
  message: "servers read this host in different ways; send a plain host name",
};
const NO_PLACE: HostPlace = {
  listener: undefined,
  table: {
    kind: "http",
    decide: () => BAD_HOST,
    preview: () => ({ ...previewNothing(), outcome: `answers 400: ${BAD_HOST.message}` }),
  },
};

/** Backends ignore a final dot, so it must not lead past the rules of the host. */
function hostOf(authority: string): string {
  return authority.replace(/\.?(?::[0-9]*)?$/, "").toLowerCase();
}

const WIRES = { HTTP: "HTTP", HTTPS: "TLS", TLS: "TLS", TCP: "TCP" } as const;

function wireOf({ listener }: OpenListener): GatewayPort["wire"] {
  return WIRES[listener.protocol as keyof typeof WIRES];
}

class PortTable implements RouteTable {
  readonly kind = "http";
  readonly #listeners: readonly OpenListener[];
  /** By authority, so that a request does not search all hostnames. */
  readonly #placeOf = memoize((authority) => this.#findPlace(hostOf(authority)));
  readonly #listenerOfServer = memoize((name) => this.#listenerFor(hostOf(name)));

  constructor(listeners: readonly OpenListener[]) {
    this.#listeners = listeners.toSorted((one, other) =>
      compareHosts(one.listener.host, other.listener.host),
    );
  }

  decide(request: RoutedRequest): RouteDecision {
    if (this.#isMisdirected(request)) return MISDIRECTED;
    return this.#placeOf(request.authority).table.decide(request);
  }

  preview(request: RoutedRequest): RoutePreview {
    return this.#placeOf(request.authority).table.preview(request);
  }

  /**
   * Each listener has its own certificates and rules, which a reused connection must not bypass.
   */
  #isMisdirected({ authority, serverName }: RoutedRequest): boolean {
    if (serverName === undefined) return false;
    const meant = this.#placeOf(authority).listener;
    return meant !== undefined && meant.host !== this.#listenerOfServer(serverName)?.host;
  }

  #listenerFor(host: string): Listener | undefined {
    return this.#listeners.find(({ listener }) => hostFits(listener.host, host))?.listener;
  }

  /**
   * The listeners with the most specific match for this host; several Gateways may have the same
   * one.
   */
  #findPlace(host: string): HostPlace {
    if (AMBIGUOUS_HOST.test(host)) return NO_PLACE;
    const best = this.#listenerFor(host);
    const tables = this.#listeners
      .filter(({ listener }) => listener.host === best?.host)
      .flatMap(({ hosts }) => hosts.filter((each) => hostFits(each.host, host)))
      .sort((one, other) => compareHosts(one.host, other.host))
      .map(({ table }) => table);
    return { listener: best, table: guardSpellings(firstMatchOf(tables), tables) };
  }
}

/** `tables`: in order of precedence. */
function firstMatchOf(tables: readonly RuleTable[]): RouteTable {
  return {
    kind: "http",
    decide(request) {
      for (const table of tables) {
        const decision = table.decideMatched(request);
        if (decision !== undefined) return decision;
      }
      return answerNothing(request);
    },
    preview(request) {
      const decidedBy: string[] = [];
      for (const table of tables) {
        const preview = table.preview(request);
        decidedBy.push(...preview.decidedBy);
        if (preview.rule !== null) return { ...preview, decidedBy };
      }
      return previewNothing(decidedBy);
    },
  };
}

export function gatewayPorts(
  documents: Iterable<PolicyDocument>,
  random: Random,
): readonly GatewayPort[] {
  const index = new PolicyIndex(documents);
  const routes = [...documents].filter(isRoute).map((document) => new Route(document));
  const open = new Map<string, OpenListener[]>();
  for (const gateway of index.all("Gateway")) {
    const addresses = addressesOf(gateway);
    const listeners = listenersOf(gateway, index);
    for (const listener of listeners.filter(isListening)) {
      const hosts = hostTables(listener, listeners, routes, index, random);
      for (const address of addresses.length === 0 ? [""] : addresses) {
        const key = `${address} ${listener.spec.port}`;
        append(open, key, { listener, hosts });
      }
    }
  }
  return [...open].map(([key, listeners]) => openPort(key, listeners));
}

/** If Gateways with the same address disagree about a port's protocol, the first one decides. */
function openPort(key: string, all: readonly OpenListener[]): GatewayPort {
  const [address = "", port] = key.split(" ");
  const [first] = all as [OpenListener];
  const wire = wireOf(first);
  const listeners = all.filter((each) => wireOf(each) === wire);
  const { namespace, name } = first.listener.gateway;
  return {
    address,
    port: Number(port),
    gateway: `${namespace}/${name}`,
    wire,
    certificates: listeners
      .map(({ listener: { host, secrets } }) => ({ host, secrets }))
      .sort((one, other) => compareHosts(one.host, other.host)),
    clientCheck: listeners.find(({ listener }) => listener.clientCheck)?.listener.clientCheck,
    requests: new PortTable(listeners.filter(({ listener }) => isHttp(listener))),
    streams: new PortStreams(listeners),
  };
}

function isHttp({ protocol }: Listener): boolean {
  return protocol.startsWith("HTTP");
}

function hostTables(
  listener: Listener,
  listeners: readonly Listener[],
  routes: readonly Route[],
  index: PolicyIndex,
  random: Random,
): readonly HostTable<RuleTable>[] {
  const byHost = new Map<string, Set<Route>>();
  for (const route of routes) {
    const { namespace } = route.document;
    for (const ref of route.spec.parentRefs ?? []) {
      if (parentOf(ref, namespace, index) !== listener.owner) continue;
      const attached = attach(route, ref, listeners, index);
      if ("reason" in attached) continue;
      for (const { hosts } of attached.filter((each) => each.listener === listener)) {
        for (const host of hosts) getOrCreate(byHost, host, () => new Set()).add(route);
      }
    }
  }
  const { gateway } = listener;
  const hasCertificate = gatewaySecretOf(gateway, index) !== undefined;
  return [...byHost]
    .map(([host, attached]) => {
      const table = routeTable([...attached], random, (route) => granted(route, index));
      return { host, table: hasCertificate ? namingGateway(table, gateway) : table };
    })
    .sort((one, other) => compareHosts(one.host, other.host));
}

/** Several Gateways may share a port, so only a decision can say whose client certificate applies. */
function namingGateway(table: RuleTable, { namespace, name }: PolicyDocument): RuleTable {
  const gateway = `${namespace}/${name}`;
  const named = (decision: RouteDecision): RouteDecision =>
    decision.kind === "forward" ? { ...decision, gateway } : decision;
  return {
    kind: table.kind,
    hasClosedRule: (exists) => table.hasClosedRule(exists),
    ruleFor: (request, reading) => table.ruleFor(request, reading),
    decide: (request) => named(table.decide(request)),
    decideMatched: (request) => {
      const decision = table.decideMatched(request);
      return decision && named(decision);
    },
    preview: (request) => table.preview(request),
  };
}

/** External traffic only reaches another namespace if that namespace permits it. */
export function granted({ document }: Route, index: PolicyIndex): ResolveBackend {
  const { group, kind, namespace } = document;
  return (ref) => {
    const referent = { group: "", kind: "Service", namespace, ...ref };
    const isOpen = isGranted(index, { group, kind, namespace }, referent);
    return isOpen ? backendOf(ref, namespace) : undefined;
  };
}
