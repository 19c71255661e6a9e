/**
 * Other agents learn of a change a moment after this one, and send calls until then. What they may still
 * call is therefore served for a while after it has gone from the cluster's objects. Pure.
 */
import { ADDRESSES_TAG } from "../../../policies/network/contract.ts";
import type { Registration } from "../../registrations/registration.ts";
import { PORTS_PER_INSTANCE_MAX } from "../../registrations/schema.ts";
import { PORTS_TAG } from "./instances.ts";

const LINGER_MS = 10_000;

export class Lingering<Item> {
  #present: ReadonlyMap<string, Item> = new Map();
  readonly #gone = new Map<string, { readonly item: Item; readonly untilMs: number }>();

  /** Returns the items that have gone lately. */
  update(present: ReadonlyMap<string, Item>, nowMs: number): Item[] {
    for (const [key, item] of this.#present) {
      if (!present.has(key)) this.#gone.set(key, { item, untilMs: nowMs + LINGER_MS });
    }
    this.#present = present;
    for (const [key, { untilMs }] of this.#gone) {
      if (present.has(key) || nowMs >= untilMs) this.#gone.delete(key);
    }
    return [...this.#gone.values()].map(({ item }) => item);
  }
}

interface DirectPort {
  readonly uid: string;
  readonly instance: Registration;
  readonly port: Registration["ports"][number];
}

/** The ports that callers dial at a pod's address. No retry at another pod could save a call to these. */
export class LingeringPorts {
  readonly #lingering = new Lingering<DirectPort>();

  /** Takes and returns the instances of each pod, by its UID. What it adds attracts no further calls. */
  extend(
    pods: ReadonlyMap<string, readonly Registration[]>,
    nowMs: number,
  ): Map<string, readonly Registration[]> {
    const present = new Map<string, DirectPort>();
    for (const [uid, instances] of pods) {
      for (const instance of instances.filter(isDirect)) {
        for (const port of instance.ports) {
          present.set(`${uid} ${instance.name} ${port.servicePort}`, { uid, instance, port });
        }
      }
    }
    const extended = new Map(pods);
    for (const gone of this.#lingering.update(present, nowMs)) {
      const instances = extended.get(gone.uid);
      if (instances !== undefined) extended.set(gone.uid, withPort(instances, gone));
    }
    return extended;
  }
}

function isDirect({ tags }: Registration): boolean {
  return ADDRESSES_TAG in tags;
}

function withPort(instances: readonly Registration[], { instance, port }: DirectPort) {
  const same = instances.find(({ name, id }) => name === instance.name && id === instance.id);
  if (same === undefined) {
    const { [PORTS_TAG]: _, ...tags } = instance.tags;
    return [...instances, { ...instance, ports: [port], tags, weight: 0 }];
  }
  if (!isDirect(same) || same.ports.length === PORTS_PER_INSTANCE_MAX) return instances;
  return instances.with(instances.indexOf(same), { ...same, ports: [...same.ports, port] });
}
