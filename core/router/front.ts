/**
 * The interface between listeners and routing: every listener (HTTP proxy, forwarded port, or API
 * in this process) turns what it receives into this form.
 */

import { blankHead, type RequestHead } from "../http/message.ts";
import type { DataRules } from "../privacy.ts";
import type { Draft } from "../record.ts";
import type { ServiceKey } from "../types.ts";
import type { RouteTable } from "./routing.ts";

export type Destination =
  | {
      readonly kind: "mesh";
      readonly service: ServiceKey;
      /** Set if the request names one instance (ID.web.default.mesh). */
      readonly instance: string | undefined;
      /** The requested port; 80 by default. */
      readonly port: number;
      /** The service that the caller addressed, if one of its routes chose this one. */
      readonly parent?: ServiceKey | undefined;
      /** The Gateway whose route chose it, if that has a client certificate. */
      readonly gateway?: string | undefined;
    }
  | { readonly kind: "outside"; readonly host: string; readonly port: number };

export type MeshDestination = Extract<Destination, { kind: "mesh" }>;

export interface GatewayEntry {
  readonly table: RouteTable;
  readonly scheme: "http" | "https";
  /** The host in the client's TLS SNI. */
  readonly serverName?: string | undefined;
}

/** The service that a client says it is, in the URL of its proxy. */
export interface ProxyUser {
  /** Such as "shop/orders". */
  readonly service: string;
  /** It has sent the password of this workload. Otherwise the name is only a hint for people. */
  readonly isAuthenticated: boolean;
  /** Of a captured caller: it takes the place of the agent's namespace. */
  readonly namespace?: string | undefined;
  /** The UID of the pod whose calls are captured. */
  readonly pod?: string | undefined;
}

/** The authenticated workload; undefined if the listener cannot tell. */
export function workloadOf(user: ProxyUser | undefined): string | undefined {
  return user?.isAuthenticated ? user.service : undefined;
}

export interface OutboundRequest {
  readonly head: RequestHead;
  readonly destination: Destination;
  /** From the grapevine-key header, which the listener has removed. */
  readonly key: string | undefined;
  /** The listener, for records: "proxy", "forward:127.0.0.1:9000" or "sdk". */
  readonly listener: string;
  /** The client's address. */
  readonly remote: string;
  /** Milliseconds until the caller stops waiting; HTTP through a proxy has no such limit. */
  readonly deadlineLeftMs?: number | undefined;
  /** Set if the request entered through a Gateway, whose routes then apply. */
  readonly entry?: GatewayEntry | undefined;
  /**
   * The request is a copy made by a route. It is sent to its destination without being routed
   * again.
   */
  readonly isMirror?: boolean;
  /** Of a mirror's copy: those that apply to its original. */
  readonly dataRules?: DataRules | undefined;
  /** The user of the proxy, if the client sent one. */
  readonly user?: ProxyUser | undefined;
  /** The client's connection, if further requests may follow on it. Only its identity counts. */
  readonly connection?: object | undefined;
  /** The client speaks HTTP/2. */
  readonly isHttp2?: boolean | undefined;
}

export const NOWHERE: Destination = { kind: "outside", host: "", port: 0 };

/** A request whose fields are overwritten for each use. */
export type FrontRow = Draft<Omit<OutboundRequest, "head">> & { readonly head: Draft<RequestHead> };

export function blankFront(): FrontRow {
  return {
    head: blankHead(),
    destination: NOWHERE,
    key: undefined,
    listener: "",
    remote: "",
    deadlineLeftMs: undefined,
    entry: undefined,
    isMirror: false,
    dataRules: undefined,
    user: undefined,
    connection: undefined,
    isHttp2: false,
  };
}

export function copyFront(from: OutboundRequest, to: FrontRow): void {
  const { head } = from;
  to.head.kind = head.kind;
  to.head.method = head.method;
  to.head.path = head.path;
  to.head.authority = head.authority;
  to.head.headers = head.headers;
  to.head.body = head.body;
  to.head.upgrade = head.upgrade;
  to.head.expectContinue = head.expectContinue;
  to.destination = from.destination;
  to.key = from.key;
  to.listener = from.listener;
  to.remote = from.remote;
  to.deadlineLeftMs = from.deadlineLeftMs;
  to.entry = from.entry;
  to.isHttp2 = from.isHttp2;
  to.isMirror = from.isMirror === true;
  to.dataRules = from.dataRules;
  to.user = from.user;
  to.connection = from.connection;
}
