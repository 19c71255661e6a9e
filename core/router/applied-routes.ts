/**
 * The effect of a service's routes on one request: its destination, timeouts, retry rules, and the
 * changes to the heads of the request and the response.
 */
import { SCRATCH, SCRATCH_BYTES, writeText } from "../bytes/arena.ts";
import { GrapevineError } from "../errors.ts";
import type { HeaderEdit } from "../http/header-edits.ts";
import { judgeResponse } from "../http/judge.ts";
import type { RequestHead } from "../http/message.ts";
import { headField, rewriteRequest, rewriteResponse } from "../http/rewrite-head.ts";
import { NO_FIELDS } from "../http/syntax.ts";
import type { DecisionRecord, Draft } from "../record.ts";
import type { Clock } from "../seams.ts";
import type { InstanceView, MeshView } from "../view.ts";
import type { ExternalHost } from "./external-hosts.ts";
import { type Destination, type FrontRequest, type GatewayEntry, NOWHERE } from "./front.ts";
import type {
  AttemptLimits,
  Backend,
  DirectAnswer,
  Forwarding,
  RouteDecision,
  RoutedRequest,
  Routing,
} from "./routing.ts";
import type { Services } from "./services.ts";
import { pinnedInstance, type Session, sessionEdits } from "./sessions.ts";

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

  constructor(options: AppliedRoutesOptions) {
    this.#options = options;
  }

  /** Starts over with a request to which no route has been applied yet. */
  open(destination: Destination): void {
    this.#destination = destination;
    this.#forwarding = undefined;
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

  /** Rewrites the head in SCRATCH. Returns the response if the route answers the request itself. */
  apply(request: FrontRequest, record: Draft<DecisionRecord>): DirectAnswer | undefined {
    const decision = decide(request, this.#options);
    if (decision === undefined) return undefined;
    const backend = decision.kind === "forward" ? decision.backend.service : null;
    record.route = { ...decision.note, backend };
    if (decision.kind === "answer") return decision;
    this.#destination = { kind: "mesh", ...decision.backend, instance: decision.instance };
    this.#forwarding = decision;
    return undefined;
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
  leaveMesh({ authority }: ExternalHost, { head }: FrontRequest): void {
    if (head.authority !== authority) rewriteRequest(undefined, authority, HIDDEN);
  }

  /** Derives the request's key from the head in SCRATCH, as configured for the service. */
  readKey({ head, remote }: FrontRequest): string | undefined {
    const destination = this.#destination;
    if (destination.kind !== "mesh") return undefined;
    const keyOf = this.#options.services.keyReaderOf(destination.service);
    return keyOf?.(routedRequest(head, destination.port), remote);
  }

  /** Whether a response with this status should be retried on another instance. */
  isFailure(status: number): boolean {
    const statuses = this.limits.retry?.statuses;
    if (statuses !== undefined) return statuses.includes(status);
    return status >= 500 && this.#forwarding?.session === undefined;
  }

  /** After a failure a session may move on to another instance. */
  releaseSession(): void {
    const destination = this.#destination;
    if (this.#forwarding?.session === undefined || destination.kind !== "mesh") return;
    this.#destination = { ...destination, instance: undefined };
  }

  /** Rewrites the response head in SCRATCH. */
  editResponse(from: InstanceView | undefined): void {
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
  { head, destination, entry }: FrontRequest,
  options: AppliedRoutesOptions,
): RouteDecision | undefined {
  if (destination.kind !== "mesh" || destination.instance !== undefined) return undefined;
  const routing = options.routing();
  const view = options.view();
  const { service, port } = destination;
  const table = entry?.table ?? routing.find(service, port, options.namespace);
  if (table === undefined) return undefined;
  // Routes attach to a service, so they have no effect if it does not exist.
  const isThere = view.services.has(service) || routing.isDeclared(service);
  if (entry === undefined && !isThere) return undefined;
  const isTunnel = head.kind === "tcp";
  if (isTunnel && table.kind === "http") return undefined;
  const decision = table.decide(routedRequest(head, port, entry, pinnedIn(view, options.clock)));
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
  return judgeResponse(from, writeText(`${text}content-length: 0\r\n\r\n`, from), SCRATCH) >= 0;
}
