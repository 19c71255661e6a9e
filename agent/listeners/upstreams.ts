/**
 * The sockets behind this agent's data path: its connections to local instances and to servers outside
 * the mesh.
 */

import { GrapevineError } from "../../core/errors.ts";
import { Dispatcher } from "../../core/inbound/dispatcher.ts";
import type { Entrance } from "../../core/inbound/gate.ts";
import { POOL_DEFAULTS } from "../../core/inbound/http1-pool.ts";
import type { Routing } from "../../core/router/routing.ts";
import type { Clock } from "../../core/seams.ts";
import type { AcceptStream } from "../../core/stream/carrier.ts";
import type { NodeId, ServiceKey } from "../../core/types.ts";
import type { LocalInstance } from "../../core/view.ts";
import { speaksHttp2 } from "../../policies/network/callers.ts";
import type { NetworkPolicies } from "../../policies/network/network-policies.ts";
import { type Network, SYSTEM_NETWORK, type UpstreamTarget } from "../../transport/http/dial.ts";
import type { AcceptedSocket } from "../../transport/loop/bare-socket.ts";
import { createNetDialer, type NetDialer } from "../../transport/loop/net-dialer.ts";
import { flushAtTurnEnd } from "../../transport/loop/turn-end.ts";
import type { Maintenance } from "../registrations/maintenance.ts";
import type { Registrations } from "../registrations/registrations.ts";
import type { ServedRequests } from "../telemetry/served-requests.ts";
import { ClientIdentities } from "./client-identities.ts";
import type { SecretReader } from "./gateway-listeners.ts";
import { externalTarget, outsideTarget } from "./outside.ts";
import { http2Target, securedTarget } from "./secured-targets.ts";

interface Instances {
  readonly registrations: Pick<Registrations, "served" | "target">;
  readonly maintenance: Pick<Maintenance, "covers">;
  readonly routing: () => Routing;
  /** Only the agent of a node has pods. */
  readonly pods?: () => Pick<NetworkPolicies, "originOf">;
  readonly openCallerSocket?: Network["openCallerSocket"];
}

export class Upstreams {
  readonly #self: NodeId;
  readonly #identities: ClientIdentities;
  readonly #clock: Clock;
  readonly #instances: Instances;
  readonly #dialer: NetDialer;
  readonly #served: Pick<ServedRequests, "add">;
  #serving: Dispatcher<LocalInstance, UpstreamTarget> | undefined;

  constructor(
    self: SecretReader,
    clock: Clock,
    instances: Instances,
    served: Pick<ServedRequests, "add">,
  ) {
    this.#self = self.id;
    this.#identities = new ClientIdentities(self);
    this.#clock = clock;
    this.#instances = instances;
    this.#served = served;
    const { openCallerSocket } = instances;
    this.#dialer = createNetDialer({ ...SYSTEM_NETWORK, openCallerSocket });
  }

  /** An instance of this host, or a server outside the mesh that a policy declares. */
  find(service: ServiceKey, id: string): LocalInstance | undefined {
    const { registrations, routing } = this.#instances;
    const served = registrations.served(service, id);
    if (served !== undefined) return served;
    const external = routing().externalHosts.get(service);
    return external?.id === id ? external : undefined;
  }

  serve(gate: Entrance<LocalInstance>): AcceptStream {
    gate.watch({
      onEnd: (attempt) => {
        if (attempt.registered.protocol === "actor") return;
        this.#served.add(attempt, this.#clock.now() - attempt.startedAt);
      },
    });
    const serving = new Dispatcher<LocalInstance, UpstreamTarget>({
      self: this.#self,
      clock: this.#clock,
      dialer: this.#dialer,
      limits: POOL_DEFAULTS,
      flushSoon: flushAtTurnEnd,
      gate,
      targetOf: (instance, port, kind, client, through, gateway) => {
        const { service, id } = instance;
        const { registrations, maintenance, routing } = this.#instances;
        const external = routing().externalHosts.get(service);
        if (external === instance)
          return this.#identities.add(externalTarget(external, kind, client));
        const what = `instance ${id} of ${service}`;
        if (maintenance.covers(service, id)) {
          return new GrapevineError("draining", `${what} is in maintenance`);
        }
        const target = registrations.target(service, id, port);
        if (target === undefined) return new GrapevineError("not_owner", `${what} was removed`);
        // A tunnel to a server of requests carries the caller's own TLS.
        if (kind === "tcp" && instance.protocol !== "tcp") return target;
        const listening = "port" in target ? target.port : undefined;
        const tls = routing().instanceTls?.find(instance, port, listening, through, gateway);
        return tls === undefined ? target : this.#identities.add(securedTarget(target, tls, kind));
      },
      forHttp2: http2Target,
      isSecure: ({ tls }) => tls !== undefined,
      outside: outsideTarget,
      speaksHttp2: ({ service }, port) => this.#instances.routing().speaksHttp2(service, port),
      pods: {
        speaksHttp2,
        targetFor: (target, call) => {
          if ("unix" in target) return target;
          const origin = this.#instances.pods?.().originOf(call, target.host);
          return origin === undefined ? target : { ...target, origin };
        },
      },
    });
    this.#serving = serving;
    return (stream, word, at, end) => serving.accept(stream, word, at, end);
  }

  /** Whether a socket that a listener accepted is the other end of a connection made here. */
  owns(socket: AcceptedSocket): boolean {
    return this.#dialer.owns(socket);
  }

  close(): void {
    this.#serving?.close();
  }
}
