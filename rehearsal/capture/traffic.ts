/** The profiles of all hosts together. They cover different times, so counts become rates. */
import type {
  EdgeProfile,
  MeshProfile,
  Overlap,
  ServiceProfile,
} from "../../observe/profile/contract.ts";
import { sum } from "./samples.ts";

export type Edge = EdgeProfile & { readonly agent: string; readonly perSecond: number };
export type Served = ServiceProfile & { readonly perSecond: number };

export class Traffic {
  /** The shortest time that a busy host has covered. */
  readonly seconds: number;
  readonly edges: readonly Edge[];
  readonly #from: ReadonlyMap<string, Edge[]>;
  readonly #servedBy: ReadonlyMap<string, Edge[]>;
  readonly #served: ReadonlyMap<string, Served[]>;
  readonly #overlaps: ReadonlyMap<string, Overlap[]>;

  constructor(profiles: MeshProfile["profiles"]) {
    // Traffic that began a moment ago must not be spread over the time before.
    const trafficMs = Math.max(1, ...profiles.map(({ firstMs }) => firstMs));
    const secondsOf = (spanMs: number) => Math.max(1, Math.min(spanMs, trafficMs)) / 1_000;
    this.seconds = secondsOf(Math.min(...profiles.map(({ spanMs }) => spanMs)));
    this.edges = profiles.flatMap(({ agent, spanMs, edges }) =>
      edges.map((edge) => ({ ...edge, agent, perSecond: edge.calls / secondsOf(spanMs) })),
    );
    const served = profiles.flatMap(({ spanMs, services }) =>
      services.map((each) => ({ ...each, perSecond: each.requests / secondsOf(spanMs) })),
    );
    this.#from = Map.groupBy(this.edges, ({ from }) => from);
    this.#servedBy = Map.groupBy(this.edges, ({ backend }) => backend);
    this.#served = Map.groupBy(served, ({ service }) => service);
    this.#overlaps = Map.groupBy(
      profiles.flatMap(({ overlaps }) => overlaps),
      ({ from, one, other }) => `${from} ${one} ${other}`,
    );
  }

  from(service: string): readonly Edge[] {
    return this.#from.get(service) ?? [];
  }

  to(service: string): readonly Edge[] {
    return this.#servedBy.get(service) ?? [];
  }

  served(service: string): readonly Served[] {
    return this.#served.get(service) ?? [];
  }

  /** Whether the service usually calls these two at the same time. */
  overlap(from: string, ...callees: [string, string]): boolean {
    const pairs = this.#overlaps.get(`${from} ${callees.sort().join(" ")}`) ?? [];
    return sum(pairs, ({ overlapping }) => overlapping) > sum(pairs, ({ both }) => both) / 2;
  }
}
