/** Describes a mesh from the profiles of its hosts. What they cannot show is written as a guess. */
import { actorTypeOf } from "../../core/actors/definition.ts";
import { DEFAULT_NAMESPACE, isActorService } from "../../core/names.ts";
import type { PolicyObject } from "../../core/policy.ts";
import type { ServiceKey } from "../../core/types.ts";
import { listNames } from "../../observe/format.ts";
import type { MeshProfile } from "../../observe/profile/contract.ts";
import {
  type CallSpec,
  type ClientSpec,
  MESH_FORMAT,
  type MeshSpec,
  type ServiceSpec,
} from "../files/mesh-schema.ts";
import { actorSpecOf } from "./actor-types.ts";
import { type RuleRequest, ruleRequests } from "./rule-requests.ts";
import { Distribution, ENOUGH, findWorkers, percent, rounded, sum } from "./samples.ts";
import { type Edge, Traffic } from "./traffic.ts";

export interface Inferred {
  readonly spec: MeshSpec;
  /** What the file leaves out or simplifies. */
  readonly notes: readonly string[];
  readonly seconds: number;
  /** By client, the median that it saw. */
  readonly mediansMs: ReadonlyMap<string, number>;
}

type Listed = MeshProfile["services"][number];
/** The calls of one caller to one service by one rule, from all hosts. */
type Group = readonly [Edge, ...Edge[]];

const HTTP_PORT = 80;
const CARRIED = ["http", "h2c", "grpc"];
const UNKNOWN_TIME = "10ms or 100ms?";
const ONE_WAY_MS_MIN = 0.05;
/** Calls that were given up within this share of their median time met a timeout. */
const TIMEOUT_SPREAD = 0.05;

const total = (edges: readonly Edge[], field: "calls" | "joined" | "perSecond"): number =>
  sum(edges, (edge) => edge[field]);
const meanMsOf = (edges: readonly Edge[]): number =>
  new Distribution(edges.map(({ times }) => times)).meanMs;

/** "NAMESPACE/NAME" of a service or an actor type. */
function nameOf(key: string): string {
  const name = isActorService(key) ? actorTypeOf(key as ServiceKey) : key;
  return name.includes("/") ? name : `${DEFAULT_NAMESPACE}/${name}`;
}

function groupsOf(
  edges: readonly Edge[],
  keyOf = (edge: Edge) => `${edge.to} ${edge.rule}`,
): Group[] {
  const groups = [...Map.groupBy(edges, keyOf)].sort(([one], [other]) => (one < other ? -1 : 1));
  return groups.map(([, group]) => group as unknown as Group);
}

/** A timeout shows only once it has fired, as calls that were given up after the same time. */
function timeoutOf(edges: Group, usualMs: number): string {
  const waits = new Distribution(edges.map(({ canceled }) => canceled));
  const medianMs = waits.quantileMs(0.5);
  const isAlike = waits.quantileMs(0.75) - waits.quantileMs(0.25) < TIMEOUT_SPREAD * medianMs;
  if (waits.count >= ENOUGH && isAlike) return `${Math.max(1, rounded(medianMs))}ms`;
  const slowMs = new Distribution(edges.map(({ times }) => times)).quantileMs(1);
  return `none or ${Math.min(3_600, Math.ceil(Math.max(usualMs, 2 * slowMs) / 1_000))}s?`;
}

class Inference {
  readonly notes: string[] = [];
  readonly mediansMs = new Map<string, number>();
  readonly traffic: Traffic;
  readonly #profile: MeshProfile;
  readonly #namespace: string;
  readonly #rules: ReadonlyMap<string, RuleRequest>;
  readonly #listed: ReadonlyMap<string, Listed>;
  /** Calls that are not made for a request of their service, or that would close a cycle. */
  readonly #loose = new Set<Edge>();
  /** Names without instances that routes make exist. */
  readonly #routed = new Set<string>();
  readonly #untraced: string[] = [];

  constructor(profile: MeshProfile, policies: readonly PolicyObject[]) {
    this.#profile = profile;
    this.#rules = ruleRequests(policies);
    this.traffic = new Traffic(profile.profiles);
    const offered = profile.services.filter(({ hosts }) => hosts.length > 0);
    const carried = offered.filter(({ key, protocol }) =>
      protocol === "actor" ? this.traffic.to(key).length > 0 : CARRIED.includes(protocol),
    );
    this.#listed = new Map(carried.map((service) => [service.key, service]));
    const namespaces = [...Map.groupBy(carried, ({ key }) => key.split("/")[0] as string)];
    const [largest] = namespaces.sort(([, one], [, other]) => other.length - one.length);
    this.#namespace = largest?.[0] ?? DEFAULT_NAMESPACE;
    const keys = (some: readonly Listed[]) => some.map(({ key }) => nameOf(key));
    this.#note(
      "The time of these actor types includes waiting, and their own calls appear as clients",
      keys(carried.filter(({ protocol }) => protocol === "actor")),
    );
    this.#note(
      "TCP services, and actor types whose calls are in no trace, are left out",
      keys(offered.filter((each) => !carried.includes(each))),
    );
    const crowded = carried.filter(
      ({ hosts, protocol }) => protocol === "actor" && new Set(hosts).size < hosts.length,
    );
    this.#note("Several programs that host an actor type on one host count as one", keys(crowded));
    this.#note("These agents did not answer, so their traffic is missing", profile.silent);
    // An agent that has not been restarted since an upgrade omits the list.
    this.#note("These agents were not asked, so their traffic is missing", profile.notAsked ?? []);
    const cut = profile.profiles.filter(({ dropped }) => dropped > 0).map(({ agent }) => agent);
    this.#note("These agents reported only their busiest calls", cut);
    for (const { to, rule } of this.traffic.edges) {
      if (rule !== "" && !this.#listed.has(to) && !this.#isGateway(rule)) this.#routed.add(to);
    }
    const lost = this.traffic.edges.filter((edge) => !this.#isKnown(edge)).map(({ to }) => to);
    this.#note("Calls to names without a healthy instance are left out", [...new Set(lost)]);
    this.#findLoose();
  }

  spec(): MeshSpec {
    const { hosts, profiles } = this.#profile;
    const names = new Set(hosts.map(({ name }) => name));
    const zones = Map.groupBy(hosts, ({ zone }) => zone.replace(/[^\w.-]+/g, "-") || "default");
    const delays = Object.entries({ sameZone: true, otherZone: false }).flatMap(
      ([field, isSame]) => {
        const trips = profiles.flatMap(({ roundTrips }) => roundTrips);
        const us = trips.filter((trip) => trip.isSameZone === isSame).map(({ ms }) => ms * 1_000);
        const oneWayMs = new Distribution([{ count: us.length, us }]).quantileMs(0.25) / 2;
        const ms = Math.min(1_000, Math.max(ONE_WAY_MS_MIN, oneWayMs));
        return us.length === 0 ? [] : [[field, `${rounded(ms)}ms`]];
      },
    );
    const services = [
      ...[...this.#listed.values()].map(
        (each) => [this.#short(each.key), this.#service(each)] as const,
      ),
      ...[...this.#routed].map((key) => [this.#short(key), { hosts: [] }] as const),
    ];
    this.#note("These pass no traceparent on, so their own time is a guess", this.#untraced);
    return {
      version: MESH_FORMAT,
      namespace: this.#namespace,
      zones: Object.fromEntries(
        [...zones]
          .map(([zone, own]) => [
            names.has(zone) ? `zone-${zone}` : zone,
            [...new Set(own.map(({ name }) => name))].sort(),
          ])
          .sort(),
      ),
      ...(delays.length > 0 && { network: Object.fromEntries(delays) }),
      clients: this.#clients(),
      services: Object.fromEntries(services.sort(([one], [other]) => (one < other ? -1 : 1))),
    };
  }

  #note(what: string, names: readonly string[]): void {
    if (names.length > 0) this.notes.push(`${what}: ${listNames(names, 10)}.`);
  }

  #short(key: string): string {
    const name = nameOf(key);
    // An actor type may have the name of a service.
    const isTaken = name !== key && this.#listed.has(name);
    const own = isTaken ? `${name}-actor` : name;
    return own.startsWith(`${this.#namespace}/`) ? own.slice(this.#namespace.length + 1) : own;
  }

  #isGateway(rule: string): boolean {
    return this.#rules.get(rule)?.host !== undefined;
  }

  #isKnown({ to, rule }: Edge): boolean {
    return this.#listed.has(to) || this.#routed.has(to) || this.#isGateway(rule);
  }

  #findLoose(): void {
    const done = new Set<string>();
    const cycles = new Set<string>();
    const visit = (chain: readonly string[]) => {
      const service = chain.at(-1) as string;
      if (done.has(service)) return;
      for (const edge of this.traffic.from(service)) {
        const isCycle = chain.includes(edge.backend) || chain.includes(edge.to);
        if (isCycle) cycles.add(`${service} > ${edge.to}`);
        if (isCycle || this.#isGateway(edge.rule)) this.#loose.add(edge);
        else visit([...chain, edge.backend]);
      }
      done.add(service);
    };
    for (const edge of this.traffic.edges) {
      const isServing = this.#listed.has(edge.from) && this.traffic.served(edge.from).length > 0;
      if (!isServing) this.#loose.add(edge);
    }
    for (const { backend } of [...this.#loose]) visit([backend]);
    for (const key of this.#listed.keys()) visit([key]);
    this.#note("Calls that close a cycle are written as clients, which may overstate the load", [
      ...cycles,
    ]);
  }

  #request(edges: Group, usualTimeoutMs: number) {
    const { request = {} } = this.#rules.get(edges[0].rule) ?? {};
    const writes = sum(edges, (edge) => edge.writes) / total(edges, "calls");
    const { protocol = "" } = this.#listed.get(edges[0].backend) ?? {};
    const isFixed = "method" in request || ["grpc", "actor"].includes(protocol);
    return {
      ...request,
      ...(writes > 0 && !isFixed && { writes: percent(writes) }),
      timeout: timeoutOf(edges, usualTimeoutMs),
    };
  }

  #clients(): ClientSpec[] {
    const edges = [...this.#loose].filter((edge) => this.#isKnown(edge));
    for (const group of groupsOf(edges, ({ to }) => to)) {
      const times = new Distribution(group.map((edge) => edge.times));
      if (times.count >= ENOUGH)
        this.mediansMs.set(this.#short(group[0].to), times.quantileMs(0.5));
    }
    return groupsOf(edges, ({ to, rule, from }) => `${to} ${rule} ${from}`).map((group) => {
      const [{ to, rule, from }] = group;
      const host = this.#rules.get(rule)?.host;
      return {
        [host === undefined ? "to" : "gateway"]: this.#short(to),
        ...(host && { host }),
        ...(/^[a-z0-9-]+\/[a-z0-9-]+$/.test(from) && { workload: this.#short(from) }),
        via: [...new Set(group.map(({ agent }) => agent))].sort(),
        rate: rounded(total(group, "perSecond")),
        ...this.#request(group, 2_000),
      };
    });
  }

  #service({ key, hosts, protocol, port }: Listed): ServiceSpec {
    if (protocol === "actor") return actorSpecOf(hosts, this.traffic.to(key));
    const served = this.traffic.served(key);
    const place = {
      hosts: hosts.toSorted(),
      ...(protocol === "grpc" && { protocol: "grpc" as const }),
      ...(port !== HTTP_PORT && { port }),
    };
    const edges = this.traffic
      .from(key)
      .filter((edge) => !this.#loose.has(edge) && this.#isKnown(edge));
    const perSecond = sum(served, (each) => each.perSecond);
    const isTraced = total(edges, "joined") > total(edges, "calls") / 2;
    if (!isTraced && edges.length > 0) this.#untraced.push(key);
    const classes = served.flatMap(({ ownTimes }) => ownTimes);
    // Without traces, a queue further down would look like its own.
    const workers = isTraced || edges.length === 0 ? findWorkers(classes) : undefined;
    // Time in the queue would be counted twice.
    const own = new Distribution(
      classes.filter(({ found }) => workers === undefined || found < workers),
    );
    const groups = groupsOf(edges);
    const calls = new Map(groups.map((group) => [group, this.#call(group, perSecond, protocol)]));
    const order = isTraced
      ? { steps: this.#steps(key, calls), time: undefined }
      : guessOrder(calls, own.meanMs);
    const errors = this.#errors(
      key,
      isTraced && protocol !== "grpc" ? [] : edges,
      perSecond,
      protocol,
    );
    const peak = Math.max(0, ...served.map((each) => each.peak));
    return {
      ...place,
      time: own.count === 0 ? UNKNOWN_TIME : (order.time ?? own.percentiles()),
      workers:
        workers === undefined ? `unlimited or ${Math.max(1, peak)}?` : `${workers} or unlimited?`,
      ...(errors > 0 && { errors: percent(errors) }),
      ...(isTraced && { traceparent: true }),
      ...(edges.length > 0 && { calls: order.steps }),
    };
  }

  /** `unjoined`: its calls, if their failures cannot be told from its own. */
  #errors(key: string, unjoined: readonly Edge[], perSecond: number, protocol: string): number {
    const [served, asked] = [this.traffic.served(key), this.traffic.to(key)];
    // The host of an instance does not read gRPC statuses, but its callers do.
    const seen =
      protocol === "grpc"
        ? sum(asked, ({ serverErrors }) => serverErrors) / sum(asked, ({ attempts }) => attempts)
        : sum(served, ({ ownErrors }) => ownErrors) / sum(served, ({ requests }) => requests);
    return seen - sum(unjoined, (edge) => (edge.perSecond * edge.failed) / edge.calls) / perSecond;
  }

  #call(edges: Group, perSecond: number, protocol: string): CallSpec {
    const times = Math.min(1_000, total(edges, "perSecond") / perSecond);
    const hit = protocol === "grpc" ? 0 : sum(edges, (edge) => edge.hit);
    const survived = sum(edges, (edge) => edge.survived);
    return {
      to: this.#short(edges[0].to),
      // Requests at the edges of the time that is covered make it inexact.
      ...(Math.abs(times - 1) > 0.04 && { times: rounded(times) }),
      ...this.#request(edges, 1_000),
      optional: hit < ENOUGH ? "false or true?" : survived > hit / 2,
    };
  }

  #steps(from: string, calls: ReadonlyMap<Group, CallSpec>): NonNullable<ServiceSpec["calls"]> {
    const startOf = (group: Group) =>
      sum(group, ({ offsetsMs }) => offsetsMs) / (total(group, "joined") || 1);
    const steps: Group[][] = [];
    for (const group of [...calls.keys()].sort((one, other) => startOf(one) - startOf(other))) {
      const step = steps.find((each) =>
        each.some(([{ to }]) => this.traffic.overlap(from, to, group[0].to)),
      );
      if (step === undefined) steps.push([group]);
      else step.push(group);
    }
    const specs = steps.map((step) => step.map((group) => calls.get(group) as CallSpec));
    return specs.map((parallel) =>
      parallel.length === 1 ? (parallel[0] as CallSpec) : { parallel },
    );
  }
}

/** Without traces, a service's own time is what its calls leave of its mean, and their order a guess. */
function guessOrder(calls: ReadonlyMap<Group, CallSpec>, meanMs: number) {
  const parallel = [...calls.values()];
  const waits = [...calls].map(
    ([group, { times = 1 }]) => Math.min(1, Number(times)) * meanMsOf(group),
  );
  const isSequential = sum(waits, (ms) => ms) < meanMs;
  const waitedMs = isSequential ? sum(waits, (ms) => ms) : Math.max(0, ...waits);
  const sequential = isSequential ? "true or false?" : "false or true?";
  const ownMs = Math.max(meanMs / 100, meanMs - waitedMs);
  // The spread of its times is mostly that of its calls, so only the mean is of use.
  const time = `${rounded(ownMs)}ms or ${rounded(Math.max(2 * ownMs, meanMs / 4))}ms?`;
  return {
    steps: parallel.length < 2 ? parallel : [{ parallel, sequential }],
    time: parallel.length > 0 ? time : undefined,
  };
}

export function infer(profile: MeshProfile, policies: readonly PolicyObject[]): Inferred {
  const inference = new Inference(profile, policies);
  const { notes, mediansMs, traffic } = inference;
  return { spec: inference.spec(), notes, seconds: traffic.seconds, mediansMs };
}
