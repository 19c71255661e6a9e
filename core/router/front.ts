/**
 * The interface between listeners and routing: every listener (HTTP proxy, forwarded port, or API
 * in this process) turns what it receives into this form.
 */

import type { RequestHead } from "../http/message.ts";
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
    }
  | { readonly kind: "outside"; readonly host: string; readonly port: number };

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
}

/** The authenticated workload; undefined if the listener cannot tell. */
export function workloadOf(user: ProxyUser | undefined): string | undefined {
  return user?.isAuthenticated ? user.service : undefined;
}

export interface FrontRequest {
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
  /** The user of the proxy, if the client sent one. */
  readonly user?: ProxyUser | undefined;
}
