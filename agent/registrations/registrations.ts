/**
 * The instances registered with this agent. A registration is acknowledged only after it is stored
 * on disk and `onChange` has published it. Registrations with a lease are not stored, nor are those
 * declared in the configuration file. The data path looks up the targets of instances here.
 */
import { GrapevineError } from "../../core/errors.ts";
import { isLabel } from "../../core/names.ts";
import type { Clock, Random } from "../../core/seams.ts";
import type { InstanceHealth, ServiceKey } from "../../core/types.ts";
import type { InstanceEntry } from "../../membership/directory/document.ts";
import type { LocalHealth } from "../../node/lapses.ts";
import { Sequencer } from "../sequencer.ts";
import { Capacity } from "./capacity.ts";
import type { CheckStatus } from "./checks/check-state.ts";
import { HealthChecks } from "./checks/health-checks.ts";
import { type RunCheck, runCheck } from "./checks/run-check.ts";
import { Leases } from "./leases.ts";
import type { LocalTarget, RegisteredPort, Registration } from "./registration.ts";
import { defaultInstanceId } from "./registration.ts";
import type { Origin, RegisteredInstance, Row, ServedInstance } from "./row.ts";
import { createRow, describeRow, hasSameCheck, isSameRow, keyOf } from "./row.ts";
import type { RegistrationStore } from "./store.ts";
import { guardOf, readStored, writeStored } from "./stored.ts";
import { limitPorts, limitStoredPorts, type TargetLimits } from "./target-limits.ts";

export interface RegistrationsChange {
  /** All instances, sorted by namespace, name and id. */
  readonly entries: readonly InstanceEntry[];
  /** "namespace/name/id" of instances that fail their checks, sorted. */
  readonly failing: readonly string[];
}

export type RegistrationEvent =
  | { readonly type: "registered" | "updated" | "deregistered" | "expired"; readonly key: string }
  /** It is on disk, but not permitted by the agent's current configuration. */
  | { readonly type: "refused"; readonly key: string; readonly message: string }
  | {
      readonly type: "health";
      readonly key: string;
      readonly health: InstanceHealth;
      readonly message: string;
    };

export interface RegistrationsOptions {
  readonly clock: Clock;
  readonly random: Random;
  readonly store: RegistrationStore;
  /** The agent's name, for default instance ids. */
  readonly agentName: string;
  /** Allows exec checks over the local API; those in the configuration are always allowed. */
  readonly allowExecChecks: boolean;
  /** Limits for registrations over the local API; the configuration may use any target. */
  readonly targetLimits?: TargetLimits | undefined;
  /** Receives changes before they are acknowledged, batched per turn of the event loop. */
  readonly onChange: (change: RegistrationsChange) => void;
  readonly onEvent?: (event: RegistrationEvent) => void;
  /** Replaces the real checks in tests. */
  readonly runCheck?: RunCheck;
}

export class Registrations {
  readonly #options: RegistrationsOptions;
  readonly #checks: HealthChecks;
  readonly #rows = new Map<string, Row>();
  /** The same rows by service and id: every request looks for one, without making a key. */
  readonly #byService = new Map<ServiceKey, Map<string, Row>>();
  readonly #capacity = new Capacity();
  readonly #sequencer = new Sequencer();
  readonly #leases: Leases;
  #published: Promise<void> | undefined;
  #closed = false;

  constructor(options: RegistrationsOptions) {
    this.#options = options;
    this.#checks = new HealthChecks({
      clock: options.clock,
      random: options.random,
      runCheck: options.runCheck ?? runCheck,
      onChange: (key, status) => this.#onHealth(key, status),
    });
    this.#leases = new Leases(options.clock, (key) => this.#onExpired(key));
  }

  /**
   * Restores registrations from disk and calls onChange once, even without any. Returns the keys of
   * those that cannot be read or published; they stay on disk but are not used.
   */
  async restore(): Promise<readonly string[]> {
    const unreadable: string[] = [];
    for (const [key, value] of this.#options.store.all()) {
      const stored = readStored(value);
      const row = stored === undefined ? undefined : this.#rowFromDisk(key, stored);
      if (stored === undefined || row === undefined) {
        unreadable.push(key);
        continue;
      }
      this.#apply(row);
      if (guardOf(stored) === guardOf(row.registration)) continue;
      // A disk that is full must not prevent the start; the next one writes the guard again.
      await this.#sequencer.run(key, () => this.#write(row)).catch(() => {});
    }
    await this.#publish();
    return unreadable;
  }

  /**
   * Registers or updates an instance. Resolves once it is durable and published. Throws
   * `forbidden`, `too_large` or `conflict` without changing anything.
   */
  async register(
    registration: Registration,
  ): Promise<{ created: boolean; instance: RegisteredInstance }> {
    this.#checkExec(registration);
    const id = registration.id ?? defaultInstanceId(this.#options.agentName, registration.ports);
    if (!isLabel(id)) {
      throw new GrapevineError(
        "invalid_argument",
        `"${id}" is not a DNS label: set an instance id, because none can be derived from the ` +
          "agent's name",
      );
    }
    const row = this.#row(registration, id, "api");
    this.#capacity.claim(row, this.#rows);
    return await this.#sequencer.run(row.key, async () => {
      try {
        refuseUnlessFromApi(this.#rows.get(row.key), "change");
        await this.#write(row);
        const created = this.#apply(row);
        this.#options.onEvent?.({ type: created ? "registered" : "updated", key: row.key });
        await this.#publish();
        return { created, instance: this.#describe(this.#rows.get(row.key) ?? row) };
      } finally {
        this.#capacity.release(row.key);
      }
    });
  }

  /** Throws `not_found`, or `conflict` if the instance is declared in the configuration. */
  async deregister(service: ServiceKey, id: string): Promise<RegisteredInstance> {
    const key = `${service}/${id}`;
    return await this.#sequencer.run(key, async () => {
      const row = this.#find(service, id);
      refuseUnlessFromApi(row, "remove");
      const instance = this.#describe(row);
      await this.#options.store.delete(key);
      this.#drop(row);
      this.#options.onEvent?.({ type: "deregistered", key });
      await this.#publish();
      return instance;
    });
  }

  /**
   * Replaces the declared instances. They take precedence over instances registered over the local
   * API with the same id, which are deleted from disk.
   */
  async declare(declared: readonly Registration[]): Promise<void> {
    const rows = declared.map((registration) => {
      const id = registration.id ?? defaultInstanceId(this.#options.agentName, registration.ports);
      return this.#row(registration, id, "config");
    });
    const keys = new Set(rows.map((row) => row.key));
    if (keys.size !== rows.length) {
      throw new GrapevineError("config_invalid", "the configuration declares an instance twice");
    }
    this.#claimAll(rows);
    for (const row of [...this.#rows.values()]) {
      if (row.origin === "config" && !keys.has(row.key)) {
        this.#drop(row);
        this.#options.onEvent?.({ type: "deregistered", key: row.key });
      }
    }
    await Promise.all(
      rows.map((row) =>
        this.#sequencer.run(row.key, async () => {
          try {
            const earlier = this.#rows.get(row.key);
            if (earlier !== undefined && isSameRow(earlier, row)) return;
            await this.#options.store.delete(row.key);
            const created = this.#apply(row);
            this.#options.onEvent?.({ type: created ? "registered" : "updated", key: row.key });
          } finally {
            this.#capacity.release(row.key);
          }
        }),
      ),
    );
    await this.#publish();
  }

  /**
   * Replaces the instances of containers or pods, which are not stored. Resolves once they are published, with
   * those that are refused and why; the others are not affected.
   */
  async offer(offered: readonly Registration[]): Promise<Map<Registration, string>> {
    const rows = new Map<Registration, Row>();
    for (const each of offered) {
      const id = each.id ?? defaultInstanceId(this.#options.agentName, each.ports);
      rows.set(each, this.#row(each, id, "platform"));
    }
    const keys = new Set([...rows.values()].map(({ key }) => key));
    const gone = [...this.#rows.values()].filter(
      (row) => row.origin === "platform" && !keys.has(row.key),
    );
    for (const row of gone) {
      this.#drop(row);
      this.#options.onEvent?.({ type: "deregistered", key: row.key });
    }
    const refused = new Map<Registration, string>();
    let isChanged = gone.length > 0;
    for (const [registration, row] of rows) {
      try {
        if (!keys.delete(row.key))
          throw new GrapevineError("conflict", `${row.key} is offered twice`);
        if (this.#take(row)) isChanged = true;
      } catch (error) {
        if (!(error instanceof GrapevineError)) throw error;
        refused.set(registration, error.message);
      }
    }
    await (isChanged ? this.#publish() : this.#published);
    return refused;
  }

  /** False if nothing changes. Throws `conflict` or `too_large`. */
  #take(row: Row): boolean {
    const earlier = this.#rows.get(row.key);
    if (earlier !== undefined && isSameRow(earlier, row)) return false;
    if (earlier !== undefined && earlier.origin !== "platform") {
      throw new GrapevineError("conflict", `${row.key} is registered with this agent already`);
    }
    this.#capacity.claim(row, this.#rows);
    this.#capacity.release(row.key);
    const created = this.#apply(row);
    this.#options.onEvent?.({ type: created ? "registered" : "updated", key: row.key });
    return true;
  }

  /**
   * Handles a health report from the application: renews the lease and updates the ttl check.
   * Throws `not_found`, or `invalid_argument` if there is neither a lease nor a ttl check.
   */
  report(service: ServiceKey, id: string, ok: boolean, message = ""): RegisteredInstance {
    const row = this.#find(service, id);
    const said = message === "" ? (ok ? "reported as passing" : "reported as failing") : message;
    const fed = this.#checks.report(row.key, ok, said);
    const renewed = row.registration.leaseMs !== undefined && ok;
    if (renewed) this.#leases.start(row.key, row.registration.leaseMs);
    if (!fed && !renewed) {
      const needs = ok ? "a ttl check or a lease" : "a ttl check";
      throw new GrapevineError(
        "invalid_argument",
        `${row.key} does not take reports: register it with ${needs}`,
      );
    }
    return this.#describe(row);
  }

  /** The target of a service port; undefined if it is not registered here. */
  target(service: ServiceKey, instance: string, port: number): LocalTarget | undefined {
    const row = this.#byService.get(service)?.get(instance);
    if (row === undefined) return undefined;
    for (const registered of row.registration.ports) {
      if (registered.servicePort === port) return registered.target;
    }
    return undefined;
  }

  /** What data threads need to know of all instances. */
  targets(): { readonly served: ServedInstance; readonly ports: readonly RegisteredPort[] }[] {
    return [...this.#rows.values()].map(({ served, registration: { ports } }) => ({
      served,
      ports,
    }));
  }

  /** Called for every request, so it allocates nothing. */
  served(service: ServiceKey, instance: string): ServedInstance | undefined {
    return this.#byService.get(service)?.get(instance)?.served;
  }

  healthOf(service: ServiceKey, instance: string): LocalHealth {
    const row = this.#byService.get(service)?.get(instance);
    if (row?.registration.check === undefined) return "passing";
    const { health, checked } = this.#statusOf(row);
    return checked === undefined ? "unchecked" : health;
  }

  get(service: ServiceKey, instance: string): RegisteredInstance | undefined {
    const row = this.#rows.get(`${service}/${instance}`);
    return row === undefined ? undefined : this.#describe(row);
  }

  /** Sorted by namespace, name and id. */
  list(): readonly RegisteredInstance[] {
    return this.#sorted().map((row) => this.#describe(row));
  }

  /** Stops all checks and leases; registrations stay on disk. Resolves after pending writes. */
  async close(): Promise<void> {
    this.#closed = true;
    this.#checks.close();
    this.#leases.endAll();
    await this.#sequencer.whenIdle();
    this.#checks.close();
    this.#leases.endAll();
  }

  /** Claims capacity for all rows, or throws and claims none. */
  #claimAll(rows: readonly Row[]): void {
    const claimed: Row[] = [];
    try {
      for (const row of rows) {
        this.#capacity.claim(row, this.#rows);
        claimed.push(row);
      }
    } catch (error) {
      for (const row of claimed) this.#capacity.release(row.key);
      throw error;
    }
  }

  #checkExec(registration: Registration): void {
    if (registration.check?.type === "exec" && !this.#options.allowExecChecks) {
      const remedy =
        "start the agent with --enable-exec-checks, or declare it in the configuration";
      throw new GrapevineError(
        "forbidden",
        `exec checks are not allowed over the local API: ${remedy}`,
      );
    }
  }

  #rowFromDisk(key: string, stored: Registration): Row | undefined {
    const { id } = stored;
    if (id === undefined || keyOf(stored, id) !== key) return undefined;
    try {
      const row = this.#row(stored, id, "api", limitStoredPorts);
      this.#capacity.claim(row, this.#rows);
      this.#capacity.release(key);
      return row;
    } catch (error) {
      if (!(error instanceof GrapevineError)) throw error;
      this.#options.onEvent?.({ type: "refused", key, message: error.message });
      return undefined;
    }
  }

  /** Throws `forbidden` for a target that is not allowed over the local API. */
  #row(given: Registration, id: string, origin: Origin, limit = limitPorts): Row {
    const { targetLimits } = this.#options;
    const isLimited = origin === "api" && targetLimits !== undefined;
    const ports = isLimited ? limit(given.ports, targetLimits) : given.ports;
    const since = this.#rows.get(keyOf(given, id))?.since ?? this.#options.clock.now();
    return createRow({ ...given, ports }, id, origin, since);
  }

  async #write(row: Row): Promise<void> {
    const { store } = this.#options;
    if (row.registration.leaseMs !== undefined) {
      if (this.#rows.get(row.key)?.registration.leaseMs === undefined) await store.delete(row.key);
      return;
    }
    await store.put(row.key, writeStored({ ...row.registration, id: row.id }));
  }

  /**
   * True if the instance is new. An unchanged check keeps its state, so that updates do not cause
   * flapping.
   */
  #apply(row: Row): boolean {
    const earlier = this.#rows.get(row.key);
    this.#leases.end(row.key);
    this.#rows.set(row.key, row);
    const { service } = row.served;
    const ofService = this.#byService.get(service) ?? new Map<string, Row>();
    this.#byService.set(service, ofService.set(row.id, row));
    if (this.#closed) return earlier === undefined;
    this.#leases.start(row.key, row.registration.leaseMs);
    const { check, ports, protocol } = row.registration;
    const first = ports[0];
    if (check === undefined || first === undefined || !this.#mayRun(row)) {
      this.#checks.remove(row.key);
    } else if (earlier === undefined || !hasSameCheck(earlier, row)) {
      const service = `${row.registration.namespace}/${row.registration.name}`;
      this.#checks.add(row.key, {
        spec: check,
        target: first.target,
        protocol,
        service,
        instance: row.id,
      });
    }
    return earlier === undefined;
  }

  /** A stored exec check runs only if the agent still allows exec checks. */
  #mayRun({ registration, origin }: Row): boolean {
    const { allowExecChecks } = this.#options;
    return registration.check?.type !== "exec" || origin === "config" || allowExecChecks;
  }

  #drop(row: Row): void {
    this.#leases.end(row.key);
    this.#checks.remove(row.key);
    this.#rows.delete(row.key);
    const { service } = row.served;
    const ofService = this.#byService.get(service);
    ofService?.delete(row.id);
    if (ofService?.size === 0) this.#byService.delete(service);
  }

  #onExpired(key: string): void {
    const row = this.#rows.get(key);
    if (row === undefined) return;
    this.#drop(row);
    this.#options.onEvent?.({ type: "expired", key });
    void this.#publish();
  }

  #onHealth(key: string, status: CheckStatus): void {
    const { health, message } = status;
    this.#options.onEvent?.({ type: "health", key, health, message });
    void this.#publish();
  }

  #find(service: ServiceKey, id: string): Row {
    const row = this.#rows.get(`${service}/${id}`);
    if (row === undefined) {
      const elsewhere = "use the agent where it is registered";
      throw new GrapevineError(
        "not_found",
        `no instance "${id}" of ${service} is registered with this agent; ${elsewhere}`,
      );
    }
    return row;
  }

  #describe(row: Row): RegisteredInstance {
    const hasCheck = row.registration.check !== undefined;
    return describeRow(row, hasCheck ? this.#statusOf(row) : undefined);
  }

  #statusOf(row: Row): CheckStatus {
    const message = "exec checks are not enabled: start the agent with --enable-exec-checks";
    const { since } = row;
    const unknown: CheckStatus = { health: "failing", message, since, checked: undefined };
    return this.#checks.status(row.key) ?? unknown;
  }

  #sorted(): Row[] {
    return [...this.#rows.values()].sort((left, right) => (left.key < right.key ? -1 : 1));
  }

  /** Calls onChange at the end of this event-loop turn, then resolves. */
  #publish(): Promise<void> {
    this.#published ??= new Promise((resolve, reject) => {
      setImmediate(() => {
        this.#published = undefined;
        try {
          if (!this.#closed) this.#options.onChange(this.#change());
          resolve();
        } catch (error) {
          reject(error);
        }
      });
    });
    return this.#published;
  }

  #change(): RegistrationsChange {
    const rows = this.#sorted();
    const failing = rows.filter(
      (row) => row.registration.check !== undefined && this.#statusOf(row).health === "failing",
    );
    return { entries: rows.map((row) => row.entry), failing: failing.map((row) => row.key) };
  }
}

function refuseUnlessFromApi(row: Row | undefined, verb: string): void {
  if (row === undefined || row.origin === "api") return;
  const message =
    row.origin === "config"
      ? `${row.key} is declared in the agent's configuration; ${verb} it there, then reload`
      : `${row.key} is a container or a pod; ${verb} that instead`;
  throw new GrapevineError("conflict", message);
}
