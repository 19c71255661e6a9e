/**
 * Opens the proxy, a port of a Gateway, or one that leads to a service. For HTTP services, each request is routed on its own;
 * other protocols are tunnelled.
 */

import { type KubernetesNames, kubernetesTarget } from "../../core/dns/kubernetes-names.ts";
import type { MeshTarget } from "../../core/names.ts";
import type { Requests } from "../../core/router/requests.ts";
import type { ServiceKey, ServiceProtocol } from "../../core/types.ts";
import { type MeshView, protocolAt } from "../../core/view.ts";
import type { DataPolicies } from "../../policies/privacy/data-policies.ts";
import { type HostPort, isLoopback } from "../../transport/addresses.ts";
import {
  createHttpListener,
  createTcpListener,
  type HttpListenerOptions,
  type Listener,
  type ListenerEvent,
} from "../../transport/http/listener.ts";
import type { AcceptedSocket } from "../../transport/loop/bare-socket.ts";
import { type CapturedPort, openCapturedListener } from "./captured-listener.ts";
import type { CapturedTargets } from "./captured-targets.ts";
import type { GatewayListeners } from "./gateway-listeners.ts";

/** A local port that leads to a service, kept by the agent until removed. */
export interface Forward {
  readonly service: ServiceKey;
  /** The service port to dial; if undefined, forwardPort chooses one. */
  readonly port: number | undefined;
  /** HOST:PORT where the agent listens, with the actual port. */
  readonly listen: string;
  /** Why the agent does not listen there yet. */
  readonly problem?: string;
}

/**
 * The service port that a forward dials: its own, else 80 if the service has it, else the service's
 * lowest. It is chosen per connection, so a forward may be created before its service exists.
 */
function forwardPort(forward: Pick<Forward, "service" | "port">, view: MeshView): number {
  if (forward.port !== undefined) return forward.port;
  const service = view.services.get(forward.service);
  const ports = service?.instances.flatMap((instance) => instance.ports) ?? [];
  return ports.length === 0 || ports.includes(80) ? 80 : Math.min(...ports);
}

/** What the port of a forward speaks; undefined if its service is not known. */
export function forwardProtocol(
  forward: Pick<Forward, "service" | "port">,
  view: MeshView,
): ServiceProtocol | undefined {
  return protocolAt(view.services.get(forward.service), forwardPort(forward, view));
}

/** Options shared by all such listeners of an agent. */
export interface ServiceFront extends Pick<HttpListenerOptions, "allowedHosts" | "trustedProxies"> {
  readonly requests: Requests;
  readonly report: (event: ListenerEvent) => void;
  /** Resolves once this agent knows the mesh; connections wait for it. */
  readonly opened: Promise<void>;
  /** True if this agent itself opened the connection. */
  readonly isOwn: (socket: AcceptedSocket) => boolean;
  readonly view: () => MeshView;
  /** The workload that a client of the proxy identifies itself as. */
  readonly userOf: NonNullable<HttpListenerOptions["userOf"]>;
  /** The proxy's socket, if systemd has opened it. */
  readonly proxyDescriptor?: number | undefined;
  /** Whether other threads listen at the same addresses. */
  readonly isShared?: boolean;
  readonly gateways: GatewayListeners;
  readonly captured: CapturedTargets;
  readonly kubernetesNames?: KubernetesNames | undefined;
}

export interface ServicePort extends MeshTarget {
  /** If undefined, forwardPort chooses one for each connection. */
  readonly port: number | undefined;
  readonly protocol: ServiceProtocol;
  /** A Gateway of this agent has the port on all addresses, and passes on the connections. */
  readonly isGuest?: boolean;
}

/** What a port leads to: a service, the routes of the Gateway port with this key, or whatever was dialled. */
export type ListenerTarget =
  | ServicePort
  | { readonly gateway: string }
  | { readonly captured: CapturedPort };

/** An open port, in one thread or several. */
export type ServiceListener = Omit<Listener, "connections">;

/** `name` identifies the listener in records. Rejects with `address_in_use` or `invalid_argument`. */
export type OpenServiceListener = (
  address: HostPort,
  name: string,
  target: ListenerTarget,
) => Promise<ServiceListener>;

/** Listens in this thread. Without a target, the listener is the HTTP proxy. */
export function openListener(
  front: ServiceFront,
  address: HostPort,
  name: string,
  target?: ListenerTarget,
): Promise<ServiceListener> {
  const {
    userOf,
    proxyDescriptor: descriptor,
    view,
    gateways,
    captured,
    kubernetesNames: names,
    ...common
  } = front;
  const aliasOf =
    names &&
    ((host: string, namespace = names.namespace) =>
      kubernetesTarget(host, { domain: names.domain, namespace }, view()));
  const options = { ...common, ...address, name, aliasOf };
  if (target === undefined) {
    const protocolOf = (service: ServiceKey, port: number) =>
      protocolAt(view().services.get(service), port);
    return createHttpListener({
      ...options,
      mode: { kind: "proxy" },
      descriptor,
      protocolOf,
      userOf,
    });
  }
  if ("gateway" in target) return gateways.listen(target.gateway, options);
  if ("captured" in target) return openCapturedListener(options, target.captured, captured, view);
  const { service, instance, protocol, isGuest = false } = target;
  const mode = {
    kind: "service",
    service,
    instance,
    get port() {
      return target.port ?? forwardPort({ service, port: undefined }, view());
    },
    refusesPages: isLoopback(address.host),
  } as const;
  const create = protocol === "tcp" ? createTcpListener : createHttpListener;
  return create({ ...options, mode, guestOf: isGuest ? gateways.guests : undefined });
}

/** For the log. The client's destination is not known, so the strictest DataPolicy decides. */
export function redactEvent(event: ListenerEvent, privacy: DataPolicies): ListenerEvent {
  return "remote" in event ? { ...event, remote: privacy.addressOf(event.remote) } : event;
}
