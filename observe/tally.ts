/** Sums over a window of the merged history: by service, by instance, and between services and nodes. */

import { getOrCreate } from "../core/collections/maps.ts";
import { Breakdowns } from "./breakdowns.ts";
import { type BucketReader, COUNTER } from "./bucket.ts";
import { CLIENTS, type FlowName } from "./history.ts";
import { Sum, sumOf } from "./sum.ts";

export interface EdgeSum {
  readonly from: string;
  readonly to: string;
  readonly sum: Sum;
}

/** The requests that a rule of a route sent to one of its backends. */
export interface RouteSum {
  readonly parent: string;
  readonly rule: string;
  readonly backend: string;
  readonly sum: Sum;
}

/** Attempts of one agent at the instances of another. */
export interface Reach {
  readonly from: string;
  readonly to: string;
  attempts: number;
  unreached: number;
}

/** Fewer attempts say nothing about latency. */
const ATTEMPTS_MIN = 5;
const UNREACHED_MIN = 3;
const UNREACHED_SHARE_MIN = 0.2;

export function isCut({ attempts, unreached }: Reach): boolean {
  return unreached >= UNREACHED_MIN && unreached >= UNREACHED_SHARE_MIN * attempts;
}

export class Tally {
  /** The length of the window. */
  readonly seconds: number;
  /** By the service that got the requests. */
  readonly services = new Map<string, Sum>();
  /** The same, and also by the service that the callers addressed. */
  readonly addressed = new Map<string, Sum>();
  readonly breakdowns = new Breakdowns();
  readonly #routes = new Map<string, RouteSum>();
  /** From callers to the services whose routes sent their requests elsewhere. */
  readonly #routedEdges = new Map<string, EdgeSum>();
  readonly clients = new Sum();
  readonly reaches = new Map<string, Reach>();
  readonly #edges = new Map<string, EdgeSum>();
  readonly #instances = new Map<string, Sum>();
  /** The newest attempts of each instance: a slow one shows there first. */
  readonly #newest = new Map<string, Sum>();
  /** What the instances of a service on one agent wait for, the newest as well. */
  readonly #calls = new Map<string, Sum>();

  constructor(seconds: number) {
    this.seconds = seconds;
  }

  /**
   * A row that the agent `via` recorded; newer ones come first. Older ones than the fresh ones count as the
   * newest only where these are few: callers avoid a slow instance.
   */
  add(flow: FlowName, via: string, reader: BucketReader, isFresh: boolean): void {
    const { from, to, instance, agent } = flow;
    const requests = reader.counters[COUNTER.requests] as number;
    if (requests > 0) {
      sumOf(this.services, to).add(reader);
      sumOf(this.addressed, to).add(reader);
      edgeOf(this.#edges, from, to).add(reader);
      this.breakdowns.add(flow, reader);
      if (flow.parent !== "") this.#addRouted(flow, reader);
      if (from === CLIENTS) this.clients.add(reader);
      else addNewest(sumOf(this.#calls, `${from} ${via}`), reader, isFresh);
    }
    if (instance === "") return;
    sumOf(this.#instances, `${to}/${instance}`).add(reader);
    addNewest(sumOf(this.#newest, `${to}/${instance}`), reader, isFresh);
    if (agent !== via) this.#addReach(via, agent, reader);
  }

  edges(): Iterable<EdgeSum> {
    return this.#edges.values();
  }

  routes(): RouteSum[] {
    return [...this.#routes.values()];
  }

  routedEdges(): Iterable<EdgeSum> {
    return this.#routedEdges.values();
  }

  instance(service: string, id: string): Sum | undefined {
    return this.#instances.get(`${service}/${id}`);
  }

  /** The median of its newest attempts; null if there were too few. */
  latencyMs(service: string, id: string): number | null {
    const newest = this.#newest.get(`${service}/${id}`);
    return newest === undefined || newest.attempts < ATTEMPTS_MIN
      ? null
      : newest.sketch.quantile(0.5);
  }

  /** How long the instances of a service on an agent wait for other services; null: for none. */
  ownCallsMs(service: string, agent: string): number | null {
    return this.#calls.get(`${service} ${agent}`)?.sketch.quantile(0.5) ?? null;
  }

  #addRouted({ from, parent, rule, to: backend }: FlowName, reader: BucketReader): void {
    const key = `${parent} ${rule} ${backend}`;
    const route = getOrCreate(this.#routes, key, () => ({ parent, rule, backend, sum: new Sum() }));
    route.sum.add(reader);
    if (parent === backend) return;
    sumOf(this.addressed, parent).add(reader);
    edgeOf(this.#routedEdges, from, parent).add(reader);
  }

  #addReach(from: string, to: string, { counters, counts, placesLength }: BucketReader): void {
    const key = `${from} ${to}`;
    const reach = getOrCreate(this.reaches, key, () => ({ from, to, attempts: 0, unreached: 0 }));
    for (let at = 0; at < placesLength; at += 1) reach.attempts += counts[at] as number;
    reach.unreached += counters[COUNTER.unreached] as number;
  }
}

function edgeOf(edges: Map<string, EdgeSum>, from: string, to: string): Sum {
  const key = `${from} ${to}`;
  const edge = getOrCreate(edges, key, () => ({ from, to, sum: new Sum() }));
  return edge.sum;
}

function addNewest(sum: Sum, reader: BucketReader, isFresh: boolean): void {
  if (isFresh || sum.attempts < ATTEMPTS_MIN) sum.add(reader);
}
