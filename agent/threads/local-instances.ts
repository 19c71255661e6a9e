/** The instances of this host, as a data thread knows them. */

import type { ServiceKey } from "../../core/types.ts";
import type { LocalInstance } from "../../core/view.ts";
import type { LocalHealth } from "../../node/lapses.ts";
import type { LocalTarget } from "../registrations/registration.ts";
import type { InstanceData } from "./messages.ts";

export class LocalInstances {
  #byService = new Map<string, Map<string, InstanceData>>();

  replace(instances: readonly InstanceData[]): void {
    this.#byService = new Map();
    for (const data of instances) {
      const { service, id } = data.served;
      const ofService = this.#byService.get(service) ?? new Map<string, InstanceData>();
      this.#byService.set(service, ofService.set(id, data));
    }
  }

  served(service: ServiceKey, id: string): LocalInstance | undefined {
    return this.#find(service, id)?.served;
  }

  target(service: ServiceKey, id: string, port: number): LocalTarget | undefined {
    return this.#find(service, id)?.ports.find(({ servicePort }) => servicePort === port)?.target;
  }

  healthOf(service: ServiceKey, id: string): LocalHealth {
    return this.#find(service, id)?.health ?? "passing";
  }

  /** Whether it is in maintenance. */
  covers(service: ServiceKey, id: string): boolean {
    return this.#find(service, id)?.isInMaintenance === true;
  }

  #find(service: ServiceKey, id: string): InstanceData | undefined {
    return this.#byService.get(service)?.get(id);
  }
}
