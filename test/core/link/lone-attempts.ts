/** Requests that are sent over links without retries, and report the link's errors unchanged. */

import type { RequestHead } from "../../../core/http/message.ts";
import { Gate } from "../../../core/inbound/gate.ts";
import type { Links } from "../../../core/link/links.ts";
import type { Exchange, ExchangeObserver } from "../../../core/memory/exchange.ts";
import { openExchange } from "../../../core/memory/memory-client.ts";
import { acceptInMemory, type ServeInMemory } from "../../../core/memory/memory-instance.ts";
import { SeededRandom } from "../../../core/random.ts";
import type { Retries, RoutingPolicies } from "../../../core/router/policy.ts";
import { Requests } from "../../../core/router/requests.ts";
import { Services } from "../../../core/router/services.ts";
import type { Clock } from "../../../core/seams.ts";
import type { AcceptStream } from "../../../core/stream/carrier.ts";
import type { NodeId, ServiceKey } from "../../../core/types.ts";
import type { LocalInstance } from "../../../core/view.ts";
import { createRoutingPolicies } from "../../../policies/routing.ts";
import { instance, meshView, NO_ROUTES } from "../router/fakes.ts";

/** Acts as the instances of a node. */
export type Accept = ServeInMemory<LocalInstance>;

const NO_RETRIES: Retries = {
  deposit() {},
  obstacle: () => "this test sends each request once",
  take: () => ({ retry: false, why: "" }),
  takeHedge: () => false,
  tokens: () => 0,
};

/** The real policies, but without retries, and with breakers that never open. */
export function lonePolicies(): RoutingPolicies {
  const policies = createRoutingPolicies(new SeededRandom(8));
  const createService = (key: ServiceKey) => ({
    ...policies.createService(key),
    retries: NO_RETRIES,
  });
  return { ...policies, createService, classifyError: () => undefined };
}

export class LoneAttempts {
  readonly #requests: Requests;
  /** Where requests for each peer are sent. */
  readonly #addresses = new Map<string, string>();
  #view = meshView([]);

  constructor(self: NodeId, clock: Clock, links: Links) {
    const policies = lonePolicies();
    this.#requests = new Requests({
      self,
      clock,
      random: new SeededRandom(9),
      policies,
      services: new Services(policies),
      view: () => this.#view,
      routing: () => NO_ROUTES,
      namespace: "default",
      egress: () => "deny",
      sampledShare: 1,
      carrierTo: (peer, waiter) => links.carrierTo(peer, this.#addresses.get(peer) ?? "", waiter),
      stopWaiting: (peer, waiter) => links.stopWaiting(peer, waiter),
      onRecord: () => {},
    });
  }

  /** Sends a request to the only instance at `peer`. */
  open(peer: string, address: string, head: RequestHead, observer: ExchangeObserver): Exchange {
    if (this.#addresses.get(peer) !== address) {
      this.#addresses.set(peer, address);
      const peers = [...this.#addresses.keys()];
      this.#view = meshView(peers.map((each) => instance("one", each, { service: keyOf(each) })));
    }
    const service = keyOf(peer);
    const destination = { kind: "mesh", service, instance: undefined, port: 80 } as const;
    const front = { head, destination, key: undefined, listener: "test", remote: "127.0.0.1:1" };
    return openExchange(this.#requests, front, observer).exchange;
  }
}

function keyOf(peer: string): ServiceKey {
  return `default/${peer}` as ServiceKey;
}

/** Accepts all requests to this node. */
export function serveAll(self: NodeId, clock: Clock, serve: Accept): AcceptStream {
  const find = (service: ServiceKey, id: string): LocalInstance => {
    return { service, id, protocol: "http", ports: [80] };
  };
  return acceptInMemory(new Gate({ self, clock, find, onIdle() {} }), serve);
}
