/**
 * All routes of the mesh, compiled into one table per service port and group of callers. Routes in
 * the namespace of their Service (producer routes) apply to all callers. Routes in another
 * namespace (consumer routes) apply to callers from there, instead of the producer routes. A change
 * only recompiles the affected services, so that traffic splits of the others are not reset.
 */

import { append } from "../core/collections/maps.ts";
import type { PolicyDocument } from "../core/policy.ts";
import type { ExternalHosts } from "../core/router/external-hosts.ts";
import type { InstanceTls, RouteTable, Routing } from "../core/router/routing.ts";
import type { Random } from "../core/seams.ts";
import type { ServiceKey } from "../core/types.ts";
import type { ServiceDeclaration } from "../core/view.ts";
import type { ServiceSpec } from "./documents/core-kinds.ts";
import { BackendTls } from "./egress/backend-tls.ts";
import { DeclaredHosts } from "./egress/declared-hosts.ts";
import { isRoute, isValidRoute, ROUTE_KINDS, Route } from "./routes/route.ts";
import { guardSpellings } from "./routes/spellings.ts";
import { TABLES } from "./routes/table.ts";
import { backendsOf, declarationOf, declareServices, isService } from "./services/declarations.ts";

interface Attachment {
  readonly route: Route;
  /** Undefined for all ports. */
  readonly port: number | undefined;
}

/** The tables of one service for one group of callers. */
class PortTables {
  readonly #byPort = new Map<number, RouteTable>();
  /** Those that apply on some port. */
  readonly routes = new Set<Route>();
  /** The table for ports that no route specifies. */
  readonly #others: RouteTable | undefined;

  constructor(attachments: readonly Attachment[], random: Random) {
    const general = attachments.filter(({ port }) => port === undefined);
    this.#others = this.#tableOf(general, random);
    for (const { port } of attachments) {
      if (port === undefined || this.#byPort.has(port)) continue;
      const fitting = attachments.filter((each) => each.port === undefined || each.port === port);
      this.#byPort.set(port, this.#tableOf(fitting, random) as RouteTable);
    }
  }

  find(port: number): RouteTable | undefined {
    return this.#byPort.get(port) ?? this.#others;
  }

  #tableOf(attachments: readonly Attachment[], random: Random): RouteTable | undefined {
    const kind = winningKind(attachments.map(({ route }) => route));
    if (kind === undefined) return undefined;
    const routes = attachments
      .map(({ route }) => route)
      .filter((each) => each.document.kind === kind);
    for (const route of routes) this.routes.add(route);
    const table = TABLES[kind]([...new Set(routes)], random);
    return guardSpellings(table, [table]);
  }
}

/** If routes of several kinds are attached to one port, only one kind applies. */
function winningKind(routes: readonly Route[]): (typeof ROUTE_KINDS)[number] | undefined {
  return ROUTE_KINDS.find((kind) => routes.some(({ document }) => document.kind === kind));
}

/** The tables of one service for all its callers. */
class CallerTables {
  readonly #producers: PortTables;
  /** Keyed by the namespace of the routes, which is also that of the callers. */
  readonly #consumers = new Map<string, PortTables>();

  constructor(namespace: string, attachments: readonly Attachment[], random: Random) {
    const groups = Map.groupBy(attachments, ({ route }) => route.document.namespace);
    this.#producers = new PortTables(groups.get(namespace) ?? [], random);
    groups.delete(namespace);
    for (const [from, group] of groups) this.#consumers.set(from, new PortTables(group, random));
  }

  get routes(): readonly Route[] {
    return [this.#producers, ...this.#consumers.values()].flatMap(({ routes }) => [...routes]);
  }

  find(port: number, namespace: string): RouteTable | undefined {
    return this.#consumers.get(namespace)?.find(port) ?? this.#producers.find(port);
  }
}

/** The routes of one service. An agent calls few of a large mesh's services, so tables are compiled on demand. */
class ServiceRoutes {
  readonly attachments: readonly Attachment[];
  readonly backends: readonly ServiceKey[];
  readonly #service: ServiceKey;
  readonly #random: Random;
  #tables: CallerTables | undefined;

  constructor(service: ServiceKey, attachments: readonly Attachment[], random: Random) {
    this.attachments = attachments;
    const backends = attachments.flatMap(({ route }) => backendsOf(route));
    this.backends = [...new Set(backends.map(({ service }) => service))];
    this.#service = service;
    this.#random = random;
  }

  get tables(): CallerTables {
    this.#tables ??= this.#compile();
    return this.#tables;
  }

  #compile(): CallerTables {
    const namespace = this.#service.slice(0, this.#service.indexOf("/"));
    return new CallerTables(namespace, this.attachments, this.#random);
  }
}

const NO_PORTS: readonly number[] = [];

function http2Ports({ object }: PolicyDocument): readonly number[] {
  const { ports = [] } = (object["spec"] ?? {}) as ServiceSpec;
  const speaking = ports.filter(({ appProtocol }) => appProtocol === "kubernetes.io/h2c");
  return speaking.length === 0 ? NO_PORTS : speaking.map(({ port }) => port);
}

export class CompiledRouting implements Routing {
  readonly externalHosts: ExternalHosts;
  readonly instanceTls: InstanceTls;
  readonly declarations: readonly ServiceDeclaration[];
  readonly #services = new Map<ServiceKey, ServiceRoutes>();
  /** By backend. */
  readonly #parents = new Map<ServiceKey, ServiceKey[]>();
  /** The HTTP/2 ports declared by Service objects. */
  readonly #declared = new Map<ServiceKey, readonly number[]>();
  /** The routes that this version supports, by document. */
  readonly #routes = new Map<PolicyDocument, Route>();

  constructor(documents: readonly PolicyDocument[], random: Random, former?: CompiledRouting) {
    this.externalHosts = new DeclaredHosts(documents);
    this.instanceTls = new BackendTls(documents);
    const attached = new Map<ServiceKey, Attachment[]>();
    for (const document of documents) {
      if (isService(document)) {
        this.#declared.set(declarationOf(document).key, http2Ports(document));
      }
      const route = isRoute(document) ? this.#understand(document, former) : undefined;
      for (const { service, port } of route?.parents() ?? []) {
        const attachment = { route: route as Route, port };
        const list = attached.get(service);
        // An empty array would grow to 17 items.
        if (list === undefined) attached.set(service, [attachment]);
        else list.push(attachment);
      }
    }
    for (const [service, attachments] of attached) {
      const known = former === undefined ? undefined : former.#services.get(service);
      const isSame =
        known?.attachments.length === attachments.length &&
        attachments.every(({ route }, at) => known.attachments[at]?.route === route);
      const routes = isSame ? known : new ServiceRoutes(service, attachments, random);
      this.#services.set(service, routes);
      for (const backend of routes.backends) {
        if (backend === service) continue;
        append(this.#parents, backend, service);
      }
    }
    this.declarations = declareServices(documents.filter(isService), this.#routes.values());
  }

  /** The routes that apply to calls of the service. */
  routesOf(service: ServiceKey): readonly Route[] {
    return this.#services.get(service)?.tables.routes ?? [];
  }

  /** The other services whose routes may send requests to this one. */
  parentsOf(service: ServiceKey): readonly ServiceKey[] {
    return this.#parents.get(service) ?? [];
  }

  /** The services to which the routes of this one may send its requests. */
  backendsOf(service: ServiceKey): readonly ServiceKey[] {
    return this.#services.get(service)?.backends ?? [];
  }

  find(service: ServiceKey, port: number, namespace: string): RouteTable | undefined {
    return this.#services.get(service)?.tables.find(port, namespace);
  }

  isDeclared(service: ServiceKey): boolean {
    return this.#declared.has(service);
  }

  speaksHttp2(service: ServiceKey, port: number): boolean {
    return this.#declared.get(service)?.includes(port) === true;
  }

  #understand(document: PolicyDocument, former: CompiledRouting | undefined): Route | undefined {
    const known = former === undefined ? undefined : former.#routes.get(document);
    const route = known ?? (isValidRoute(document) ? new Route(document) : undefined);
    if (route !== undefined) this.#routes.set(document, route);
    return route;
  }
}
