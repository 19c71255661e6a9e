/**
 * Serves requests from peers, and from this node's own router, at the instances registered here.
 * Requests to destinations outside the mesh take the same path, but are only accepted from this
 * node.
 */

import { readText, writeText } from "../bytes/arena.ts";
import { GrapevineError } from "../errors.ts";
import { section } from "../http/field-lines.ts";
import { head } from "../http/head.ts";
import { meshHostOf } from "../names.ts";
import type { PodCall } from "../router/pod-network.ts";
import type { Timer } from "../seams.ts";
import { FLAG_TUNNEL } from "../stream/frames.ts";
import {
  extensionOf,
  type Opening,
  openingName,
  readLeaving,
  readOpening,
  requestStart,
  wantedBy,
} from "../stream/opening.ts";
import type { OpeningExtension } from "../stream/opening-extension.ts";
import type { Stream } from "../stream/stream.ts";
import type { Millis, NodeId, ServiceKey } from "../types.ts";
import type { LocalInstance } from "../view.ts";
import { ARRIVED_CONNECTION, ARRIVED_REQUEST, readArrivedRequest } from "./arrived-head.ts";
import type { Entrance } from "./gate.ts";
import type { PoolOptions } from "./http1-pool.ts";
import { Http1UpstreamRequest } from "./http1-upstream-request.ts";
import { Http2Pool } from "./http2-pool.ts";
import type { InboundAttempt } from "./inbound-attempt.ts";
import { type Lapse, lapseOf, type OpenConnection } from "./open-connections.ts";
import { StreamingPool } from "./streaming-pool.ts";

export interface DispatcherOptions<Instance extends LocalInstance, Target>
  extends PoolOptions<Target> {
  readonly self: NodeId;
  readonly gate: Entrance<Instance>;
  /**
   * Returns where the instance serves a service port, or why it accepts no requests. `client`: the
   * address of the client, where the instance is a server outside the mesh. `through`: the last
   * other service that led to the instance. `gateway`: the one whose client certificate is to be presented, or "".
   */
  readonly targetOf: (
    instance: Instance,
    port: number,
    kind: "http" | "tcp",
    client: string | undefined,
    through: ServiceKey | undefined,
    gateway: string,
  ) => Target | GrapevineError;
  /** Returns the target to dial for HTTP/2, if that differs. */
  readonly forHttp2?: (target: Target) => Target;
  /** Whether connections to the target use TLS. */
  readonly isSecure?: (target: Target) => boolean;
  /** Returns the target for a server outside the mesh. `remote`: the address of the client. */
  readonly outside: (host: string, port: number, remote: string) => Target;
  /** Whether the instance speaks HTTP/2 there although it is registered as "http". */
  readonly speaksHttp2: (instance: Instance, port: number) => boolean;
  /** For attempts that describe a calling pod. */
  readonly pods?: {
    speaksHttp2(description: string): boolean;
    targetFor(target: Target, call: PodCall): Target;
  };
}

/** Not gRPC-Web, which is made for HTTP/1.1. */
const GRPC = /^content-type: *application\/grpc *[\r+;]/im;
/** Requests to servers outside the mesh are not counted. */
const OUTSIDE_VISIT: InboundAttempt = { answered: () => 0, end() {} };
/** The destination of the attempt that is being accepted. */
interface Place<Instance, Target> {
  /** Undefined outside the mesh. */
  instance: Instance | undefined;
  port: number;
  caller: string;
  /** The caller's identity is not revealed to servers outside the mesh. */
  isOutside: boolean;
  /** The address of the client, where the instance is a server outside the mesh. */
  client: string | undefined;
  target: Target;
  isHttp2: boolean;
}

const SWEEP_MS_LONGEST = 1_000;
const SWEEP_MS_SHORTEST = 10;

export class Dispatcher<Instance extends LocalInstance, Target> {
  readonly #options: DispatcherOptions<Instance, Target>;
  readonly #pools = new Map<string, StreamingPool<Target>>();
  readonly #http2Pools = new Map<string, Http2Pool<Target>>();
  #place: Place<Instance, Target> | undefined;
  #sweeper: Timer | undefined;
  #isClosed = false;

  constructor(options: DispatcherOptions<Instance, Target>) {
    this.#options = options;
    options.gate.connections.judge = (connection) => this.#judge(connection);
  }

  accept(stream: Stream, word: number, at: number, end: number): void {
    const start = requestStart(at, end);
    const isTunnel = (word & FLAG_TUNNEL) !== 0;
    if (start < 0 || (isTunnel && start < end)) {
      stream.reset(new GrapevineError("bad_request", "a malformed opening"));
      return;
    }
    const opening = readOpening(at, start);
    const extension = extensionOf(opening);
    if (opening.name === "" && extension.pin !== "") {
      this.#endPin(stream, extension);
      return;
    }
    const hasDeadline = opening.deadlineLeftMs !== undefined;
    const { peerAddress } = stream.carrier;
    const place = this.#find(stream.carrier.peer, isTunnel, opening, extension);
    const body =
      isTunnel || place instanceof GrapevineError
        ? start
        : readArrivedRequest(word, start, end, place.isOutside ? "" : place.caller, peerAddress);
    const error = place instanceof GrapevineError ? place : body;
    if (place instanceof GrapevineError || body instanceof GrapevineError) {
      stream.reset(error as GrapevineError);
      return;
    }
    const attempt = this.#admit(stream.carrier.peer, isTunnel, place, extension);
    if (attempt instanceof GrapevineError) {
      stream.reset(attempt);
      return;
    }
    stream.pacer = attempt.pacer;
    attempt.follow?.(stream);
    const connection = this.#follow(stream, isTunnel, place, attempt, extension);
    if (!isTunnel && (place.isHttp2 || isGrpc())) {
      if (head.authority === head.authorityEnd) supplyAuthority(place.instance);
      const pool = this.#http2PoolOf(place.target);
      pool.user = place.instance;
      connection.served = pool.start(stream, word, body, end, connection, hasDeadline);
    } else {
      const served = this.#openServed(stream, word, place, connection, extension);
      connection.served = served;
      served.isPatient = hasDeadline;
      const stop = served.encode(word, body, end);
      if (stop instanceof GrapevineError) served.fail(stop);
      else {
        const pool = this.#poolOf(place.target);
        pool.user = place.instance;
        stream.idleTally = pool.idleStreams;
        pool.start(served, stop);
      }
    }
  }

  #openServed(
    stream: Stream,
    word: number,
    place: Place<Instance, Target>,
    attempt: InboundAttempt,
    extension: OpeningExtension,
  ): Http1UpstreamRequest {
    const isTunnel = (word & FLAG_TUNNEL) !== 0;
    const isOutside = place.instance === undefined;
    const served = Http1UpstreamRequest.open(stream, word, this.#options.clock, attempt, isOutside);
    served.owner = ownerOf(stream, extension);
    served.isTlsOnly = isTunnel && !place.isOutside && place.instance?.protocol !== "tcp";
    return served;
  }

  /** The client connection that the pin names has ended, and its logins must end with it. */
  #endPin(stream: Stream, extension: OpeningExtension): void {
    const owner = ownerOf(stream, extension);
    for (const pool of this.#pools.values()) pool.disown(owner);
    stream.reset(new GrapevineError("canceled", "the connections of the client are closed"));
  }

  #follow(
    stream: Stream,
    isTunnel: boolean,
    { instance, port, caller, target, client }: Place<Instance, Target>,
    attempt: InboundAttempt,
    extension: OpeningExtension,
  ): OpenConnection {
    const connection = this.#options.gate.connections.add(stream, attempt, isTunnel);
    connection.instance = instance;
    connection.port = port;
    connection.caller = caller;
    connection.extension = extension;
    connection.target = target;
    connection.client = client;
    connection.asksUpgrade = !isTunnel && head.upgrade !== 0;
    return connection;
  }

  /** Why the connection has lost its target, if it has. */
  #judge(connection: OpenConnection): Lapse | undefined {
    const { gate, dialer } = this.#options;
    const { instance, isLasting, served } = connection;
    const registered = instance && gate.registered(instance);
    const lapse = gate.lapseOf(connection, registered !== undefined);
    if (lapse !== undefined || registered === undefined) return lapse;
    const target = connection.target as Target;
    if (registered !== instance && this.#leadsElsewhere(registered, connection)) {
      const what = `instance ${registered.id} of ${registered.service}`;
      return lapseOf(`${what} is no longer at ${dialer.nameOf(target)}`);
    }
    // An ordinary request ends by itself, and its server is still answering.
    const address = isLasting ? served?.server?.address : undefined;
    if (address === undefined || dialer.follow?.(target)?.(address) !== "moved") return undefined;
    return lapseOf(`${dialer.nameOf(target)} has moved away from ${address}`);
  }

  #leadsElsewhere(registered: Instance, connection: OpenConnection): boolean {
    const { dialer, targetOf } = this.#options;
    const { port, kind, client, extension } = connection;
    if (!registered.ports.includes(port)) return true;
    const through = extension.addressed.at(-1)?.service;
    const target = targetOf(registered, port, kind, client, through, extension.gateway);
    // Maintenance, for example, refuses only what is new.
    if (target instanceof GrapevineError) return false;
    if (dialer.nameOf(target) !== dialer.nameOf(connection.target as Target)) return true;
    connection.instance = registered;
    return false;
  }

  /** Keeps a pool from holding on to an instance that is gone, or to an address that its name has left. */
  #retireOutdated(pool: StreamingPool<Target> | Http2Pool<Target>): void {
    const { gate, dialer } = this.#options;
    if (pool.user !== undefined && gate.registered(pool.user) === undefined) {
      pool.user = undefined;
      pool.retire(() => true);
    }
    const standingOf = dialer.follow?.(pool.target);
    if (standingOf !== undefined) pool.retire((address) => standingOf(address) !== "current");
  }

  /** Connections by target, for diagnostics and tests. */
  snapshot(): { readonly target: string; readonly active: number; readonly idle: number }[] {
    return this.#all().map((pool) => ({ target: pool.name, ...pool.counts }));
  }

  /** Fails requests in flight as "draining" and closes all connections. */
  close(): void {
    this.#isClosed = true;
    for (const pool of this.#all()) pool.close();
    this.#sweeper?.cancel();
  }

  #find(
    peer: NodeId,
    isTunnel: boolean,
    opening: Opening,
    { addressed, gateway, pod }: OpeningExtension,
  ): Place<Instance, Target> | GrapevineError {
    const { self, gate, targetOf, outside, speaksHttp2 } = this.#options;
    const { name, port } = opening;
    if (this.#isClosed) return new GrapevineError("draining", "the agent is stopping");
    const leaving = peer === self ? readLeaving(name) : undefined;
    if (leaving !== undefined && !leaving.place.includes("/")) {
      const target = outside(leaving.place, port, leaving.client);
      const { client } = leaving;
      return {
        instance: undefined,
        port,
        caller: "",
        isOutside: true,
        client,
        target,
        isHttp2: false,
      };
    }
    const client = leaving?.client;
    if (leaving !== undefined) {
      opening.name = openingName(leaving.place, leaving.workload, undefined);
    }
    const kind = isTunnel ? "tcp" : "http";
    const wanted = wantedBy(opening);
    const instance = gate.find(peer, wanted, kind);
    if (instance instanceof GrapevineError) return instance;
    if (gateway !== "" && !gate.servesGateway(peer, gateway)) {
      const message = `the certificate of the calling agent does not permit Gateway ${gateway}`;
      return new GrapevineError("access_denied", message);
    }
    const target = targetOf(instance, port, kind, client, addressed.at(-1)?.service, gateway);
    if (target instanceof GrapevineError) return target;
    const { protocol } = instance;
    const isHttp2 = protocol === "h2c" || protocol === "grpc" || speaksHttp2(instance, port);
    const caller = gate.callerOf(peer, wanted.workload);
    const isOutside = client !== undefined;
    this.#place ??= { instance, port, caller, isOutside, client, target, isHttp2 };
    const place = this.#place;
    place.instance = instance;
    place.port = port;
    place.caller = caller;
    place.isOutside = isOutside;
    place.client = client;
    place.target = target;
    place.isHttp2 = isHttp2;
    if (pod !== "") this.#adaptToPod(place, { instance, isTunnel, caller, description: pod });
    return place;
  }

  #adaptToPod(place: Place<Instance, Target>, call: PodCall): void {
    const { pods } = this.#options;
    if (pods === undefined) return;
    place.target = pods.targetFor(place.target, call);
    place.isHttp2 ||= pods.speaksHttp2(call.description);
  }

  #admit(
    peer: NodeId,
    isTunnel: boolean,
    { instance, port, caller }: Place<Instance, Target>,
    { addressed, pod }: OpeningExtension,
  ): InboundAttempt | GrapevineError {
    if (instance === undefined) return OUTSIDE_VISIT;
    const arrived = isTunnel ? ARRIVED_CONNECTION : ARRIVED_REQUEST;
    return this.#options.gate.admit(peer, instance, port, arrived, caller, addressed, pod);
  }

  #poolOf(target: Target): StreamingPool<Target> {
    const key = this.#options.dialer.keyOf(target);
    return this.#pools.get(key) ?? this.#openPool(key, target);
  }

  #openPool(key: string, target: Target): StreamingPool<Target> {
    const pool = new StreamingPool(target, this.#options);
    this.#pools.set(key, pool);
    this.#watch();
    return pool;
  }

  #http2PoolOf(target: Target): Http2Pool<Target> {
    const key = this.#options.dialer.keyOf(target);
    const known = this.#http2Pools.get(key);
    if (known !== undefined) return known;
    const { forHttp2, isSecure } = this.#options;
    const pool = new Http2Pool(
      forHttp2?.(target) ?? target,
      this.#options,
      isSecure?.(target) === true,
    );
    this.#http2Pools.set(key, pool);
    this.#watch();
    return pool;
  }

  #all() {
    return [...this.#pools.values(), ...this.#http2Pools.values()];
  }

  #watch(): void {
    if (this.#sweeper !== undefined) return;
    const { clock, limits } = this.#options;
    const shortest = Math.min(limits.connectTimeoutMs, limits.responseHeadIdleMs, limits.idleMs);
    const pauseMs = Math.max(SWEEP_MS_SHORTEST, Math.min(SWEEP_MS_LONGEST, shortest / 4));
    this.#sweeper = clock.at((clock.now() + pauseMs) as Millis, () => {
      this.#sweeper = undefined;
      const now = clock.now();
      for (const pools of [this.#pools, this.#http2Pools]) {
        for (const [key, pool] of pools) {
          this.#retireOutdated(pool);
          pool.sweep(now);
          // Not as soon as it is empty: a request may be about to open another connection.
          if (pool.isEmpty) pools.delete(key);
        }
      }
      if (this.#all().length > 0) this.#watch();
      this.#options.gate.connections.sweep(now);
    });
  }
}

/** Includes the peer, so that no agent can use the logins of another one's clients. */
function ownerOf({ carrier }: Stream, { pin }: OpeningExtension): string {
  return pin === "" ? "" : `${carrier.peer} ${pin}`;
}

/** HTTP/1.0 needs no host, but HTTP/2 servers reset a request whose :authority is empty. */
function supplyAuthority(instance: LocalInstance | undefined): void {
  if (instance === undefined) return;
  const host = meshHostOf({ service: instance.service, instance: undefined });
  head.authority = head.end;
  head.authorityEnd = writeText(host, head.end);
}

/** Whether only HTTP/2 can carry the request in SCRATCH. */
function isGrpc(): boolean {
  return head.isGrpc && GRPC.test(readText(section.start, head.end));
}
