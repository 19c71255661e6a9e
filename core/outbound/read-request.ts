/** Turns the request whose head was parsed last into what the router takes. */
import { readText } from "../bytes/arena.ts";
import { GrapevineError } from "../errors.ts";
import { head } from "../http/head.ts";
import type { ParsedRequest } from "../http/parsed-request.ts";
import { headField } from "../http/rewrite-head.ts";
import { grpcTimeoutMs } from "../http2/grpc.ts";
import type { Draft } from "../record.ts";
import {
  blankFront,
  type Destination,
  type OutboundRequest,
  type ProxyUser,
} from "../router/front.ts";
import type { Conn } from "../sockets.ts";
import type { ClientContext } from "./client-context.ts";
import { destinationOf, entryOf, type ListenerMode } from "./destination.ts";
import { addForwarded } from "./forwarded.ts";
import { validatePage } from "./web-page.ts";

const NAMES_PROXY =
  "the request names this proxy as its host; request NAME.mesh through it, as with curl -x";

/** The user of this listener; undefined if neither it nor the client names one. */
export function readUser(context: ClientContext): ProxyUser | undefined {
  if (head.credentials === 0 || context.user !== undefined) return context.user;
  return context.userOf(readText(head.credentials, head.credentialsEnd));
}

/** The credentials of the request in SCRATCH, if they prove a workload; otherwise "". */
export function readProof(context: ClientContext): string {
  if (head.credentials === 0 || context.user !== undefined) return "";
  const authorization = readText(head.credentials, head.credentialsEnd);
  return context.userOf(authorization)?.isAuthenticated === true ? authorization : "";
}

/** Where the request goes, or why it is refused. */
export function readDestination(
  parsed: ParsedRequest,
  mode: ListenerMode,
  context: ClientContext,
  user: ProxyUser | undefined,
): Destination | GrapevineError {
  const refusesPages = mode.kind === "service" && mode.refusesPages === true;
  const problem = refusesPages ? validatePage(parsed, mode.service, context) : undefined;
  const destination = problem ?? destinationOf(parsed, mode);
  if ("code" in destination) return new GrapevineError(destination.code, destination.message);
  if (destination.kind === "outside" && context.aliasOf !== undefined) {
    const target = context.aliasOf(destination.host, user?.service.split("/")[0]);
    if (target !== undefined) {
      return {
        kind: "mesh",
        service: target.service,
        instance: target.instance,
        port: destination.port,
      };
    }
  }
  // A tunnel to the proxy itself is detected when its connection arrives.
  const isPlain = destination.kind === "outside" && parsed.request.method !== "CONNECT";
  if (isPlain && context.isOwnAddress(destination.host, destination.port)) {
    return new GrapevineError("loop_detected", NAMES_PROXY);
  }
  return destination;
}

const front: Draft<OutboundRequest> = blankFront();

/** Adds this hop to the head in SCRATCH. The result is valid until the next call. */
export function readOutboundRequest(
  { request, key }: ParsedRequest,
  destination: Destination,
  conn: Conn,
  mode: ListenerMode,
  context: ClientContext,
  user: ProxyUser | undefined,
  isHttp2 = false,
): OutboundRequest {
  const deadlineLeftMs = head.isGrpc ? grpcTimeoutMs(headField("grpc-timeout")) : undefined;
  const entry = entryOf(mode, conn.serverName);
  if (destination.kind === "mesh") {
    const { address } = conn;
    const isTrusted = head.isForwarded && context.isTrustedProxy?.(address) === true;
    addForwarded(address, request.authority, entry?.scheme ?? "http", isTrusted);
  }
  front.head = request;
  front.destination = destination;
  front.key = key;
  front.listener = context.name;
  front.remote = conn.remote;
  front.deadlineLeftMs = deadlineLeftMs;
  front.entry = entry;
  front.user = user;
  front.connection = conn;
  front.isHttp2 = isHttp2;
  return front;
}
