/**
 * The sockets of one simulated agent: the production ends for HTTP/1, HTTP/2 and TCP on one side,
 * simulated callers and instances on the other. It does for the ends what the daemon's listeners
 * (transport/http/listener.ts) and its dialer do.
 */

import { Dispatcher } from "../../core/inbound/dispatcher.ts";
import type { Entrance } from "../../core/inbound/gate.ts";
import { POOL_DEFAULTS } from "../../core/inbound/http1-pool.ts";
import { serviceKey } from "../../core/names.ts";
import {
  type ClientContext,
  CONNECTION_LIMITS,
  type ListenedConnection,
} from "../../core/outbound/client-context.ts";
import type { ListenerMode } from "../../core/outbound/destination.ts";
import { Http1Downstream } from "../../core/outbound/http1-downstream.ts";
import { TcpDownstream } from "../../core/outbound/tcp-downstream.ts";
import type { Random } from "../../core/seams.ts";
import type { ConnHandler } from "../../core/sockets.ts";
import type { AcceptStream } from "../../core/stream/carrier.ts";
import type { LocalInstance } from "../../core/view.ts";
import { Lane } from "../engine/lane.ts";
import { LocalClock } from "../engine/local-clock.ts";
import type { SimAgent } from "../node/agent.ts";
import type { Application } from "../node/application.ts";
import type { WirePlan } from "../plans/plan.ts";
import { Applications, loopOf } from "./applications.ts";
import { Callers } from "./callers.ts";
import { SimConn } from "./conn.ts";
import type { Served, Servers, SocketMode } from "./served.ts";
import { accept } from "./servers.ts";
import type { Kernel, Loop, SimSocket } from "./socket.ts";

const SWEEP_MS = 250;
/** An agent that still has a connection this long after its other side has closed has lost track of it. */
const ABANDONED_MS = 5_000;

export class Wire implements Servers {
  readonly apps: Applications;
  readonly application: Application;
  readonly callers: Callers;
  readonly inFlight = new Set<Served>();
  mode: SocketMode = "well";
  readonly #agent: SimAgent;
  readonly #kernel: Kernel;
  readonly #loop: Loop;
  /** Of the applications. */
  readonly #lane: Lane;
  readonly #clients = new Map<ListenedConnection, SimConn>();
  /** The agent's open connections, and when their other side was last seen open. */
  readonly #conns = new Map<SimConn, number>();
  #serving: Dispatcher<LocalInstance, LocalInstance> | undefined;
  #phase: "open" | "retiring" | "draining" = "open";

  constructor(
    agent: SimAgent,
    plan: WirePlan,
    random: Random,
    onExecute: Application["onExecute"],
  ) {
    const { fleet, host, lane } = agent;
    this.#agent = agent;
    this.#kernel = { random, bufferBytes: plan.bufferBytes };
    this.#loop = loopOf(fleet.world, lane, random);
    this.#lane = new Lane(-lane.id, host.index);
    this.apps = new Applications(fleet, this.#lane, random);
    const clock = new LocalClock(fleet.world, this.#lane, host.machine, 0);
    this.application = { mode: "well", clock, onExecute };
    this.callers = new Callers(this.apps, (remote, service) => this.#connect(remote, service));
    this.#loop.after(SWEEP_MS, () => this.#sweep());
  }

  serve(gate: Entrance<LocalInstance>): AcceptStream {
    const { id: self, clock, fleet } = this.#agent;
    const nameOf = ({ service, id }: LocalInstance) => `${service}/${id}`;
    const dial = (instance: LocalInstance, handler: ConnHandler) =>
      this.#open(handler).connect((socket) => accept(this, socket, instance));
    const serving = new Dispatcher<LocalInstance, LocalInstance>({
      self,
      clock,
      gate,
      dialer: { dial, nameOf, keyOf: nameOf },
      limits: POOL_DEFAULTS,
      flushSoon: (callback) => fleet.world.atTurnEnd(callback),
      targetOf: (instance) => instance,
      speaksHttp2: () => false,
      outside: (host) => {
        throw new Error(`a request to ${host} has left the mesh`);
      },
    });
    this.#serving = serving;
    return (stream, word, at, end) => serving.accept(stream, word, at, end);
  }

  /** Each response is the last on its connection. */
  retire(): void {
    this.#phase = "retiring";
  }

  /** Stops listening, and closes connections once they are idle. */
  drain(): void {
    this.#phase = "draining";
    for (const client of [...this.#clients.keys()]) client.drain();
  }

  /** The applications end with their agent. */
  stop(): void {
    this.#lane.end();
  }

  /** What is in use, and must not be at rest. */
  inUse(): Record<string, number> {
    const pools = this.#serving?.snapshot() ?? [];
    const latestMs = this.apps.nowMs - ABANDONED_MS;
    const closed = [...this.#clients.values()].filter(({ isClosed }) => isClosed);
    const abandoned = [...this.#conns.values()].filter((seenMs) => seenMs < latestMs);
    return {
      "connections to instances": pools.reduce((sum, { active }) => sum + active, 0),
      "requests at instances": this.inFlight.size,
      "abandoned connections": closed.length + abandoned.length,
    };
  }

  #open(handler: ConnHandler): SimConn {
    const conn = new SimConn(this.#kernel, this.#loop, this.apps.loop, handler);
    this.#conns.set(conn, this.apps.nowMs);
    return conn;
  }

  #connect(remote: string, name: string | undefined): SimSocket | undefined {
    if (this.#phase === "draining") return undefined;
    const { requests } = this.#agent.node;
    const mode = { kind: "service", service: serviceKey("default", name ?? ""), port: 80 } as const;
    const client =
      name === undefined
        ? new Http1Downstream(requests, this.#context({ kind: "proxy" }))
        : new TcpDownstream(requests, this.#context(mode), mode);
    const conn = this.#open(client);
    conn.remote = remote;
    // The kernel accepts the connection even while the agent does not run.
    conn.pause();
    this.#loop.after(0, () => {
      conn.resume();
      this.#clients.set(client, conn);
      client.attach(conn);
    });
    return conn.peer;
  }

  #context(mode: ListenerMode): ClientContext {
    const { node, fleet } = this.#agent;
    const phase = () => this.#phase;
    return {
      mode,
      name: "sim",
      limits: CONNECTION_LIMITS,
      get isDraining() {
        return phase() === "draining";
      },
      get isRetiring() {
        return phase() !== "open";
      },
      protocolOf: (service) => node.view().services.get(service)?.protocol,
      userOf: (service) => ({ service, isAuthenticated: true }),
      isOwnAddress: () => false,
      onClientFault: (_remote, code) => fleet.mark(`client fault ${code}`),
      onClosed: (client) => this.#clients.delete(client),
      flushSoon: (callback) => fleet.world.atTurnEnd(callback),
    };
  }

  #sweep(): void {
    const now = this.#agent.clock.now();
    for (const client of [...this.#clients.keys()]) client.onSweep(now);
    for (const conn of this.#conns.keys()) {
      if (conn.isClosed) this.#conns.delete(conn);
      else if (!conn.peer.isClosed) this.#conns.set(conn, this.apps.nowMs);
    }
    this.#loop.after(SWEEP_MS, () => this.#sweep());
  }
}
