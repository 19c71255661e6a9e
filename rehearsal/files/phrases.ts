/** Faults and expectations as they are typed: "slow payments 10x for 20s", "web p99 < 1s". */
import type { Problem } from "../../core/schema/problem.ts";
import type { Mesh } from "../mesh.ts";
import * as amounts from "./amounts.ts";
import { ALL, unknownName } from "./mesh-rules.ts";

const HOST_VERBS = ["kill", "power", "freeze", "cut", "restart"] as const;
const SERVICE_VERBS = ["kill", "slow", "fail", "hang", "scale"] as const;
export type HostVerb = (typeof HOST_VERBS)[number];
export type ServiceVerb = (typeof SERVICE_VERBS)[number];

export type Step = {
  readonly text: string;
  /** From the start of the scenario. */
  readonly atMs: number;
  /** Undefined: until the end of the scenario. */
  readonly forMs: number | undefined;
} & (
  | { readonly on: "hosts"; readonly verb: HostVerb; readonly hosts: readonly string[] }
  | {
      readonly on: "service";
      readonly verb: ServiceVerb;
      readonly service: string;
      /** Undefined for all instances. */
      readonly hosts: readonly string[] | undefined;
      readonly by: number;
    }
  | { readonly on: "clients"; readonly client: string; readonly by: number }
);

export const MEASURES = ["errors", "p50", "p95", "p99", "recovery"] as const;
export type Measure = (typeof MEASURES)[number];

export interface Expectation {
  readonly text: string;
  /** Undefined: it must hold for each client. */
  readonly client: string | undefined;
  readonly measure: Measure;
  readonly bound: number;
  readonly isInclusive: boolean;
}

const INSTANCES_MAX = 1_000;

/** Thrown by the readers of phrases. */
export class PhraseError extends Error {
  readonly problem: Problem;

  constructor(problem: Problem | string) {
    super("a wrong phrase");
    this.problem = typeof problem === "string" ? { path: [], message: problem } : problem;
  }
}

const AMOUNTS: Readonly<Record<string, readonly [amounts.ReadAmount, number, string]>> = {
  slow: [amounts.factor, 10_000, "a factor of up to 10000, such as 10x"],
  load: [amounts.factor, 1_000, "a factor of up to 1000, such as 2x"],
  fail: [amounts.share, 1, "a share, such as 30%"],
  scale: [amounts.count, 1_000, "a number of instances"],
};
const VERBS = [...new Set([...HOST_VERBS, ...SERVICE_VERBS, "load"])];

export function readStep(phrase: string, mesh: Mesh): Step {
  const text = phrase.trim().split(/\s+/).join(" ");
  const [head = "", ...clauses] = text.split(/ (?=(?:at|for) )/);
  const [verb = "", target = "", ...rest] = head.split(" ");
  if (!VERBS.includes(verb)) {
    const message = `a fault begins with one of ${VERBS.join(", ")}`;
    throw new PhraseError({ path: [], message, word: verb, known: VERBS });
  }
  if (target === "") throw new PhraseError(`${verb} needs a name; quote the whole phrase`);
  const times = { text, atMs: clauseMs(clauses, "at") ?? 0, forMs: clauseMs(clauses, "for") };
  if (times.forMs === 0) throw new PhraseError("a fault must last longer than 0");
  const by = amountOf(verb, rest.join(" "));
  if (verb === "load") return { ...times, on: "clients", client: clientOf(target, mesh), by };
  const isForHosts = HOST_VERBS.includes(verb as HostVerb);
  const isForServices = SERVICE_VERBS.includes(verb as ServiceVerb);
  const places = target.split(",");
  if (isForHosts && (!isForServices || places.every((place) => isPlace(place, mesh)))) {
    const hosts = hostsOf(places, mesh);
    if (isForServices && mesh.services.has(target)) {
      const both = `${target} is both a place and a service`;
      throw new PhraseError(
        `${both}; write ${target}@HOST for the service, or ${target},${target} for the place`,
      );
    }
    if (verb === "cut" && hosts.length === mesh.hosts.length) {
      throw new PhraseError("cut parts some hosts from the others, so it must not name all");
    }
    return { ...times, on: "hosts", verb: verb as HostVerb, hosts };
  }
  if (verb === "scale" && target.includes("@"))
    throw new PhraseError("scale takes a whole service");
  const found = instancesOf(target, mesh, isForHosts);
  if (mesh.services.get(found.service)?.protocol === "actor" && ["kill", "scale"].includes(verb)) {
    throw new PhraseError(`${verb} is not available for actor types; kill or restart their hosts`);
  }
  if (verb === "scale" && by > INSTANCES_MAX) {
    throw new PhraseError(`a service has at most ${INSTANCES_MAX} instances`);
  }
  return { ...times, on: "service", verb: verb as ServiceVerb, ...found, by };
}

function clauseMs(clauses: readonly string[], word: string): number | undefined {
  const [clause, another] = clauses.filter((each) => each.startsWith(`${word} `));
  if (clause === undefined) return undefined;
  const ms = amounts.durationMs(clause.slice(word.length + 1));
  if (ms !== undefined && another === undefined) return ms;
  throw new PhraseError(`"${word}" takes one duration, such as 10s`);
}

function amountOf(verb: string, written: string): number {
  const [read, max = 0, what] = AMOUNTS[verb] ?? [];
  if (read === undefined && written === "") return 1;
  if (read === undefined) throw new PhraseError(`${verb} takes one name; join several by commas`);
  const amount = read(written);
  if (amount === undefined || amount > max) throw new PhraseError(`${verb} needs ${what}`);
  return amount;
}

function isPlace(name: string, mesh: Mesh): boolean {
  return mesh.zones.has(name) || mesh.hosts.includes(name);
}

/** Throws unless all are hosts or zones. */
export function hostsOf(places: readonly string[], mesh: Mesh): string[] {
  const wrong = places.find((place) => !isPlace(place, mesh));
  if (wrong === undefined) return mesh.hostsAt(...places);
  throw new PhraseError(unknownName("host or zone", wrong, [...mesh.zones.keys(), ...mesh.hosts]));
}

function instancesOf(target: string, mesh: Mesh, mayBePlace: boolean) {
  const at = target.indexOf("@");
  const service = mesh.shortName(at < 0 ? target : target.slice(0, at));
  const own = mesh.services.get(service)?.hosts;
  if (own === undefined) {
    const places = mayBePlace ? [...mesh.zones.keys(), ...mesh.hosts] : [];
    const what = mayBePlace ? "host, zone or service" : "service";
    throw new PhraseError(unknownName(what, service, [...mesh.services.keys(), ...places]));
  }
  if (own.length === 0) throw new PhraseError(`${service} has no instances of its own`);
  if (at < 0) return { service, hosts: undefined };
  const hosts = hostsOf(target.slice(at + 1).split(","), mesh);
  if (hosts.some((host) => own.includes(host))) return { service, hosts };
  throw new PhraseError(`${service} has no instance there; it runs on ${own.join(", ")}`);
}

function clientOf(name: string, mesh: Mesh): string {
  const known = [ALL, ...mesh.clients.map((client) => client.name)];
  const found = [name, mesh.shortName(name)].find((each) => known.includes(each));
  if (found !== undefined) return found;
  const problem = unknownName("client", name, known);
  const message = `${problem.message}, only ${[...new Set(known)].slice(0, 10).join(", ")}`;
  throw new PhraseError({ ...problem, message });
}

export function readExpectation(phrase: string, mesh: Mesh): Expectation {
  const text = phrase.trim();
  const [, name, word = "", sign, written] = /^(?:(\S+)\s+)?(\w+)\s*(<=?)\s*(.+)$/.exec(text) ?? [];
  if (sign === undefined) {
    throw new PhraseError('an expectation looks like "errors < 1%" or "web p99 <= 800ms"');
  }
  const measure = MEASURES.find((each) => each === word);
  if (measure === undefined) {
    const message = `the measure is one of ${MEASURES.join(", ")}`;
    throw new PhraseError({ path: [], message, word, known: MEASURES });
  }
  const isShare = measure === "errors";
  const bound = (isShare ? amounts.share : amounts.durationMs)(written);
  // "errors < 1" might mean a request, a percent or all of them.
  if (bound === undefined || (isShare && bound > 0 && !written?.endsWith("%"))) {
    throw new PhraseError(
      `${measure} needs ${isShare ? "a percentage" : "a duration, such as 1s"}`,
    );
  }
  if (bound === 0 && sign === "<") throw new PhraseError('nothing is below 0; write "<="');
  const client = name === undefined ? undefined : clientOf(name, mesh);
  return { text, client, measure, bound, isInclusive: sign === "<=" };
}
