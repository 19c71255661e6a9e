/** Makes the faults of a scenario happen to simulated hosts and instances. */
import type { InstanceEntry } from "../../membership/directory/document.ts";
import { instanceKey } from "../../membership/directory/document-fields.ts";
import { FaultSite } from "../../sim/faults/fault-site.ts";
import { MachineFaults } from "../../sim/faults/machine-faults.ts";
import type { Fleet } from "../../sim/node/fleet.ts";
import type { Host } from "../../sim/node/host.ts";
import type { HostVerb, Step } from "../files/phrases.ts";
import type { Mesh, Service, Slot } from "../mesh.ts";
import type { Applications } from "./applications.ts";

export function entryOf(
  { key, protocol, port }: Service,
  host: Host,
  number: number,
): InstanceEntry {
  const [namespace = "", name = ""] = key.split("/");
  const label = host.name.toLowerCase().replace(/[^a-z0-9]+/g, "-");
  const first =
    label === host.name && label.length < 50 ? `${label}-${port}` : `host-${host.index}`;
  const id = number === 0 ? first : `${first}-n${number + 1}`;
  const address = "127.0.0.1:8080";
  return {
    namespace,
    name,
    id,
    protocol,
    ports: [port],
    address,
    version: "",
    weight: 1,
    tags: {},
  };
}

/** The hosts with the fewest instances first. */
export function byRoom(mesh: Mesh, hosts: readonly string[]): string[] {
  const instances = [...mesh.services.values()].flatMap((service) => service.slots);
  const byHost = Map.groupBy(instances, ({ host }) => host);
  const count = (host: string) => byHost.get(host)?.length ?? 0;
  return hosts.toSorted((one, other) => count(one) - count(other));
}

/** Where instances start, and where they stop, for a service to have this many. */
function scaling(mesh: Mesh, { slots }: Service, instances: number) {
  const taken = new Set(slots.map(({ host, number }) => `${host} ${number}`));
  const roomiest = byRoom(mesh, mesh.hosts);
  const wanted = Math.max(0, instances - slots.length);
  const free: Slot[] = [];
  for (let number = 0; free.length < wanted; number += 1) {
    const hosts = roomiest.filter((host) => !taken.has(`${host} ${number}`));
    free.push(...hosts.map((host) => ({ host, number })));
  }
  return { added: free.slice(0, wanted), removed: slots.slice(instances) };
}

export class Injection {
  readonly #mesh: Mesh;
  readonly #applications: Applications;
  readonly #site: FaultSite;
  readonly #machines: MachineFaults;

  constructor(mesh: Mesh, fleet: Fleet, applications: Applications) {
    this.#mesh = mesh;
    this.#applications = applications;
    this.#site = new FaultSite(fleet);
    this.#machines = new MachineFaults(this.#site);
  }

  begin(step: Step, forMs: number): void {
    if (step.on === "hosts") this.#onHosts(step.verb, this.#named(step.hosts), forMs);
    if (step.on !== "service") return;
    const { verb, by, hosts = this.#mesh.hosts } = step;
    const service = this.#mesh.services.get(step.service) as Service;
    const undos =
      verb === "scale"
        ? this.#scale(service, by)
        : this.#named(hosts).map((host) => this.#applications.trouble(service, host, { verb, by }));
    for (const undo of undos) this.#site.during(verb, forMs, [], undefined, undo);
  }

  #named(names: readonly string[]): Host[] {
    const wanted = new Set(names);
    return this.#site.fleet.hosts.filter(({ name }) => wanted.has(name));
  }

  #onHosts(verb: HostVerb, hosts: readonly Host[], forMs: number): void {
    const site = this.#site;
    if (verb === "cut") {
      const nodes = hosts.map(({ index }) => index);
      site.during(verb, forMs, nodes, undefined, site.cut(nodes, undefined, false, "cut"));
      return;
    }
    for (const { index: node, version } of hosts) {
      const event = { atMs: 0, node, forMs };
      if (verb === "freeze") this.#machines.pause({ ...event, kind: "pause", resume: "timers" });
      else if (verb === "restart") this.#machines.leave({ ...event, kind: "leave", version });
      else this.#machines.crash({ ...event, kind: "crash", how: verb, disk: "kept" });
    }
  }

  #scale(service: Service, instances: number): (() => void)[] {
    const { added, removed } = scaling(this.#mesh, service, instances);
    return [...added, ...removed].map((slot) => {
      const isAdded = added.includes(slot);
      this.#offer(service, slot, isAdded);
      return () => this.#offer(service, slot, !isAdded);
    });
  }

  #offer(service: Service, slot: Slot, isOffered: boolean): void {
    const [host] = this.#named([slot.host]) as [Host];
    const [entry, { world }, { agent, disk }] = [
      entryOf(service, host, slot.number),
      this.#site.fleet,
      host,
    ];
    if (isOffered) disk.putRegistration(instanceKey(entry), entry);
    else disk.deleteRegistration(instanceKey(entry));
    if (agent !== undefined) world.plan(world.now, agent.lane, "application", () => agent.offer());
  }
}
