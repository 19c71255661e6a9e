/** A mesh as the simulation needs it: names resolved, amounts read, and each guess decided. */
import { actorService } from "../core/actors/definition.ts";
import { DEFAULT_NAMESPACE } from "../core/names.ts";
import type { PolicyObject } from "../core/policy.ts";
import type { ServiceKey } from "../core/types.ts";
import * as amounts from "./files/amounts.ts";
import type { MeshFile } from "./files/mesh-file.ts";
import { shortName } from "./files/mesh-rules.ts";
import {
  type Amount,
  type CallSpec,
  type ClientSpec,
  type MeshSpec,
  type RequestSpec,
  readTimeout,
  readWorkers,
  type ServiceSpec,
} from "./files/mesh-schema.ts";
import { timeTable } from "./time-table.ts";

export interface Call {
  /** Its place in the file, such as "web>reviews". */
  readonly name: string;
  /** Selects its draws, which must not depend on the step that it is in. */
  readonly number: number;
  /** A service, or the Gateway of a client. */
  readonly to: string;
  /** The caller's identity. */
  readonly workload: string | undefined;
  readonly times: number;
  readonly writes: number;
  readonly isOptional: boolean;
  readonly timeoutMs: number;
  readonly method: string | undefined;
  readonly path: string;
  /** Names and values in turn. */
  readonly headers: readonly string[];
  readonly gateway?: { readonly key: ServiceKey; readonly host: string };
}

export interface Client {
  /** Several clients may share it; they are then reported together. */
  readonly name: string;
  readonly call: Call;
  readonly perSecond: number;
  readonly via: readonly string[];
}

/** The place of an instance. A host's instances of one service are numbered from 0. */
export interface Slot {
  readonly host: string;
  readonly number: number;
}

export interface Service {
  readonly name: string;
  readonly key: ServiceKey;
  /** Each once. */
  readonly hosts: readonly string[];
  /** The first instance of each host, then the second ones, and so on. */
  readonly slots: readonly Slot[];
  readonly protocol: "http" | "grpc" | "actor";
  readonly port: number;
  readonly passesTrace: boolean;
  readonly timesUs: Float64Array;
  readonly errors: number;
  readonly workers: number;
  readonly keys: number;
  readonly hottest: number;
  /** One step after another; the calls of a step run at the same time. */
  readonly steps: readonly (readonly Call[])[];
}

export interface Guess {
  /** Such as "payments.workers". */
  readonly name: string;
  readonly used: string;
  readonly tried: string;
}

const ONE_WAY = { sameZone: "0.2ms", otherZone: "0.7ms" };
const PORT = 80;

export class Mesh {
  readonly namespace: string;
  readonly zones: ReadonlyMap<string, readonly string[]>;
  readonly hosts: readonly string[];
  readonly oneWayMs: { readonly sameZone: number; readonly otherZone: number };
  readonly clients: readonly Client[];
  readonly services = new Map<string, Service>();
  readonly policies: readonly PolicyObject[];
  readonly guesses: Guess[] = [];
  readonly #spec: MeshSpec;
  readonly #flipped: string | undefined;
  readonly #callNames = new Set<string>();

  /** `flipped`: the guess whose second value is taken. */
  constructor({ spec, policies }: MeshFile, flipped?: string) {
    this.#spec = spec;
    this.#flipped = flipped;
    this.namespace = spec.namespace ?? DEFAULT_NAMESPACE;
    this.zones = new Map(Object.entries(spec.zones));
    this.hosts = [...this.zones.values()].flat();
    this.policies = policies;
    const delayMs = (field: keyof typeof ONE_WAY) =>
      this.#read(`network.${field}`, amounts.durationMs, spec.network?.[field] ?? ONE_WAY[field]);
    this.oneWayMs = { sameZone: delayMs("sameZone"), otherZone: delayMs("otherZone") };
    this.clients = spec.clients.map((client) => this.#client(client));
    for (const [name, service] of Object.entries(spec.services)) {
      this.services.set(this.shortName(name), this.#service(this.shortName(name), service));
    }
  }

  shortName(name: string): string {
    return shortName(this.#spec, name);
  }

  /** The hosts that these names of hosts and zones stand for. */
  hostsAt(...places: readonly string[]): string[] {
    return [...new Set(places.flatMap((place) => this.zones.get(place) ?? place))];
  }

  /** A place that is named twice has two instances; a host that is also in a named zone has one. */
  #slotsAt(places: readonly string[]): Slot[] {
    const mentions = [...Map.groupBy(places, (place) => place)];
    const rounds = Math.max(0, ...mentions.map(([, all]) => all.length));
    return Array.from({ length: rounds }, (_, number) => {
      const left = mentions.flatMap(([place, all]) => (all.length > number ? place : []));
      return this.hostsAt(...left).map((host) => ({ host, number }));
    }).flat();
  }

  #fullName(name: string): ServiceKey {
    return (name.includes("/") ? name : `${this.namespace}/${name}`) as ServiceKey;
  }

  #read(name: string, read: amounts.ReadAmount, value: Amount): number {
    const guess = amounts.readGuess(value);
    if (guess === undefined) return read(value) as number;
    const [used, tried] = guess;
    this.guesses.push({ name, used, tried });
    return read(name === this.#flipped ? tried : used) as number;
  }

  #client(spec: ClientSpec): Client {
    const { gateway, to = gateway as string, workload, host = "localhost" } = spec;
    const call = {
      ...this.#call("clients", workload && this.#fullName(workload), { ...spec, to }),
      ...(gateway !== undefined && { gateway: { key: this.#fullName(gateway), host } }),
    };
    return {
      name: spec.name ?? call.to,
      call,
      perSecond: this.#read(`${call.name}.rate`, amounts.perSecond, spec.rate),
      via: spec.via === undefined ? this.hosts : this.hostsAt(...spec.via),
    };
  }

  #call(from: string, workload: string | undefined, spec: CallSpec & RequestSpec): Call {
    const to = this.shortName(spec.to);
    let name = `${from}>${to}`;
    for (let number = 2; this.#callNames.has(name); number += 1) name = `${from}>${to}#${number}`;
    this.#callNames.add(name);
    return {
      name,
      number: this.#callNames.size,
      to,
      workload,
      times: this.#read(`${name}.times`, amounts.factor, spec.times ?? 1),
      writes: this.#read(`${name}.writes`, amounts.share, spec.writes ?? 0),
      isOptional: this.#read(`${name}.optional`, amounts.flag, spec.optional ?? false) === 1,
      timeoutMs: this.#read(`${name}.timeout`, readTimeout, spec.timeout ?? "none"),
      method: spec.method,
      path: spec.path ?? "/",
      headers: Object.entries(spec.headers ?? {}).flat(),
    };
  }

  #service(name: string, spec: ServiceSpec): Service {
    const { time = 0, actor } = spec;
    const key = this.#fullName(name);
    const times = typeof time === "object" ? Object.entries(time) : [["", time] as const];
    const quantiles = times.map(([percentile, value]) => ({
      share: Number(percentile.slice(1) || 50) / 100,
      ms: this.#read(`${name}.time${percentile && `.${percentile}`}`, amounts.durationMs, value),
    }));
    const callOf = (call: string | CallSpec) =>
      this.#call(name, key, typeof call === "string" ? { to: call } : call);
    return {
      name,
      key: actor === undefined ? key : actorService(key),
      hosts: this.hostsAt(...spec.hosts),
      slots: this.#slotsAt(spec.hosts),
      protocol: actor === undefined ? (spec.protocol ?? "http") : "actor",
      port: spec.port ?? PORT,
      passesTrace: this.#read(`${name}.traceparent`, amounts.flag, spec.traceparent ?? false) === 1,
      timesUs: timeTable(quantiles),
      errors: this.#read(`${name}.errors`, amounts.share, spec.errors ?? 0),
      workers: this.#read(`${name}.workers`, readWorkers, spec.workers ?? "unlimited"),
      keys: this.#read(`${name}.actor.keys`, amounts.count, actor?.keys ?? 0),
      hottest: this.#read(`${name}.actor.hottest`, amounts.share, actor?.hottest ?? 0),
      steps: (spec.calls ?? []).flatMap((step, at) => {
        if (typeof step === "string" || !("parallel" in step)) return [[callOf(step)]];
        const calls = step.parallel.map(callOf);
        const field = `${name}.calls[${at}].sequential`;
        const isSequential = this.#read(field, amounts.flag, step.sequential ?? false) === 1;
        return isSequential ? calls.map((call) => [call]) : [calls];
      }),
    };
  }
}
