/**
 * Instances that have left the view: those of a dead node do so just when they matter. They are
 * remembered for ten minutes, and for as long as their node is dead.
 */
import type { InstanceView, MeshView } from "../core/view.ts";

const KEPT_MS = 10 * 60_000;
const GONE_MAX = 5_000;

export interface GoneInstance {
  readonly instance: InstanceView;
  /** Unix milliseconds. */
  readonly goneAt: number;
  /** It left with its node, and was not deregistered. */
  readonly isWithNode: boolean;
}

export class Roster {
  /** By service, instance and agent; the earliest first. */
  readonly #gone = new Map<string, GoneInstance>();

  gone(): Iterable<GoneInstance> {
    return this.#gone.values();
  }

  onView(after: MeshView, before: MeshView, wallMs: number): void {
    if (after.services === before.services) return;
    for (const [key, service] of before.services) {
      const later = after.services.get(key);
      if (later === service) continue;
      const present = new Set(later?.instances.map(placeOf));
      for (const instance of service.instances) {
        if (!present.has(placeOf(instance))) this.#add(instance, after, wallMs);
      }
    }
    if (this.#gone.size > 0) this.#prune(after, wallMs);
  }

  #add(instance: InstanceView, view: MeshView, wallMs: number): void {
    const place = placeOf(instance);
    const state = view.members.get(instance.agent)?.state;
    this.#gone.delete(place);
    this.#gone.set(place, {
      instance,
      goneAt: wallMs,
      isWithNode: state !== "alive" && state !== "suspect",
    });
  }

  #prune(view: MeshView, wallMs: number): void {
    for (const [place, { instance, goneAt, isWithNode }] of this.#gone) {
      const isHeld = isWithNode && view.members.get(instance.agent)?.state === "dead";
      const isOld = wallMs - goneAt > KEPT_MS && !isHeld;
      if (isOld || this.#gone.size > GONE_MAX) this.#gone.delete(place);
    }
  }
}

export function placeOf({ service, id, agent }: InstanceView): string {
  return `${service} ${id} ${agent}`;
}
