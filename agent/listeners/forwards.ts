/**
 * Local ports that each lead to one service. Forwards are stored on disk and survive restarts. A
 * forward may be created before its service exists: its listener speaks HTTP, and is replaced if
 * the service turns out to use another protocol.
 */

import { GrapevineError } from "../../core/errors.ts";
import type { ServiceKey, ServiceProtocol } from "../../core/types.ts";
import type { MeshView } from "../../core/view.ts";
import { parseHostPort } from "../../transport/addresses.ts";
import type { AgentState } from "../../transport/storage/state.ts";
import { Retry } from "../retry.ts";
import { Sequencer } from "../sequencer.ts";
import {
  type Forward,
  forwardProtocol,
  type OpenServiceListener,
  type ServiceListener,
} from "./service-listener.ts";

export interface ForwardsOptions {
  readonly openListener: OpenServiceListener;
  readonly state: Pick<AgentState, "forwards" | "putForward" | "deleteForward">;
  readonly view: () => MeshView;
  readonly onChange: (type: "forward.added" | "forward.removed", forward: Forward) => void;
}

/** The record on disk, stored under the listening address. */
interface StoredForward {
  readonly service: ServiceKey;
  /** Null: chosen from the ports of the service. */
  readonly port: number | null;
  readonly protocol: ServiceProtocol;
}

interface Open {
  readonly forward: Forward;
  readonly protocol: ServiceProtocol;
  readonly listener: ServiceListener;
}

export class Forwards {
  readonly #options: ForwardsOptions;
  /** By listening address. */
  readonly #open = new Map<string, Open>();
  /** Changes wait for the disk, and each depends on those before it. */
  readonly #sequencer = new Sequencer();
  readonly #retry = new Retry(() => this.restore());
  /** Why stored forwards are not open, by listening address. */
  readonly #problems = new Map<string, string>();
  #isClosed = false;

  constructor(options: ForwardsOptions) {
    this.#options = options;
  }

  /** Opens the stored forwards; returns those that failed, and why. They are tried again. */
  restore(): Promise<readonly string[]> {
    return this.#sequencer.run("", async () => {
      const problems: string[] = [];
      for (const { key, document } of this.#options.state.forwards()) {
        if (this.#isClosed || this.#open.has(key)) continue;
        const { service, port, protocol: stored } = document as StoredForward;
        const protocol =
          forwardProtocol({ service, port: port ?? undefined }, this.#options.view()) ?? stored;
        try {
          await this.#listen({ service, port: port ?? undefined, listen: key }, protocol);
        } catch (error) {
          this.#problems.set(key, (error as Error).message);
          problems.push(`${key} to ${service}: ${(error as Error).message}`);
        }
      }
      this.#retry.after(problems.length > 0);
      return problems;
    });
  }

  list(): readonly Forward[] {
    return [...[...this.#open.values()].map(({ forward }) => forward), ...this.waiting()];
  }

  /** Stored forwards whose port could not be opened. */
  waiting(): readonly Forward[] {
    return this.#closed().flatMap((forward) => {
      const problem = this.#problems.get(forward.listen);
      return problem === undefined ? [] : [{ ...forward, problem }];
    });
  }

  add(forward: Forward): Promise<{ created: boolean; forward: Forward }> {
    return this.#sequencer.run("", () => this.#add(forward));
  }

  remove(service: ServiceKey, listen: string | undefined): Promise<readonly Forward[]> {
    return this.#sequencer.run("", () => this.#remove(service, listen));
  }

  /** Replaces listeners whose service uses another protocol. */
  onView(view: MeshView): Promise<void> {
    return this.#sequencer.run("", () => this.#follow(view));
  }

  async #add(forward: Forward): Promise<{ created: boolean; forward: Forward }> {
    const known = this.#open.get(forward.listen)?.forward;
    if (known !== undefined) {
      if (known.service === forward.service && known.port === forward.port) {
        return { created: false, forward: known };
      }
      throw new GrapevineError(
        "conflict",
        `${forward.listen} is already forwarded to ${known.service}; remove that forward first`,
      );
    }
    const protocol = forwardProtocol(forward, this.#options.view()) ?? "http";
    const opened = await this.#listen(forward, protocol);
    try {
      await this.#keep(opened, protocol);
    } catch (error) {
      const open = this.#open.get(opened.listen);
      this.#open.delete(opened.listen);
      await open?.listener.close();
      throw error;
    }
    this.#options.onChange("forward.added", opened);
    return { created: true, forward: opened };
  }

  async #remove(service: ServiceKey, listen: string | undefined): Promise<readonly Forward[]> {
    const found = [...this.#open.values()].filter(
      ({ forward }) =>
        forward.service === service && (listen === undefined || forward.listen === listen),
    );
    const kept = this.#closed().filter(
      (forward) =>
        forward.service === service && (listen === undefined || forward.listen === listen),
    );
    if (found.length === 0 && kept.length === 0) {
      const where = listen === undefined ? "" : ` from ${listen}`;
      throw new GrapevineError("not_found", `no forward${where} to ${service} exists`);
    }
    for (const { forward, listener } of found) {
      await this.#options.state.deleteForward(forward.listen);
      this.#open.delete(forward.listen);
      await listener.close();
      this.#options.onChange("forward.removed", forward);
    }
    for (const forward of kept) {
      await this.#options.state.deleteForward(forward.listen);
      this.#problems.delete(forward.listen);
      this.#options.onChange("forward.removed", forward);
    }
    return [...found.map(({ forward }) => forward), ...kept];
  }

  async #follow(view: MeshView): Promise<void> {
    for (const open of [...this.#open.values()]) {
      const protocol = forwardProtocol(open.forward, view) ?? open.protocol;
      if (protocol !== open.protocol) await this.#replace(open, protocol);
    }
  }

  retire(): void {
    for (const { listener } of this.#open.values()) listener.retire();
  }

  async stopListening(): Promise<void> {
    this.#isClosed = true;
    await Promise.all([...this.#open.values()].map(({ listener }) => listener.stopListening()));
  }

  async drain(): Promise<void> {
    this.#isClosed = true;
    await Promise.all([...this.#open.values()].map(({ listener }) => listener.drain()));
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await Promise.all([...this.#open.values()].map(({ listener }) => listener.close()));
  }

  /** Stored forwards that could not be opened. */
  #closed(): Forward[] {
    return this.#options.state
      .forwards()
      .filter(({ key }) => !this.#open.has(key))
      .map(({ key, document }) => {
        const { service, port } = document as StoredForward;
        return { service, port: port ?? undefined, listen: key };
      });
  }

  async #listen(forward: Forward, protocol: ServiceProtocol): Promise<Forward> {
    const address = parseHostPort(forward.listen);
    if (address === undefined) {
      throw new GrapevineError("invalid_argument", `"${forward.listen}" is not HOST:PORT`);
    }
    const { service, port } = forward;
    const target = { service, instance: undefined, port, protocol };
    const name = `forward:${forward.listen}`;
    const listener = await this.#options.openListener(address, name, target);
    const listening = { ...forward, listen: listener.address };
    this.#problems.delete(forward.listen);
    this.#open.set(listening.listen, { forward: listening, protocol, listener });
    return listening;
  }

  async #replace(open: Open, protocol: ServiceProtocol): Promise<void> {
    const { forward, listener } = open;
    this.#open.delete(forward.listen);
    await listener.close();
    // Another program may take the port in between.
    this.#retry.after(true);
    await this.#listen(forward, protocol);
    await this.#keep(forward, protocol);
  }

  async #keep({ service, port, listen }: Forward, protocol: ServiceProtocol): Promise<void> {
    const stored: StoredForward = { service, port: port ?? null, protocol };
    await this.#options.state.putForward(listen, stored);
  }
}
