/**
 * Listens on the virtual addresses of names that programs on this host resolve, with the ports and
 * protocols of their services. Once resolved, a name keeps its listeners, even across restarts,
 * because clients cache addresses.
 */

import { isOffered } from "../../core/dns/zone.ts";
import { type MeshTarget, parseMeshHost } from "../../core/names.ts";
import type { ServiceProtocol } from "../../core/types.ts";
import { goesBy, type InstanceView, type MeshView, portsOf } from "../../core/view.ts";
import { formatHostPort } from "../../transport/addresses.ts";
import type { OpenServiceListener, ServiceListener } from "../listeners/service-listener.ts";
import { Retry } from "../retry.ts";
import { ownPorts, type PortSurvey } from "./port-survey.ts";

/** Bound on listeners; each uses a file descriptor. */
const VIRTUAL_PORTS_MAX = 4_096;
/** Bound on resolved names that keep their listeners. */
const RESOLVED_NAMES_MAX = 4_096;
const RETRY_MS = 1_000;

export interface VirtualPortsOptions {
  readonly openListener: OpenServiceListener;
  readonly view: () => MeshView;
  readonly addressOf: (name: string) => string | undefined;
  readonly survey: PortSurvey;
}

interface Wanted {
  readonly name: string;
  readonly target: MeshTarget;
  readonly host: string;
  readonly port: number;
  readonly protocol: ServiceProtocol;
  readonly isGuest: boolean;
}

interface Open {
  readonly wanted: Wanted;
  readonly listener: ServiceListener;
}

export class VirtualPorts {
  readonly #options: VirtualPortsOptions;
  readonly #resolved: Set<string>;
  /** By HOST:PORT, like #problems. */
  readonly #listeners = new Map<string, Open>();
  readonly #problems = new Map<string, string>();
  /** Listeners that accept no new connections but still serve some. */
  readonly #ending = new Set<ServiceListener>();
  readonly #retry = new Retry(() => this.refresh());
  #turn: Promise<void> = Promise.resolve();
  #followedAt = Number.NEGATIVE_INFINITY;
  #isClosed = false;

  /** `resolved`: the resolvedNames() of an earlier run. */
  constructor(options: VirtualPortsOptions, resolved: Iterable<string>) {
    this.#options = options;
    this.#resolved = new Set(resolved);
  }

  resolvedNames(): readonly string[] {
    return [...this.#resolved];
  }

  /**
   * Opens the ports of a name, as far as possible; false if nothing was attempted. Waits at least a
   * second before retrying.
   */
  async open(name: string): Promise<boolean> {
    if (this.#resolved.has(name)) {
      // Another program may just have resolved the name, so its ports may be opening.
      await this.#turn;
      if (this.isReachable(name) || performance.now() < this.#followedAt + RETRY_MS) return false;
    } else if (this.#resolved.size >= RESOLVED_NAMES_MAX) {
      this.#forgetOldest();
    }
    this.#resolved.add(name);
    await this.refresh();
    return true;
  }

  /** Names of instances change with each deployment and would otherwise accumulate. */
  #forgetOldest(): void {
    const view = this.#options.view();
    const isGone = (name: string) => {
      const target = parseMeshHost(name);
      return target === undefined || !isOffered(target, view);
    };
    const names = [...this.#resolved];
    this.#resolved.delete(names.find(isGone) ?? (names[0] as string));
  }

  /** True if the name's address accepts connections on at least one port of the service. */
  isReachable(name: string): boolean {
    const host = this.#options.addressOf(name);
    const target = parseMeshHost(name);
    if (host === undefined || target === undefined) return false;
    for (const { wanted } of this.#listeners.values()) if (wanted.host === host) return true;
    return this.#instancesOf(target).some((instance) => this.#listensEverywhere(instance));
  }

  /** Updates the listeners to the current view; calls are serialized. */
  refresh(): Promise<void> {
    const turn = this.#turn.then(() => this.#follow());
    this.#turn = turn.catch(() => undefined);
    return turn;
  }

  /** Describes ports that could not be opened. */
  problems(): readonly string[] {
    return [...this.#problems.values()];
  }

  retire(): void {
    for (const { listener } of this.#listeners.values()) listener.retire();
  }

  async stopListening(): Promise<void> {
    this.#isClosed = true;
    await Promise.all(this.#allListeners().map((listener) => listener.stopListening()));
  }

  async drain(): Promise<void> {
    this.#isClosed = true;
    await Promise.all(this.#allListeners().map((listener) => listener.drain()));
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#turn;
    await Promise.all(this.#allListeners().map((listener) => listener.close()));
  }

  #allListeners(): ServiceListener[] {
    return [...[...this.#listeners.values()].map(({ listener }) => listener), ...this.#ending];
  }

  async #follow(): Promise<void> {
    if (this.#isClosed) return;
    this.#followedAt = performance.now();
    const { survey, view } = this.#options;
    survey.release(view());
    await this.#endUnwanted(this.#wanted());
    await survey.test(view());
    const wanted = this.#wanted();
    await this.#endUnwanted(wanted);
    this.#problems.clear();
    for (const [address, each] of wanted) {
      if (this.#listeners.has(address) || this.#isClosed) continue;
      if (this.#listeners.size >= VIRTUAL_PORTS_MAX) {
        this.#problems.set(address, `${each.name}: ${VIRTUAL_PORTS_MAX} ports are open, the limit`);
        break;
      }
      await this.#listen(address, each);
    }
    this.#retry.after(this.#problems.size > 0 && this.#listeners.size < VIRTUAL_PORTS_MAX);
  }

  /** By HOST:PORT. A name whose service temporarily has no instances keeps its ports. */
  #wanted(): Map<string, Wanted> {
    const { addressOf, survey, view } = this.#options;
    const wanted = new Map<string, Wanted>();
    for (const name of this.#resolved) {
      const host = addressOf(name);
      const target = parseMeshHost(name);
      if (host === undefined || target === undefined || !isOffered(target, view())) continue;
      const instances = this.#instancesOf(target);
      const service =
        target.instance === undefined ? view().services.get(target.service) : undefined;
      const declared = service && {
        ports: service.protocol === "actor" ? [...portsOf(service)] : (service.declaredPorts ?? []),
        protocol: service.protocol,
      };
      for (const { ports, protocol } of [declared ?? [], instances].flat()) {
        for (const port of ports) {
          const isGuest = survey.state(port) === "gateway";
          if (!isGuest && survey.state(port) !== "free") continue;
          wanted.set(formatHostPort(host, port), { name, target, host, port, protocol, isGuest });
        }
      }
      if (instances.length > 0) continue;
      for (const [address, open] of this.#listeners) {
        if (open.wanted.name !== name || wanted.has(address)) continue;
        wanted.set(address, {
          ...open.wanted,
          isGuest: survey.state(open.wanted.port) === "gateway",
        });
      }
    }
    return wanted;
  }

  #instancesOf({ service, instance }: MeshTarget): readonly InstanceView[] {
    const instances = this.#options.view().services.get(service)?.instances ?? [];
    return instances.filter((each) => instance === undefined || goesBy(each, instance));
  }

  /** True if the instance runs on this host and has bound its service port on all addresses. */
  #listensEverywhere({ agent, address, ports }: InstanceView): boolean {
    const { survey, view } = this.#options;
    if (agent !== view().self) return false;
    return ownPorts(address).some((port) => ports.includes(port) && survey.state(port) === "taken");
  }

  /** Resolves once their ports are free; their connections may last longer. */
  async #endUnwanted(wanted: ReadonlyMap<string, Wanted>): Promise<void> {
    const stopped: Promise<void>[] = [];
    for (const [address, { wanted: former, listener }] of this.#listeners) {
      const next = wanted.get(address);
      const isSame = next?.name === former.name && next.protocol === former.protocol;
      if (isSame && next.isGuest === former.isGuest) continue;
      this.#listeners.delete(address);
      this.#ending.add(listener);
      stopped.push(listener.stopListening());
      void listener.drain().then(() => this.#ending.delete(listener));
    }
    await Promise.all(stopped);
  }

  async #listen(address: string, wanted: Wanted): Promise<void> {
    const { name, target, host, port, protocol, isGuest } = wanted;
    try {
      const listener = await this.#options.openListener({ host, port }, `name:${name}`, {
        service: target.service,
        instance: target.instance,
        port,
        protocol,
        isGuest,
      });
      this.#listeners.set(address, { wanted, listener });
    } catch (error) {
      const { message, cause } = error as Error;
      const isMissing = (cause as NodeJS.ErrnoException | undefined)?.code === "EADDRNOTAVAIL";
      const remedy = isMissing ? "; `grapevine dns setup` adds the address to this host" : "";
      this.#problems.set(address, `${name}: ${message}${remedy}`);
    }
  }
}
