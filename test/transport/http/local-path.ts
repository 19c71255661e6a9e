/** The data path between the listeners and the targets of a rig: requests, loopback, connection pools. */

import { GrapevineError } from "../../../core/errors.ts";
import type { BodyReader } from "../../../core/http/body.ts";
import { Dispatcher } from "../../../core/inbound/dispatcher.ts";
import { Gate } from "../../../core/inbound/gate.ts";
import { POOL_DEFAULTS, type PoolLimits } from "../../../core/inbound/http1-pool.ts";
import type { DecisionRecord } from "../../../core/record.ts";
import type { Caller } from "../../../core/router/caller.ts";
import type { OutboundRequest } from "../../../core/router/front.ts";
import { Requests } from "../../../core/router/requests.ts";
import { Services } from "../../../core/router/services.ts";
import { Loopback } from "../../../core/stream/loopback.ts";
import type { NodeId, ServiceKey, ServiceProtocol } from "../../../core/types.ts";
import type { LocalInstance, MeshView } from "../../../core/view.ts";
import { SystemClock } from "../../../transport/clock.ts";
import { systemRandom } from "../../../transport/entropy.ts";
import type { UpstreamTarget } from "../../../transport/http/dial.ts";
import type { AcceptedSocket } from "../../../transport/loop/bare-socket.ts";
import { createNetDialer, type NetDialer } from "../../../transport/loop/net-dialer.ts";
import { lonePolicies } from "../../core/link/lone-attempts.ts";
import { NO_ROUTES } from "../../core/router/fakes.ts";
import { LoopbackNetwork } from "./loopback-network.ts";

const SELF = "self" as NodeId;

export interface Offered {
  readonly targets: ReadonlyMap<string, UpstreamTarget>;
  readonly protocols: ReadonlyMap<string, ServiceProtocol>;
  /** Service ports of all targets. */
  readonly ports: readonly number[];
}

export class LocalPath {
  readonly seen: OutboundRequest[] = [];
  readonly records: DecisionRecord[] = [];
  readonly requests: Requests;
  readonly #serving: Dispatcher<LocalInstance, UpstreamTarget>;
  readonly #dialer: NetDialer;

  constructor(
    offered: Offered,
    limits: Partial<PoolLimits> = {},
    outside: (host: string, port: number, remote: string) => UpstreamTarget = (host, port) => ({
      host,
      port,
    }),
    network = new LoopbackNetwork(),
  ) {
    this.#dialer = createNetDialer(network);
    const clock = new SystemClock();
    const random = systemRandom();
    const policies = lonePolicies();
    const find = (service: ServiceKey, id: string): LocalInstance | undefined => {
      const protocol = offered.protocols.get(service) ?? "http";
      return { service, id, protocol, ports: offered.ports };
    };
    this.#serving = new Dispatcher({
      self: SELF,
      clock,
      dialer: this.#dialer,
      limits: { ...POOL_DEFAULTS, ...limits },
      flushSoon: setImmediate,
      gate: new Gate({ self: SELF, clock, find, onIdle: () => {} }),
      targetOf: ({ service }) =>
        offered.targets.get(service) ?? new GrapevineError("not_owner", "no such target"),
      speaksHttp2: () => false,
      outside,
    });
    const loopback = new Loopback(SELF, setImmediate, (stream, word, at, end) =>
      this.#serving.accept(stream, word, at, end),
    );
    const seen = this.seen;
    this.requests = new (class extends Requests {
      override create(front: OutboundRequest, body: BodyReader, caller: Caller) {
        seen.push({ ...front, head: { ...front.head } });
        return super.create(front, body, caller);
      }
    })({
      self: SELF,
      clock,
      random,
      policies,
      services: new Services(policies),
      view: () => viewOf(offered),
      routing: () => NO_ROUTES,
      namespace: "default",
      egress: () => "allow",
      sampledShare: 1,
      carrierTo: () => loopback,
      stopWaiting: () => {},
      onRecord: (record) => this.records.push(record),
    });
  }

  owns(socket: AcceptedSocket): boolean {
    return this.#dialer.owns(socket);
  }

  snapshot() {
    return this.#serving.snapshot();
  }

  close(): void {
    this.#serving.close();
  }
}

let version = 0;

function viewOf({ targets, protocols, ports }: Offered): MeshView {
  version += 1;
  const member = { id: SELF, name: "self", state: "alive", leaving: false, self: true, link: "" };
  const services = [...targets.keys()].map((key) => {
    const protocol = protocols.get(key) ?? "http";
    const [namespace = "", name = ""] = key.split("/");
    const instances = ["one", "two"].map((id) => ({
      id,
      service: key,
      agent: SELF,
      agentName: "self",
      protocol,
      ports,
      weight: 1,
      tags: {},
      health: "passing",
      conflict: false,
    }));
    return [key, { key, namespace, name, protocol, instances }] as const;
  });
  return {
    version,
    self: SELF,
    members: new Map([[SELF, member]]),
    services: new Map(services),
  } as unknown as MeshView;
}
