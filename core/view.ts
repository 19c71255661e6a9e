/**
 * This node's view of the mesh, as immutable snapshots. The control loop creates a new one after
 * each change; the router, DNS, metrics and the API read the newest and never keep parts of an
 * older one. Events are only hints that there is a newer snapshot.
 */
import type {
  InstanceHealth,
  MemberState,
  Millis,
  NodeId,
  ServiceKey,
  ServiceProtocol,
} from "./types.ts";

/** The part of a registered instance that the gate needs. */
export interface LocalInstance {
  readonly service: ServiceKey;
  readonly id: string;
  readonly protocol: ServiceProtocol;
  /** Service ports that the instance serves. */
  readonly ports: readonly number[];
}

export interface MemberView {
  readonly id: NodeId;
  /** From its certificate; "" until the certificate or its document is known. */
  readonly name: string;
  readonly state: MemberState;
  readonly leaving: boolean;
  /** Why the host is in maintenance, "" without a reason; undefined if it is not. */
  readonly maintenance?: string | undefined;
  readonly self: boolean;
  /** HOST:PORT of the control plane and of the link port; "" until known. */
  readonly bind: string;
  readonly link: string;
  readonly zone: string;
  readonly region: string;
  /** The region in its certificate, unlike `region`, which it may have chosen itself; "" without one. */
  readonly certifiedRegion?: string;
  /** The kinds and fields of policy that it has announced, separated by commas. */
  readonly kinds?: string | undefined;
  readonly epoch: number;
  readonly incarnation: number;
  /** The member's version of Grapevine. */
  readonly version: string;
  /** When the current state was entered, on this node's clock. */
  readonly since: Millis;
}

/** Marks an instance without weight that gets requests while its service has no other. */
export const LAST_RESORT_TAG = "grapevine.dev/last-resort";

export interface InstanceView {
  /** DNS label, unique within the service. */
  readonly id: string;
  readonly service: ServiceKey;
  readonly agent: NodeId;
  readonly agentName: string;
  /** The run of the agent that published it. */
  readonly agentEpoch: number;
  readonly protocol: ServiceProtocol;
  /** Service ports that it serves: 80 in http://web.mesh. */
  readonly ports: readonly number[];
  /** Where its agent reaches it, for display: "127.0.0.1:8080" or "unix:/run/web.sock". */
  readonly address: string;
  readonly version: string;
  /** 0: no new traffic. Otherwise, traffic is proportional to it. */
  readonly weight: number;
  readonly tags: Readonly<Record<string, string>>;
  readonly health: InstanceHealth;
  /** Absent also if its agent is of a release that does not say. */
  readonly hasCheck?: true | undefined;
  /** Why it, or its host, is in maintenance, "" without a reason; undefined if neither is. */
  readonly maintenance?: string | undefined;
  readonly zone: string;
  readonly region: string;
  /** When this node learned of the instance. */
  readonly since: Millis;
  /** True if another agent has registered the same id and wins: shown, but never routed to. */
  readonly conflict: boolean;
  /** Set if a Service object gives the instance another service, id or port than its agent knows. */
  readonly registered?: RegisteredInstance;
}

export interface RegisteredInstance {
  readonly service: ServiceKey;
  readonly id: string;
  /** For each of the instance's ports in the view, the service port that it registered. */
  readonly ports: readonly number[];
}

/** The service port under which the instance's agent knows this port. */
export function registeredPort(instance: InstanceView | undefined, port: number): number {
  return instance?.registered?.ports[instance.ports.indexOf(port)] ?? port;
}

/** The order of the instances of a service. */
export function compareInstances(one: InstanceView, other: InstanceView): number {
  if (one.id !== other.id) return one.id < other.id ? -1 : 1;
  return one.agent < other.agent ? -1 : Number(one.agent !== other.agent);
}

export interface ServiceView {
  readonly key: ServiceKey;
  readonly namespace: string;
  readonly name: string;
  readonly protocol: ServiceProtocol;
  /**
   * All known instances on members that are neither dead nor left, in the order of
   * `compareInstances`. Empty if only dead or left members offered the service.
   */
  readonly instances: readonly InstanceView[];
  /** Only a Service object or a route makes it exist: no member offers it, dead or alive. */
  readonly isUnregistered?: boolean;
  /** The ports at which its Service object or its routes expect calls, whatever instances offer. */
  readonly declaredPorts?: readonly number[];
}

/** The tag with the name of an instance's pod. */
export const POD_TAG = "pod";

/** The id of a pod's instance has a suffix that its callers do not know. */
export function goesBy({ id, tags }: InstanceView, name: string): boolean {
  return id === name || tags[POD_TAG] === name;
}

/** What a port speaks: the first instance that offers it decides, else the service. */
export function protocolAt(
  service: ServiceView | undefined,
  port: number,
): ServiceProtocol | undefined {
  if (service === undefined) return undefined;
  for (const { ports, protocol } of service.instances) if (ports.includes(port)) return protocol;
  return service.protocol;
}

/** Marks the hosts of an actor type that has methods for HTTP. */
export const ACTOR_HTTP_TAG = "http";
export const ACTOR_HTTP_PORT = 80;

/** Whether the service has a name under .mesh: all do, except actor types without methods for HTTP. */
export function hasMeshName({ protocol, instances }: ServiceView): boolean {
  return protocol !== "actor" || instances.some(({ tags }) => tags[ACTOR_HTTP_TAG] !== undefined);
}

/** The ports at which the service can be called. */
export function portsOf(service: ServiceView): ReadonlySet<number> {
  const { protocol, instances, declaredPorts = [] } = service;
  if (protocol === "actor") return new Set(hasMeshName(service) ? [ACTOR_HTTP_PORT] : []);
  return new Set([...instances.flatMap(({ ports }) => ports), ...declaredPorts]);
}

/** What policies say about a service, besides its registrations. */
export interface ServiceDeclaration {
  readonly key: ServiceKey;
  /** Applies while the service has no instance. */
  readonly protocol: ServiceProtocol;
  /** Adds the instances of its namespace that have all these labels; undefined without a selector. */
  readonly selector: Readonly<Record<string, string>> | undefined;
  /** From the Service object. `targetPort` is undefined if it is a name, which registrations lack. */
  readonly ports: readonly { readonly port: number; readonly targetPort: number | undefined }[];
  /** The ports that its routes name, and those that they imply if they name none. */
  readonly routedPorts: readonly number[];
  readonly impliedPorts: readonly number[];
}

export interface MeshView {
  /** Increases with each change. */
  readonly version: number;
  readonly self: NodeId;
  readonly members: ReadonlyMap<NodeId, MemberView>;
  /** The members that are leaving or in maintenance. The same set as before if it has not changed. */
  readonly leavers: ReadonlySet<NodeId>;
  readonly services: ReadonlyMap<ServiceKey, ServiceView>;
}
