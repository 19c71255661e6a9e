/**
 * Instances, or the whole host, that an operator has taken out of service. The state is stored by
 * the instance's name, not with its registration: a program that registers again after an upgrade
 * receives no requests until the operator ends the maintenance.
 */
import { GrapevineError } from "../../core/errors.ts";
import { DEREGISTER_MS_MAX, INSTANCES_PER_AGENT_MAX } from "../../core/limits.ts";
import type { Clock } from "../../core/seams.ts";
import type { Millis, ServiceKey } from "../../core/types.ts";
import type { InstanceEntry } from "../../membership/directory/document.ts";
import { instanceKey } from "../../membership/directory/document-fields.ts";
import type { AgentState } from "../../transport/storage/state.ts";
import { Sequencer } from "../sequencer.ts";
import { isPublishable } from "./capacity.ts";
import type { RegistrationsChange } from "./registrations.ts";

/** Something in maintenance: an instance on this agent, or the whole host if both are null. */
export interface OutOfService {
  readonly service: ServiceKey | null;
  readonly instance: string | null;
  /** "" if none was given. */
  readonly reason: string;
}

export interface MaintenanceOptions {
  readonly clock: Clock;
  readonly state: Pick<AgentState, "maintenance" | "putMaintenance">;
  /** Publishes the instances; `host` is the reason if the whole host is in maintenance. */
  readonly offer: (
    entries: readonly InstanceEntry[],
    failing: readonly string[],
    host: string | undefined,
  ) => void;
  /** Requests in flight at an instance, or on the whole host. */
  readonly inFlight: (service: ServiceKey | null, instance: string | null) => number;
  /** Requests in flight at an instance, without idle streams. */
  readonly active: (service: ServiceKey, instance: string) => number;
  /** Resolves once the data threads know the instances offered last, or after the timeout. */
  readonly settled: (timeoutMs: number) => Promise<void>;
}

type Place = Pick<OutOfService, "service" | "instance">;

const DRAIN_CHECK_MS = 20;
/** Idle streams do not end by themselves, so deregistering waits less for them. */
const DEREGISTER_IDLE_MS = 1_000;

export class Maintenance {
  readonly #options: MaintenanceOptions;
  /** Reasons by "namespace/name/id", the host's under "". */
  readonly #reasons: Map<string, string>;
  /** Each change contains those before it. */
  readonly #sequencer = new Sequencer();
  #registered: RegistrationsChange = { entries: [], failing: [] };
  /** The instances last published as unusable. */
  #avoided: readonly string[] = [];

  constructor(options: MaintenanceOptions) {
    this.#options = options;
    this.#reasons = new Map(Object.entries(options.state.maintenance()));
  }

  /** Publishes the registrations, marking those in maintenance. */
  onRegistrations(change: RegistrationsChange): void {
    this.#registered = change;
    this.#offer();
  }

  list(): readonly OutOfService[] {
    return [...this.#reasons].map(([key, reason]) => {
      const slash = key.lastIndexOf("/");
      if (slash < 0) return { service: null, instance: null, reason };
      return { service: key.slice(0, slash) as ServiceKey, instance: key.slice(slash + 1), reason };
    });
  }

  covers(service: ServiceKey, instance: string): boolean {
    if (this.#reasons.size === 0) return false;
    return this.#reasons.has("") || this.#reasons.has(keyOf({ service, instance }));
  }

  /** Resolves once it is stored on disk and published. */
  begin(place: Place, reason: string): Promise<void> {
    return this.#sequencer.run("", () => this.#begin(keyOf(place), reason));
  }

  end(place: Place): Promise<void> {
    return this.#sequencer.run("", async () => {
      const rest = new Map(this.#reasons);
      if (!rest.delete(keyOf(place))) return;
      await this.#change(rest);
      this.#offer();
    });
  }

  async #begin(key: string, reason: string): Promise<void> {
    if (this.#reasons.size > INSTANCES_PER_AGENT_MAX && !this.#reasons.has(key)) {
      const remedy = "end the maintenance of removed instances, which `grapevine status` lists";
      throw new GrapevineError("too_large", `too many instances are in maintenance: ${remedy}`);
    }
    await this.#change(new Map(this.#reasons).set(key, reason));
    this.#offer(true);
  }

  /** Resolves once drained or after `timeoutMs`, with the number of requests still in flight. */
  drained({ service, instance }: Place, timeoutMs: number): Promise<number> {
    return this.#untilNone(() => this.#options.inFlight(service, instance), timeoutMs);
  }

  /**
   * Resolves once the program of a deregistered instance may stop. A server that stops resets the
   * connections that it has not read yet, and only a response proves that it has read one.
   */
  async released(service: ServiceKey, instance: string): Promise<void> {
    const { clock, inFlight, active } = this.#options;
    const idleUntil = clock.now() + DEREGISTER_IDLE_MS;
    const count = () => (clock.now() < idleUntil ? inFlight : active)(service, instance);
    await this.#untilNone(count, DEREGISTER_MS_MAX);
  }

  async #untilNone(count: () => number, timeoutMs: number): Promise<number> {
    const { clock, settled } = this.#options;
    const until = clock.now() + timeoutMs;
    await settled(timeoutMs);
    for (;;) {
      const running = count();
      if (running === 0 || clock.now() >= until) return running;
      await new Promise<void>((resolve) => {
        clock.at((clock.now() + DRAIN_CHECK_MS) as Millis, resolve);
      });
    }
  }

  async #change(reasons: ReadonlyMap<string, string>): Promise<void> {
    await this.#options.state.putMaintenance(Object.fromEntries(reasons));
    this.#reasons.clear();
    for (const [key, reason] of reasons) this.#reasons.set(key, reason);
  }

  /**
   * Agents that do not support maintenance must avoid these instances too, so they are also
   * published as failing. With `isNew`, the maintenance marks are published first, so that other
   * agents do not mistake it for a failure.
   */
  #offer(isNew = false): void {
    const { entries, failing } = this.#registered;
    const host = this.#reasons.get("");
    const isKept = (entry: InstanceEntry) =>
      host !== undefined || this.#reasons.has(instanceKey(entry));
    const avoided = [...new Set([...failing, ...entries.filter(isKept).map(instanceKey)])];
    const marked = entries.map((entry) => {
      const maintenance = this.#reasons.get(instanceKey(entry));
      return maintenance === undefined ? entry : { ...entry, maintenance };
    });
    const { offer } = this.#options;
    if (this.#reasons.size > 0 && !isPublishable(marked, host)) {
      offer(entries, avoided, undefined);
      return;
    }
    if (isNew) offer(marked, this.#avoided, host);
    offer(marked, avoided, host);
    this.#avoided = avoided;
  }
}

function keyOf({ service, instance }: Place): string {
  return service === null ? "" : `${service}/${instance}`;
}
