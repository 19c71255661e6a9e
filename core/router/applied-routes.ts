/**
 * The effect of a service's routes on one request: its destination, timeouts, retry rules, and the
 * changes to the heads of the request and the response.
 */

import { SCRATCH, SCRATCH_BYTES, writeText } from "../bytes/arena.ts";
import { GrapevineError } from "../errors.ts";
import type { HeaderEdit } from "../http/header-edits.ts";
import type { RequestHead } from "../http/message.ts";
import { parseResponse } from "../http/parse.ts";
import { headField, rewriteRequest, rewriteResponse } from "../http/rewrite-head.ts";
import { NO_FIELDS } from "../http/syntax.ts";
import type { DecisionRecord, Draft } from "../record.ts";
import type { Clock } from "../seams.ts";
import type { Carrier } from "../stream/carrier.ts";
import { formatExtension } from "../stream/opening-extension.ts";
import type { ServiceKey } from "../types.ts";
import type { InstanceView, MeshView } from "../view.ts";
import { backendCheckOf } from "./backend-check.ts";
import type { ConnectionPin, Login } from "./connection-pins.ts";
import type { ExternalHost } from "./external-hosts.ts";
import { type Destination, type GatewayEntry, NOWHERE, type OutboundRequest } from "./front.ts";
import type {
  AttemptLimits,
  Backend,
  DirectAnswer,
  Forwarding,
  RouteDecision,
  RoutedRequest,
  RouteTable,
  Routing,
} from "./routing.ts";
import type { Services } from "./services.ts";
import { isUsable, pinnedInstance, type Session, sessionEdits } from "./sessions.ts";

export interface AppliedRoutesOptions {
  readonly clock: Clock;
  readonly routing: () => Routing;
  readonly view: () => MeshView;
  readonly services: Services;
  /** The namespace of callers on this host. */
  readonly namespace: string;
}

const NONE: readonly never[] = [];
const HIDDEN = ["x-forwarded-for", "x-forwarded-proto", "x-forwarded-host"].map(
  (name): HeaderEdit => ({ kind: "remove", name, value: "" }),
);
const NO_LIMITS: AttemptLimits = { requestMs: 0, attemptMs: 0, retry: undefined };

export class AppliedRoutes {
  readonly #options: AppliedRoutesOptions;
  /** The destination chosen by a route or, without one, by the caller. */
  #destination = NOWHERE;
  #forwarding: Forwarding | undefined;
  /** Set if the request belongs to a login of its client's connection. */
  #pin: ConnectionPin | undefined;
  /** The instance was chosen for the sake of a session or a login, not by the caller. */
  #isSticky = false;
  /** The routes with which a TCP connection was last compared, and since when none has led to its service. */
  #comparedWith: RouteTable | undefined;
  #strandedAt: number | undefined;

  constructor(options: AppliedRoutesOptions) {
    this.#options = options;
  }

  /** Starts over with a request to which no route has been applied yet. */
  open(destination: Destination): void {
    this.#destination = destination;
    this.#forwarding = this.#pin = undefined;
    this.#isSticky = false;
  }

  get destination(): Destination {
    return this.#destination;
  }

  get limits(): AttemptLimits {
    return this.#forwarding?.limits ?? NO_LIMITS;
  }

  get mirrors(): readonly Backend[] {
    return this.#forwarding?.mirrors ?? NONE;
  }

  /** The service that the caller addressed, if one of its routes has chosen the destination. */
  get parent(): ServiceKey | undefined {
    return this.#destination.kind === "mesh" ? this.#destination.parent : undefined;
  }

  /** The Gateway whose client certificate the request is to be sent with. */
  get gateway(): string | undefined {
    return this.#destination.kind === "mesh" ? this.#destination.gateway : undefined;
  }

  /** Rewrites the head in SCRATCH. Returns the response if the route answers the request itself. */
  apply(request: OutboundRequest, record: Draft<DecisionRecord>): DirectAnswer | undefined {
    const decision = decide(request, this.#options);
    if (decision === undefined) return undefined;
    const backend = decision.kind === "forward" ? decision.backend.service : null;
    record.route = { ...decision.note, backend };
    if (decision.kind === "answer") return decision;
    // A Gateway is not a service, even if one has the same name.
    const isToService = request.entry === undefined && request.destination.kind === "mesh";
    const parent = isToService ? request.destination.service : undefined;
    this.#destination = { kind: "mesh", ...decision.backend, instance: decision.instance, parent };
    const { gateway } = decision;
    if (gateway !== undefined) this.#destination = { ...this.#destination, gateway };
    this.#forwarding = decision;
    this.#isSticky = decision.session !== undefined;
    return undefined;
  }

  /** For an open TCP connection: how long its routes have led elsewhere; undefined if they do not. */
  strandedMs(request: OutboundRequest, entry: GatewayEntry | undefined): number | undefined {
    const { destination: dialled, head, user } = request;
    const chosen = this.#destination;
    if (dialled.kind !== "mesh" || chosen.kind !== "mesh" || dialled.instance !== undefined) {
      return undefined;
    }
    const { clock, routing, namespace } = this.#options;
    const found =
      entry?.table ?? routing().find(dialled.service, dialled.port, user?.namespace ?? namespace);
    const table = found?.kind === "stream" ? found : undefined;
    if (table === undefined || table !== this.#comparedWith) {
      const services = table?.preview(routedRequest(head, dialled.port, entry)).services;
      const isLed = services?.includes(chosen.service) ?? dialled.service === chosen.service;
      this.#comparedWith = table;
      this.#strandedAt = isLed ? undefined : (this.#strandedAt ?? clock.now());
    }
    return this.#strandedAt === undefined ? undefined : clock.now() - this.#strandedAt;
  }

  /** Leads the request to where its client's connection has logged in. `logsIn`: it tries to now. */
  followLogin(pin: ConnectionPin, logsIn: boolean, record: Draft<DecisionRecord>): void {
    const chosen = this.#destination;
    const known = pin.find(this.#login(chosen))?.destination;
    if (known !== undefined || logsIn) this.#pin = pin;
    if (known?.kind !== "mesh" || chosen.kind !== "mesh" || chosen.instance !== undefined) return;
    const view = this.#options.view();
    const instances = view.services.get(known.service)?.instances ?? [];
    if (!instances.some((each) => each.id === known.instance && isUsable(each, view))) return;
    this.#destination = { ...known, parent: chosen.parent, gateway: chosen.gateway };
    this.#isSticky = true;
    if (record.route !== null) record.route = { ...record.route, backend: known.service };
  }

  #login(destination: Destination): Login {
    const rule = this.#forwarding?.note.rule ?? null;
    return { destination, rule, routing: this.#options.routing() };
  }

  /** What the agent at the other end of the carrier must know besides the instance. */
  extensionFor(carrier: Carrier, to: InstanceView | undefined, request: OutboundRequest): string {
    const { parent, gateway } = this;
    const isPlain = parent === undefined && this.#pin === undefined && to?.registered === undefined;
    if ((isPlain && gateway === undefined) || !carrier.acceptsExtension) return "";
    this.#pin?.agents.add(carrier.peer);
    const own = to?.registered?.service ?? to?.service;
    const isCopy = request.isMirror === true;
    const isRewritten = isCopy || this.#forwarding?.target !== undefined;
    // The instance's own services check the request anyway, but only by the path that they receive.
    const isOwn = parent === own || parent === to?.service;
    return formatExtension({
      parent: isOwn && !isRewritten ? "" : (parent ?? ""),
      isAccessOnly: isCopy || isOwn,
      selecting: to === undefined || to.service === own ? "" : to.service,
      pin: this.#pin?.id ?? "",
      path: isRewritten ? request.head.path : "",
      gateway,
    });
  }

  /** The declared external host that the request is sent to; undefined if it is sent to none. */
  get externalHost(): ExternalHost | undefined {
    const destination = this.#destination;
    if (destination.kind !== "mesh") return undefined;
    return this.#options.routing().externalHosts.get(destination.service);
  }

  /**
   * Rewrites the head in SCRATCH for a server outside the mesh, and removes what the mesh has
   * added.
   */
  leaveMesh({ authority }: ExternalHost, { head }: OutboundRequest): void {
    if (head.authority !== authority) rewriteRequest(undefined, authority, HIDDEN);
  }

  /** Derives the request's key from the head in SCRATCH, as configured for the service. */
  readKey({ head, remote }: OutboundRequest): string | undefined {
    const destination = this.#destination;
    if (destination.kind !== "mesh") return undefined;
    const keyOf = this.#options.services.keyReaderOf(destination.service, destination.parent);
    return keyOf?.(routedRequest(head, destination.port), remote);
  }

  /** Whether a response with this status should be retried on another instance. */
  isFailure(status: number): boolean {
    const statuses = this.limits.retry?.statuses;
    if (statuses !== undefined) return statuses.includes(status);
    return status >= 500 && !this.#isSticky;
  }

  /** After a failure a session may move on to another instance. */
  releaseSession(): void {
    const destination = this.#destination;
    if (!this.#isSticky || destination.kind !== "mesh") return;
    this.#destination = { ...destination, instance: undefined };
  }

  /** Rewrites the response head in SCRATCH, and notes where sessions and logins continue. */
  editResponse(from: InstanceView | undefined): void {
    if (this.#pin !== undefined) {
      const place = this.#destination;
      this.#pin.remember(
        this.#login(place.kind === "mesh" ? { ...place, instance: from?.id } : place),
      );
    }
    if (this.#forwarding === undefined) return;
    const { responseEdits, session } = this.#forwarding;
    rewriteResponse(responseEdits);
    if (session === undefined || from === undefined) return;
    rewriteResponse(sessionEdits(session, from.service, from.id, this.#options.clock.wall()));
  }

  /** Adds the route to an error of the router, if a route chose the service. */
  explain(error: GrapevineError): GrapevineError {
    const destination = this.#destination;
    if (this.#forwarding === undefined || destination.kind !== "mesh") return error;
    if (error.short !== "unknown_service") return error;
    const isDeclared = this.#options.routing().isDeclared(destination.service);
    const code = isDeclared ? "no_instance" : "invalid_route";
    return new GrapevineError(code, `a route leads here: ${error.message}`, { cause: error });
  }
}

/**
 * Returns undefined if the requested service has no routes for this caller, or if the caller named
 * an instance. The neutral head of an HTTP request is in SCRATCH, and is rewritten there.
 */
function decide(
  { head, destination, entry, user }: OutboundRequest,
  options: AppliedRoutesOptions,
): RouteDecision | undefined {
  if (destination.kind !== "mesh" || destination.instance !== undefined) return undefined;
  const routing = options.routing();
  const view = options.view();
  const { service, port } = destination;
  const table = entry?.table ?? routing.find(service, port, user?.namespace ?? options.namespace);
  if (table === undefined) return undefined;
  const isTunnel = head.kind === "tcp";
  if (isTunnel && table.kind === "http") return undefined;
  const pinned = pinnedIn(view, options.clock);
  const exists = backendCheckOf(view, routing);
  const decision = table.decide(routedRequest(head, port, entry, pinned, exists));
  if (decision.kind === "forward" && !isTunnel) {
    rewriteRequest(decision.target, decision.authority, decision.requestEdits);
  }
  return decision;
}

function pinnedIn(view: MeshView, clock: Clock): RoutedRequest["pinned"] {
  return (session: Session) => pinnedInstance(session, view, clock.wall());
}

/** The neutral head of an HTTP request is in SCRATCH. */
function routedRequest(
  head: RequestHead,
  port: number,
  entry?: GatewayEntry,
  pinned?: RoutedRequest["pinned"],
  exists?: RoutedRequest["exists"],
): RoutedRequest {
  const isTunnel = head.kind === "tcp";
  return {
    method: head.method,
    target: isTunnel ? "/" : head.path,
    authority: head.authority,
    port,
    scheme: entry?.scheme ?? "http",
    serverName: entry?.serverName,
    fields: NO_FIELDS,
    header: isTunnel ? () => undefined : headField,
    pinned,
    exists,
  };
}

const REASONS: Readonly<Record<number, string>> = {
  200: "OK",
  301: "Moved Permanently",
  302: "Found",
  303: "See Other",
  307: "Temporary Redirect",
  308: "Permanent Redirect",
};

/**
 * Writes the head of a route's own response to where an instance's response head would be. Returns false if
 * it is invalid.
 */
export function writeAnswer({ status, fields }: DirectAnswer): boolean {
  const from = SCRATCH + SCRATCH_BYTES / 2;
  let text = `HTTP/1.1 ${status} ${REASONS[status] ?? ""}\r\n`;
  for (let at = 0; at < fields.length; at += 2) text += `${fields[at]}: ${fields[at + 1]}\r\n`;
  return parseResponse(from, writeText(`${text}content-length: 0\r\n\r\n`, from), SCRATCH) >= 0;
}
