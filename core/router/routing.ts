/**
 * The interface between the router and routes, which policies/routes/ compiles from the documents
 * that operators apply. Everything is immutable except the counters for traffic splits.
 */

import type { GrapevineError } from "../errors.ts";
import type { HeaderEdit } from "../http/header-edits.ts";
import type { RawHeaders } from "../http/message.ts";
import type { ServiceKey } from "../types.ts";
import type { LocalInstance } from "../view.ts";
import type { ExternalHosts, ExternalTls } from "./external-hosts.ts";
import type { PinnedInstance, Session } from "./sessions.ts";

/** A snapshot of all routes in the mesh. */
export interface Routing {
  /**
   * Returns the routes for requests from this namespace to a service's port. Undefined if there are
   * none: the request then goes to the service itself.
   */
  find(service: ServiceKey, port: number, namespace: string): RouteTable | undefined;
  /** Whether a Service object declares the service, which may have no instances. */
  isDeclared(service: ServiceKey): boolean;
  /**
   * Whether a Service object declares HTTP/2 for this port. It overrides how instances are
   * registered.
   */
  speaksHttp2(service: ServiceKey, port: number): boolean;
  readonly externalHosts: ExternalHosts;
  /** Absent if no instance speaks TLS. */
  readonly instanceTls?: InstanceTls;
}

export interface InstanceTls {
  /**
   * The TLS for a service port of an instance; undefined for plain text, and an error if its policy
   * is invalid. `listening`: the port of the process. `through`: the last service that led to it.
   * `gateway`: the one whose client certificate is to be presented.
   */
  find(
    instance: LocalInstance,
    port: number,
    listening: number | undefined,
    through: ServiceKey | undefined,
    gateway?: string,
  ): ExternalTls | GrapevineError | undefined;
}

export interface RoutedRequest {
  readonly method: string;
  /** Path and query. */
  readonly target: string;
  /** Host and port, as sent by the client. */
  readonly authority: string;
  /** The requested port. */
  readonly port: number;
  /** The protocol that the client used. */
  readonly scheme: "http" | "https";
  /** The host in the client's TLS SNI. */
  readonly serverName?: string | undefined;
  /** Alternating names and values. */
  readonly fields: RawHeaders;
  /** Returns one header by its lower-case name; cheaper than reading them all. */
  readonly header?: (name: string) => string | undefined;
  /** Returns the instance of the client's session; undefined if it has no valid one. */
  readonly pinned?: ((session: Session) => PinnedInstance | undefined) | undefined;
  /** Without it, all backends are taken to exist. */
  readonly exists?: BackendCheck | undefined;
}

/** Whether the mesh has the backend. One function always gives the same answers, so they may be kept. */
export type BackendCheck = (backend: Backend) => boolean;

export interface RouteTable {
  readonly kind: "http" | "stream";
  decide(request: RoutedRequest): RouteDecision;
  /** Like `decide`, but does not advance the traffic splits. */
  preview(request: RoutedRequest): RoutePreview;
  /** A rule for this path that would take precedence if the rest of the request matched it. */
  nearMiss?(request: RoutedRequest): NearMiss | undefined;
}

export interface NearMiss {
  readonly rule: string;
  readonly why: string;
}

export interface RoutePreview extends RouteNote {
  /** A readable description: "shop/orders 95%, shop/orders-v2 5%", or the response. */
  readonly outcome: string;
  /** Where the request may go. */
  readonly services: readonly ServiceKey[];
  /** Lower-case names of the headers on which the choice of the rule depended. */
  readonly decidedBy: readonly string[];
  /** Set if it depended on the query. */
  readonly readsQuery?: true;
}

export type RouteDecision = DirectAnswer | Forwarding;

/** Why a rule was chosen, for `explain`. */
export interface RouteNote {
  /** Such as "HTTPRoute shop/orders, rule canary"; null if no rule matched. */
  readonly rule: string | null;
  /** The next-best rule, and why it did not apply. */
  readonly nextBest: string | null;
  readonly why: string | null;
  /** The request's values for the headers named by any rule, except those that are secret. */
  readonly headers: Readonly<Record<string, string | null>>;
}

/** The route answers the request itself. */
export interface DirectAnswer {
  readonly kind: "answer";
  readonly note: RouteNote;
  readonly status: number;
  readonly fields: RawHeaders;
  /** The reason, in words; "" for a regular response such as a redirect. */
  readonly message: string;
}

export interface Backend {
  readonly service: ServiceKey;
  readonly port: number;
}

export interface Forwarding {
  readonly kind: "forward";
  readonly note: RouteNote;
  readonly backend: Backend;
  /** The backend's instance to which the client's session is pinned, if any. */
  readonly instance: string | undefined;
  /** Set if the path is rewritten. */
  readonly target: string | undefined;
  /** Set if the host is rewritten. */
  readonly authority: string | undefined;
  readonly requestEdits: readonly HeaderEdit[];
  readonly responseEdits: readonly HeaderEdit[];
  /** Each of these gets a copy of the request; their responses are ignored. */
  readonly mirrors: readonly Backend[];
  readonly limits: AttemptLimits;
  readonly session: Session | undefined;
  /** The Gateway of the route, if that has a client certificate. */
  readonly gateway?: string;
}

/** 0 and undefined mean the mesh's default. */
export interface AttemptLimits {
  /** From the start of the request to the end of the response, including all attempts. May be infinite. */
  readonly requestMs: number;
  readonly attemptMs: number;
  readonly retry: RetryRule | undefined;
}

export interface RetryRule {
  readonly statuses: readonly number[];
  /** The maximum number of retries. */
  readonly retriesMax: number;
  /** The minimum delay before a retry. */
  readonly backoffMs: number;
}
