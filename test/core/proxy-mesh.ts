/** Two nodes with a link between them, clients at the first and instances at both, all in memory. */

import { Dispatcher } from "../../core/inbound/dispatcher.ts";
import { Gate } from "../../core/inbound/gate.ts";
import { POOL_DEFAULTS } from "../../core/inbound/http1-pool.ts";
import { InboundPolicies, type InboundPolicy } from "../../core/inbound/inbound-policy.ts";
import type { LinkConfig } from "../../core/link/config.ts";
import {
  type ClientContext,
  CONNECTION_LIMITS,
  type ListenedConnection,
} from "../../core/outbound/client-context.ts";
import type { ListenerMode } from "../../core/outbound/destination.ts";
import { Http1Downstream } from "../../core/outbound/http1-downstream.ts";
import { TcpDownstream } from "../../core/outbound/tcp-downstream.ts";
import { SeededRandom } from "../../core/random.ts";
import type { DecisionRecord } from "../../core/record.ts";
import type { RoutingPolicies } from "../../core/router/policy.ts";
import { Requests } from "../../core/router/requests.ts";
import type { Routing } from "../../core/router/routing.ts";
import { Services } from "../../core/router/services.ts";
import type { Dialer } from "../../core/sockets.ts";
import type { AcceptStream } from "../../core/stream/carrier.ts";
import { Loopback } from "../../core/stream/loopback.ts";
import type { NodeId, ServiceKey, ServiceProtocol } from "../../core/types.ts";
import type { LocalInstance, MeshView } from "../../core/view.ts";
import { createRoutingPolicies } from "../../policies/routing.ts";
import { SimConn } from "../../sim/wire/conn.ts";
import type { Kernel, SimSocket } from "../../sim/wire/socket.ts";
import { World } from "./link/world.ts";
import { NO_ROUTES } from "./router/fakes.ts";

const FRONT = "a" as NodeId;
const BACK = "b" as NodeId;
const PORTS = [80, 5432];
const SWEEP_MS = 250;

export class Mesh {
  readonly world = new World();
  readonly random: SeededRandom;
  readonly records: DecisionRecord[] = [];
  readonly requests: Requests;
  readonly servings: Dispatcher<LocalInstance, string>[] = [];
  /** Connections of clients that have not closed. */
  readonly clients = new Set<ListenedConnection>();
  readonly #gates: Gate<LocalInstance>[] = [];
  readonly #kernel: Kernel;
  readonly #inboundPolicies: InboundPolicies;
  readonly #protocols: Readonly<Record<string, ServiceProtocol>>;
  readonly #context: Omit<ClientContext, "mode">;

  /**
   * `answer` is called for each connection to an instance. `policies` judge arriving requests, and
   * `routing` chooses instances; it defaults to the real policies.
   */
  constructor(
    seed: number,
    protocols: Readonly<Record<string, ServiceProtocol>>,
    answer: (socket: SimSocket, target: string) => void,
    policies: readonly InboundPolicy[] = [],
    routing?: RoutingPolicies,
    routes: Routing = NO_ROUTES,
    backLink: Partial<LinkConfig> = {},
  ) {
    this.#inboundPolicies = new InboundPolicies(policies);
    this.random = new SeededRandom(seed);
    this.#kernel = { random: this.random, bufferBytes: 64 * 1024 };
    this.#protocols = protocols;
    const { world } = this;
    const front = world.node(FRONT);
    world.node(BACK, { acceptStream: this.#serving(BACK, answer), config: backLink });
    const accept = this.#serving(FRONT, answer);
    const loopback = new Loopback(FRONT, (callback) => world.after(0, callback), accept);
    const choice = routing ?? createRoutingPolicies(this.random);
    this.requests = new Requests({
      self: FRONT,
      clock: world,
      random: this.random,
      policies: choice,
      services: new Services(choice),
      view: () => this.view,
      routing: () => routes,
      namespace: "default",
      egress: () => "deny",
      sampledShare: 1,
      carrierTo: (peer, waiter) =>
        peer === FRONT ? loopback : front.links.carrierTo(peer, peer, waiter),
      stopWaiting: (peer, waiter) => front.links.stopWaiting(peer, waiter),
      onRecord: (record) => this.onRecord(record),
    });
    this.#context = {
      name: "proxy",
      limits: CONNECTION_LIMITS,
      isDraining: false,
      isRetiring: false,
      protocolOf: (service) => this.#protocols[service],
      userOf: () => undefined,
      isOwnAddress: () => false,
      onClientFault: () => {},
      onClosed: (connection) => this.clients.delete(connection),
      flushSoon: (callback) => world.after(0, callback),
    };
    this.view = viewOf(protocols);
  }

  view: MeshView;
  onRecord = (record: DecisionRecord): void => void this.records.push(record);

  /** Lets time pass, with the sweeps of a listener. */
  run(ms: number): void {
    for (let left = ms; left > 0; left -= SWEEP_MS) {
      this.world.run(Math.min(left, SWEEP_MS));
      for (const client of [...this.clients]) client.onSweep(this.world.now());
    }
  }

  /** Removes the instances of the first node, so that all requests cross the link. */
  keepRemoteInstances(): void {
    this.view = viewOf(this.#protocols, [BACK]);
  }

  /** A client of the proxy, or of a port that leads to `service`. */
  http(service?: ServiceKey): SimSocket {
    const mode: ListenerMode =
      service === undefined ? { kind: "proxy" } : { kind: "service", service, port: 80 };
    return this.#connect(new Http1Downstream(this.requests, { ...this.#context, mode }));
  }

  /** A client of a port that leads to a TCP service. */
  tcp(service: string): SimSocket {
    const mode = { kind: "service", service: service as ServiceKey, port: 5432 } as const;
    return this.#connect(new TcpDownstream(this.requests, { ...this.#context, mode }, mode));
  }

  /** Connections to instances that are in use. */
  get active(): number {
    return this.servings
      .flatMap((serving) => serving.snapshot())
      .reduce((sum, { active }) => sum + active, 0);
  }

  /** Streams that are open on links. */
  get streams(): number {
    return [...this.world.nodes.values()]
      .flatMap(({ links }) => links.snapshot())
      .reduce((sum, { streams }) => sum + streams, 0);
  }

  #connect(client: Http1Downstream | TcpDownstream): SimSocket {
    const conn = new SimConn(this.#kernel, this.world, this.world, client);
    this.clients.add(client);
    client.attach(conn);
    return conn.peer;
  }

  /** Notifies both nodes of changed policies. */
  reconsider(): void {
    for (const gate of this.#gates) gate.connections.reconsider(this.#inboundPolicies);
  }

  #serving(self: NodeId, answer: (socket: SimSocket, target: string) => void): AcceptStream {
    const { world } = this;
    const dialer: Dialer<string> = {
      nameOf: (target) => target,
      keyOf: (target) => target,
      dial: (target, handler) =>
        new SimConn(this.#kernel, world, world, handler).connect((socket) => {
          answer(socket, target);
          return true;
        }),
    };
    const find = (service: ServiceKey, id: string): LocalInstance | undefined => {
      const protocol = this.#protocols[service];
      return protocol && { service, id, protocol, ports: PORTS };
    };
    const gate = new Gate<LocalInstance>({
      self,
      clock: world,
      find,
      onIdle: () => {},
      inboundPolicies: this.#inboundPolicies,
    });
    this.#gates.push(gate);
    const serving = new Dispatcher<LocalInstance, string>({
      self,
      clock: world,
      dialer,
      limits: POOL_DEFAULTS,
      flushSoon: (callback) => world.after(0, callback),
      gate,
      targetOf: ({ service, id }) => `${service}/${id}`,
      speaksHttp2: () => false,
      outside: (host) => host,
    });
    this.servings.push(serving);
    return (stream, word, at, end) => serving.accept(stream, word, at, end);
  }
}

function viewOf(
  protocols: Readonly<Record<string, ServiceProtocol>>,
  hosts = [FRONT, BACK],
): MeshView {
  const member = (id: NodeId) => ({ id, name: id, state: "alive", leaving: false, link: id });
  const services = Object.entries(protocols).map(([key, protocol]) => {
    const [namespace, name] = key.split("/");
    const instances = hosts.map((agent) => ({
      id: `at-${agent}`,
      service: key,
      agent,
      agentName: agent,
      protocol,
      ports: PORTS,
      weight: 1,
      tags: {},
      health: "passing",
      conflict: false,
    }));
    return [key, { key, namespace, name, protocol, instances }] as const;
  });
  return {
    version: 1,
    self: FRONT,
    members: new Map([FRONT, BACK].map((id) => [id, member(id)])),
    services: new Map(services),
  } as unknown as MeshView;
}
