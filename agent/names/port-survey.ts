/**
 * Determines which ports the agent may open on its virtual addresses. A program that listens on all
 * addresses and an agent that listens on a virtual one cannot share a port: the second to bind it
 * fails. The program must always win, even if both start at boot or the program restarts. So the
 * agent avoids a taken port until it has been free for a minute or the configuration is reloaded,
 * and releases a port that a local instance may be about to bind until the instance listens.
 */
import { createServer } from "node:net";
import { type MeshView, portsOf } from "../../core/view.ts";

export type PortState =
  | "free"
  /** Another program listens on this port on all addresses. */
  | "taken"
  /** A Gateway of this agent listens on all addresses, and passes on the connections to names. */
  | "gateway"
  /** Below 1024, and the agent lacks the privilege. */
  | "forbidden";

/** Longer than a program takes to restart. */
const RESERVED_MS = 60_000;

export class PortSurvey {
  readonly #spareAddress: string;
  readonly #states = new Map<number, PortState>();
  /** Ports that an instance on this host has bound without taking the virtual addresses. */
  readonly #shared = new Set<number>();
  /** Since when taken ports have been found free. */
  readonly #freeSince = new Map<number, number>();

  /** `taken`: the takenPorts() of an earlier run. */
  constructor(spareAddress: string, taken: Iterable<number>) {
    this.#spareAddress = spareAddress;
    for (const port of taken) this.#states.set(port, "taken");
  }

  /** Undefined: not tested yet, or released for an instance that is starting. */
  state(port: number): PortState | undefined {
    return this.#states.get(port);
  }

  takenPorts(): number[] {
    return [...this.#states].flatMap(([port, state]) => (state === "taken" ? [port] : []));
  }

  /** Replaces the ports that Gateways have. Those that they give up are tested again. */
  setGatewayPorts(ports: ReadonlySet<number>): void {
    for (const [port, state] of this.#states) if (state === "gateway") this.#states.delete(port);
    for (const port of ports) this.#states.set(port, "gateway");
  }

  /** Releases the ports of instances that are starting on this host. */
  release(view: MeshView): void {
    for (const port of instancePorts(view, "failing")) {
      if (this.#states.get(port) === "free" && !this.#shared.has(port)) this.#states.delete(port);
    }
  }

  /** Tests all service ports in the mesh whose state is unknown. */
  async test(view: MeshView): Promise<void> {
    const starting = instancePorts(view, "failing");
    const running = instancePorts(view, "passing");
    for (const port of offeredPorts(view)) {
      if (starting.has(port) && !this.#shared.has(port)) continue;
      const tested = this.#states.get(port) ?? (await tryPort(this.#spareAddress, port));
      // A Gateway may have claimed the port during the test.
      const state = this.#states.get(port) ?? tested;
      this.#states.set(port, state);
      if (state === "free" && running.has(port)) this.#shared.add(port);
    }
  }

  /** Tests the taken ports; true if one has been free for long enough. Those of instances stay reserved. */
  async reclaim(view: MeshView, nowMs: number): Promise<boolean> {
    const reserved = new Set([
      ...instancePorts(view, "failing"),
      ...instancePorts(view, "passing"),
    ]);
    let hasReclaimed = false;
    for (const port of this.takenPorts()) {
      const since = this.#freeSince.get(port) ?? nowMs;
      this.#freeSince.delete(port);
      if (reserved.has(port) || (await tryPort(this.#spareAddress, port)) !== "free") continue;
      if (nowMs - since < RESERVED_MS) this.#freeSince.set(port, since);
      else if (this.#states.get(port) === "taken") hasReclaimed = this.#states.delete(port);
    }
    return hasReclaimed;
  }

  /** Makes the next test retry ports that were not free. */
  forgetTaken(): void {
    for (const [port, state] of this.#states) {
      if (state === "taken" || state === "forbidden") this.#states.delete(port);
    }
  }
}

function offeredPorts(view: MeshView): Set<number> {
  const ports = new Set<number>();
  for (const service of view.services.values()) {
    for (const port of portsOf(service)) ports.add(port);
  }
  return ports;
}

/** The ports of local instances with the given health. */
function instancePorts(view: MeshView, health: "passing" | "failing"): Set<number> {
  const ports = new Set<number>();
  for (const { instances } of view.services.values()) {
    for (const instance of instances) {
      if (instance.agent !== view.self || instance.health !== health) continue;
      for (const port of ownPorts(instance.address)) ports.add(port);
    }
  }
  return ports;
}

/** The ports in "127.0.0.1:8080,[::1]:9090". */
export function ownPorts(address: string): number[] {
  return [...address.matchAll(/:(\d+)(?=,|$)/g)].map(([, port]) => Number(port));
}

/** Briefly binds the port on an address that is not assigned to a name. */
function tryPort(host: string, port: number): Promise<PortState> {
  return new Promise((resolve) => {
    const server = createServer((socket) => socket.destroy());
    server.once("error", ({ code }: NodeJS.ErrnoException) => {
      // Other errors, such as an unavailable address, are reported when a name is opened.
      resolve(code === "EADDRINUSE" ? "taken" : code === "EACCES" ? "forbidden" : "free");
    });
    server.listen({ host, port, exclusive: true }, () => server.close(() => resolve("free")));
  });
}
