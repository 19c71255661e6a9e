/** Mistakes in a mesh whose form is right: names that lead nowhere, and cycles of calls. */
import { DEFAULT_NAMESPACE } from "../../core/names.ts";
import type { Path, Problem } from "../../core/schema/problem.ts";
import { durationMs, readGuess } from "./amounts.ts";
import { type CallSpec, HOSTS_MAX, type MeshSpec, type ServiceSpec } from "./mesh-schema.ts";

/** In expectations and faults, it stands for every client. */
export const ALL = "all";

/** Leaves out the namespace of the file. */
export function shortName({ namespace = DEFAULT_NAMESPACE }: MeshSpec, name: string): string {
  return name.startsWith(`${namespace}/`) ? name.slice(namespace.length + 1) : name;
}

export function unknownName(what: string, word: string, known: Iterable<string>): Problem {
  return { path: [], message: `there is no ${what} "${word}"`, word, known: [...known] };
}

function callsOf(
  name: string,
  { calls = [] }: ServiceSpec,
): { to: string; path: Path; fields: string[] }[] {
  const one = (call: string | CallSpec, path: Path) =>
    typeof call === "string"
      ? { to: call, path, fields: [] }
      : { to: call.to, path: [...path, "to"], fields: Object.keys(call) };
  return calls.flatMap((step, at) => {
    const path = ["services", name, "calls", at];
    if (typeof step === "string" || !("parallel" in step)) return one(step, path);
    return step.parallel.map((call, place) => one(call, [...path, "parallel", place]));
  });
}

const HTTP_FIELDS = ["path", "method", "headers", "writes"];

class Review {
  readonly problems: Problem[] = [];
  readonly #spec: MeshSpec;
  readonly #places = new Set<string>();
  /** The names in the file, by their short form. */
  readonly #services = new Map<string, string>();

  constructor(spec: MeshSpec) {
    this.#spec = spec;
    this.#checkZones();
    for (const name of Object.keys(spec.services)) {
      const short = shortName(spec, name);
      if (this.#services.has(short)) this.#blame(["services", name], `${short} is defined twice`);
      this.#services.set(short, name);
    }
    for (const [name, service] of Object.entries(spec.services)) this.#checkService(name, service);
    this.#checkClients();
    if (this.problems.length === 0) this.#checkCycles();
  }

  #blame(path: Path, message: string): void {
    this.problems.push({ path, message });
  }

  #checkZones(): void {
    const { zones } = this.#spec;
    for (const [zone, hosts] of Object.entries(zones)) {
      for (const [at, host] of hosts.entries()) {
        const path = ["zones", zone, at];
        if (this.#places.has(host)) this.#blame(path, `the host ${host} is listed twice`);
        else if (Object.hasOwn(zones, host) && zones[host]?.join() !== host) {
          this.#blame(path, `${host} is also the name of a zone; rename one of them`);
        }
        this.#places.add(host);
      }
    }
    const { size } = this.#places;
    if (size > HOSTS_MAX) this.#blame(["zones"], `has ${size} hosts; the limit is ${HOSTS_MAX}`);
    for (const zone of Object.keys(zones)) this.#places.add(zone);
  }

  #checkPlaces(names: readonly string[], path: Path): void {
    for (const [at, name] of names.entries()) {
      if (this.#places.has(name)) continue;
      this.problems.push({
        ...unknownName("host or zone", name, this.#places),
        path: [...path, at],
      });
    }
  }

  /** `fields`: those of the call, of which `path` leads to `to`. */
  #checkTarget(to: string, path: Path, fields: readonly string[]): void {
    const name = this.#services.get(shortName(this.#spec, to));
    if (name === undefined) {
      this.problems.push({ ...unknownName("service", to, this.#services.keys()), path });
    } else if (this.#spec.services[name]?.actor !== undefined) {
      for (const field of fields.filter((each) => HTTP_FIELDS.includes(each))) {
        this.#blame([...path.slice(0, -1), field], "has no effect on a call to an actor");
      }
    }
  }

  #checkService(name: string, service: ServiceSpec): void {
    const path = ["services", name];
    const { hosts, time, actor } = service;
    this.#checkPlaces(hosts, [...path, "hosts"]);
    for (const call of callsOf(name, service)) this.#checkTarget(call.to, call.path, call.fields);
    if (time === undefined && hosts.length > 0) this.#blame(path, "time is missing");
    for (const field of ["workers", "protocol", "port", "traceparent"] as const) {
      if (actor === undefined || service[field] === undefined) continue;
      this.#blame(
        [...path, field],
        field === "workers"
          ? "has no effect on actors, which take one call at a time each"
          : "has no effect on actors",
      );
    }
    if (actor !== undefined && new Set(hosts).size < hosts.length) {
      this.#blame(
        [...path, "hosts"],
        "names a place twice, but a host has an actor type only once",
      );
    }
    if (typeof time !== "object") return;
    let lastMs = 0;
    const percentOf = (key: string) => Number(key.slice(1));
    for (const key of Object.keys(time).sort((one, other) => percentOf(one) - percentOf(other))) {
      const ms = durationMs(readGuess(time[key])?.[0] ?? time[key]) ?? 0;
      if (ms < lastMs) this.#blame([...path, "time", key], "is less than a lower percentile");
      lastMs = ms;
    }
  }

  #checkClients(): void {
    for (const [at, client] of this.#spec.clients.entries()) {
      const { to, gateway, host, name, via = [] } = client;
      const path = ["clients", at];
      this.#checkPlaces(via, [...path, "via"]);
      if ((to === undefined) === (gateway === undefined)) {
        this.#blame(path, "must have either to or gateway");
      } else if (to !== undefined) this.#checkTarget(to, [...path, "to"], Object.keys(client));
      if (host !== undefined && gateway === undefined) {
        this.#blame([...path, "host"], "has no effect without gateway; via names the hosts");
      }
      if ((name ?? to ?? gateway) !== ALL) continue;
      this.#blame(path, `"${ALL}" stands for all clients; give this one another name`);
    }
  }

  #checkCycles(): void {
    const done = new Set<string>();
    const visit = (chain: readonly string[]) => {
      const short = chain.at(-1) as string;
      if (done.has(short)) return;
      const name = this.#services.get(short) as string;
      for (const { to, path } of callsOf(name, this.#spec.services[name] as ServiceSpec)) {
        const next = shortName(this.#spec, to);
        if (chain.includes(next)) this.#blame(path, describeCycle([...chain, next]));
        else visit([...chain, next]);
      }
      done.add(short);
    };
    for (const short of this.#services.keys()) visit([short]);
  }
}

/** `chain` ends with the service that occurs in it twice. */
export function describeCycle(chain: readonly string[]): string {
  const cycle = chain.slice(chain.indexOf(chain.at(-1) as string)).join(" > ");
  return `the calls form a cycle, ${cycle}; describe the part that is called back as a service of its own`;
}

export function problemsOfMeaning(spec: MeshSpec): readonly Problem[] {
  return new Review(spec).problems;
}
