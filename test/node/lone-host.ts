/** The data path of one node, with its clients, instances and DNS in memory and in virtual time. */
import { Dispatcher } from "../../core/inbound/dispatcher.ts";
import { POOL_DEFAULTS } from "../../core/inbound/http1-pool.ts";
import {
  type ClientContext,
  CONNECTION_LIMITS,
  type ListenedConnection,
} from "../../core/outbound/client-context.ts";
import { Http1Downstream } from "../../core/outbound/http1-downstream.ts";
import { TcpDownstream } from "../../core/outbound/tcp-downstream.ts";
import { SeededRandom } from "../../core/random.ts";
import type { Dialer } from "../../core/sockets.ts";
import type { NodeId, ServiceKey } from "../../core/types.ts";
import type { LocalInstance, MeshView } from "../../core/view.ts";
import { DataNode, type DataNodeOptions } from "../../node/data-node.ts";
import { SimConn } from "../../sim/wire/conn.ts";
import type { Kernel, SimSocket } from "../../sim/wire/socket.ts";
import { FollowedNames } from "../../transport/dns/followed-names.ts";
import { World } from "../core/link/world.ts";

const SELF = "self" as NodeId;
const SWEEP_MS = 500;
export const PORT = 80;
/** The only name in DNS. Its record lasts two seconds. */
export const NAME = "name.test";
/** Selects the instances that are primaries. */
export const PRIMARY = "shop/primary" as ServiceKey;

export interface Offered extends LocalInstance {
  /** An address, or NAME. */
  readonly host: string;
  readonly isPrimary: boolean;
  readonly isFailing: boolean;
}

export class LoneHost {
  readonly world = new World();
  readonly node: DataNode<Offered>;
  /** The address of NAME. */
  record = "10.0.1.1";
  isDnsDown = false;
  #instances: readonly Offered[] = [];
  #view = viewOf([], 0);
  readonly #kernel: Kernel;
  readonly #clients = new Set<ListenedConnection>();

  /** `serve` gets each connection to an instance. */
  constructor(
    seed: number,
    drainTimeoutMs: number,
    serve: (socket: SimSocket, address: string) => void,
  ) {
    const { world } = this;
    const random = new SeededRandom(seed);
    const flushSoon = (callback: () => void) => world.after(0, callback);
    const find = (service: ServiceKey) => this.#instances.find((each) => each.service === service);
    const egress = () => "deny" as const;
    this.#kernel = { random, bufferBytes: 64 * 1024 };
    const dialer = this.#dialer(serve);
    // It has no peers and no rate limits.
    const unused = {
      links: { start() {} },
      exchange: { share() {} },
    } as unknown as DataNodeOptions<Offered>;
    this.node = new DataNode<Offered>({
      ...unused,
      settings: { self: SELF, certificate: new Uint8Array(), egress, drainTimeoutMs },
      clock: world,
      random,
      flushSoon,
      view: () => this.#view,
      findInstance: find,
      healthOf: (service) => (find(service)?.isFailing === true ? "failing" : "passing"),
      listener: { onRecord() {}, onLinkEvent() {} },
      serve: (gate) => {
        const dispatcher = new Dispatcher<Offered, string>({
          self: SELF,
          clock: world,
          dialer,
          limits: POOL_DEFAULTS,
          flushSoon,
          gate,
          targetOf: ({ host }) => host,
          speaksHttp2: () => false,
          outside: (host) => host,
        });
        return (...frame) => dispatcher.accept(...frame);
      },
    });
  }

  /** At most one for each service. */
  offer(instances: readonly Offered[]): void {
    this.#instances = instances;
    this.#view = viewOf(instances, this.#view.version + 1);
  }

  /** Lets time pass, with the sweeps of a listener and the answers of DNS. */
  async run(ms: number): Promise<void> {
    for (let left = ms; left > 0; left -= SWEEP_MS) {
      this.world.run(Math.min(left, SWEEP_MS));
      for (const client of [...this.#clients]) client.onSweep(this.world.now());
      await new Promise(setImmediate);
    }
  }

  /** A client of a port that leads to the service. */
  connect(service: ServiceKey, isHttp: boolean): SimSocket {
    const mode = { kind: "service", service, port: PORT } as const;
    const context: ClientContext = {
      name: "forward",
      mode,
      limits: CONNECTION_LIMITS,
      isDraining: false,
      isRetiring: false,
      protocolOf: () => undefined,
      userOf: () => undefined,
      isOwnAddress: () => false,
      onClientFault: () => {},
      onClosed: (connection) => this.#clients.delete(connection),
      flushSoon: (callback) => this.world.after(0, callback),
    };
    const { requests } = this.node;
    const client = isHttp
      ? new Http1Downstream(requests, context)
      : new TcpDownstream(requests, context, mode);
    const conn = new SimConn(this.#kernel, this.world, this.world, client);
    this.#clients.add(client);
    client.attach(conn);
    return conn.peer;
  }

  #dialer(serve: (socket: SimSocket, address: string) => void): Dialer<string> {
    const { world } = this;
    const lookup = async () => {
      if (this.isDnsDown) throw Object.assign(new Error("no answer"), { code: "EAI_AGAIN" });
      return [{ address: this.record, ttlMs: 2_000 }];
    };
    const names = new FollowedNames(lookup, () => world.now());
    return {
      nameOf: (host) => host,
      keyOf: (host) => host,
      follow: (host) => (host === NAME ? (address) => names.standingOf(host, address) : undefined),
      dial: (host, handler) => {
        const address = host === NAME ? this.record : host;
        if (host === NAME) names.lookup(host).catch(() => {});
        const conn = new SimConn(this.#kernel, world, world, handler);
        return Object.assign(conn, { address }).connect((socket) => {
          serve(socket, address);
          return true;
        });
      },
    };
  }
}

function viewOf(offered: readonly Offered[], version: number): MeshView {
  const instances = offered.flatMap(({ service, id, protocol, ports, isPrimary }) => {
    const shown = { agent: SELF, agentName: SELF, weight: 1, tags: {}, health: "passing" };
    const own = { ...shown, service, id, protocol, ports, conflict: false };
    const selected = { ...own, service: PRIMARY, registered: { service, id, ports } };
    return isPrimary ? [own, selected] : [own];
  });
  const services = [...Map.groupBy(instances, ({ service }) => service)].map(([key, list]) => {
    const [namespace, name] = key.split("/");
    return [key, { key, namespace, name, protocol: list[0]?.protocol, instances: list }] as const;
  });
  const member = { id: SELF, name: SELF, state: "alive", leaving: false, link: "" };
  const members = new Map([[SELF, member]]);
  return { version, self: SELF, members, services: new Map(services) } as unknown as MeshView;
}
