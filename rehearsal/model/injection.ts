/** Makes the faults of a scenario happen to simulated hosts and instances. */
import type { InstanceEntry } from "../../membership/directory/document.ts";
import { instanceKey } from "../../membership/directory/document-fields.ts";
import { FaultSite } from "../../sim/faults/fault-site.ts";
import { MachineFaults } from "../../sim/faults/machine-faults.ts";
import type { Fleet } from "../../sim/node/fleet.ts";
import type { Host } from "../../sim/node/host.ts";
import type { HostVerb, Step } from "../files/phrases.ts";
import type { Mesh, Service } from "../mesh.ts";
import type { Applications } from "./applications.ts";

export function entryOf({ key, protocol, port }: Service, host: Host): InstanceEntry {
  const [namespace = "", name = ""] = key.split("/");
  const label = host.name.toLowerCase().replace(/[^a-z0-9]+/g, "-");
  const id = label === host.name && label.length < 50 ? `${label}-${port}` : `host-${host.index}`;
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
  const instances = [...mesh.services.values()].flatMap((service) => service.hosts);
  const byHost = Map.groupBy(instances, (host) => host);
  const count = (host: string) => byHost.get(host)?.length ?? 0;
  return hosts.toSorted((one, other) => count(one) - count(other));
}

/** Where instances start, and where they stop, for a service to have this many. */
export function scaling(mesh: Mesh, { hosts }: Service, instances: number) {
  const free = byRoom(
    mesh,
    mesh.hosts.filter((host) => !hosts.includes(host)),
  );
  return {
    added: free.slice(0, Math.max(0, instances - hosts.length)),
    removed: hosts.slice(instances),
  };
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
    return this.#named([...added, ...removed]).map((host) => {
      const isAdded = added.includes(host.name);
      this.#offer(service, host, isAdded);
      return () => this.#offer(service, host, !isAdded);
    });
  }

  #offer(service: Service, host: Host, isOffered: boolean): void {
    const [entry, { world }, { agent, disk }] = [entryOf(service, host), this.#site.fleet, host];
    if (isOffered) disk.putRegistration(instanceKey(entry), entry);
    else disk.deleteRegistration(instanceKey(entry));
    if (agent !== undefined) world.plan(world.now, agent.lane, "application", () => agent.offer());
  }
}
