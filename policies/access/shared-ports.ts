/** Several Services of Kubernetes may lead to one port of a pod. */
import type { InboundRequest } from "../../core/inbound/inbound-policy.ts";
import type { ServiceKey } from "../../core/types.ts";
import type { LocalPod } from "../network/contract.ts";
import type { AccessPorts } from "./rules.ts";

const NONE: readonly ServiceKey[] = [];

export class SharedPorts {
  /** By "NAMESPACE/SERVICE/INSTANCE PORT". */
  readonly #byPort = new Map<string, readonly ServiceKey[]>();
  readonly #byService = new Map<ServiceKey, readonly ServiceKey[]>();
  readonly #ports = new Map<string, AccessPorts>();

  constructor(pods: readonly LocalPod[]) {
    for (const { instances } of pods) {
      const ways = Object.entries(instances).flatMap(([instance, ports]) => {
        const service = instance.slice(0, instance.lastIndexOf("/")) as ServiceKey;
        return Object.entries(ports).map(([port, target]) => ({ instance, service, port, target }));
      });
      for (const [podPort, sharing] of Map.groupBy(ways, ({ target }) => target)) {
        const ports = { servicePorts: sharing.map(({ port }) => Number(port)), podPort };
        for (const { instance, port } of sharing) this.#ports.set(`${instance} ${port}`, ports);
        const services = [...new Set(sharing.map(({ service }) => service))].sort();
        for (const { instance, service, port } of services.length > 1 ? sharing : []) {
          const others = services.filter((each) => each !== service);
          this.#byPort.set(`${instance} ${port}`, others);
          this.#byService.set(service, [...new Set([...this.besides(service), ...others])]);
        }
      }
    }
  }

  /** The other Services that lead to any port of this one's pods. */
  besides(service: ServiceKey): readonly ServiceKey[] {
    return this.#byService.size === 0 ? NONE : (this.#byService.get(service) ?? NONE);
  }

  portsOf(request: InboundRequest): AccessPorts | undefined {
    const { service, instance, port, head } = request.arrived ?? request;
    if (head.kind === "actor") return undefined;
    const ofPod = this.#ports.get(`${service}/${instance} ${port}`);
    return ofPod ?? { servicePorts: [port], podPort: port };
  }

  /** The other Services that lead to where the request goes. */
  at({ service, instance, port }: InboundRequest): readonly ServiceKey[] {
    if (this.besides(service) === NONE) return NONE;
    return this.#byPort.get(`${service}/${instance} ${port}`) ?? NONE;
  }
}
