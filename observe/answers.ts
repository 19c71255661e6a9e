/** Answers the questions of people about a moment of the merged history. */
import { actorHostRows, actorHostsOf, isTroubled } from "./actor-rules.ts";
import { changesOf } from "./changes.ts";
import type {
  Asked,
  Change,
  Edge,
  Finding,
  Nodes,
  Overview,
  ServiceDetail,
  ServiceRow,
  Sight,
  Signals,
  Timeline,
  Unheard,
  Verdict,
} from "./contract.ts";
import type { AppliedChange, Drill, Facts, Validity } from "./facts.ts";
import { BUCKET_MS, CLIENTS } from "./history.ts";
import type { Merged } from "./merged.ts";
import { nodesOf } from "./nodes.ts";
import { type JudgedService, judgeServices } from "./services.ts";
import { jointSignals } from "./sum.ts";
import type { Surroundings } from "./surroundings.ts";
import type { EdgeSum } from "./tally.ts";
import { findAll, judge } from "./verdict.ts";

/** Buckets in a point of the small charts. */
const TREND_STEP = 5;
const CHANGES_SHOWN = 6;
const LEVELS = ["ok", "warning", "critical"] as const;

export interface Question {
  readonly merged: Merged;
  /** Unix milliseconds; undefined: now. */
  readonly at: number | undefined;
  readonly nowMs: number;
  readonly surroundings: Surroundings;
  readonly certificates: ReadonlyMap<string, Validity>;
  readonly drills: readonly Drill[];
  readonly policyChanges: readonly AppliedChange[];
  /** Findings for violated requirements, given the egress setting of each agent that has answered. */
  readonly violations: (egress: ReadonlyMap<string, string>) => readonly Finding[];
  readonly asked: readonly Asked[];
  readonly notAsked: number;
  /** The policies in force for a service, in words. */
  readonly policiesOf: (service: string) => ServiceDetail["policies"];
}

function egressOf(parts: Facts["parts"]): ReadonlyMap<string, string> {
  return new Map([...parts].map(([name, { condition }]) => [name, condition?.egress ?? ""]));
}

export class Answers {
  readonly #question: Question;
  readonly #facts: Facts;
  /** The bucket in which the moment ends. */
  readonly #until: number;
  #verdict: Verdict | undefined;

  constructor(question: Question) {
    const { merged, at, nowMs, surroundings, certificates, drills } = question;
    const until = at === undefined ? merged.until : Math.floor(at / BUCKET_MS);
    const tally = merged.tally(until);
    const dead = new Set(
      surroundings.nodes.flatMap(({ name, state }) => (state === "dead" ? name : [])),
    );
    // What a dead agent reported last is no longer its opinion.
    const heard = [...merged.parts()].filter(({ name }) => !dead.has(name));
    const parts = new Map(heard.map((part) => [part.name, part]));
    const breakers = [...parts.values()].flatMap(({ condition }) => condition?.breakers ?? []);
    const actorHosts = actorHostsOf(parts);
    const isListed = (key: string) => actorHosts.get(key)?.some(isTroubled) === true;
    this.#question = question;
    this.#until = until;
    this.#facts = {
      at: at ?? nowMs,
      surroundings,
      services: judgeServices(surroundings, tally, at === undefined ? breakers : [], isListed),
      tally,
      parts,
      events: parts.get(surroundings.self)?.events ?? [],
      certificates,
      drills,
      violations: at === undefined ? question.violations(egressOf(parts)) : [],
      policyChanges: question.policyChanges,
      troubleSince: (what, to, only = {}) => {
        const name = `${what} ${to} ${only.instance} ${only.from}`;
        return merged.troubleSince(name, { to, ...only }, until, (sum) => sum[what] > 0);
      },
      slowSince: (to, instance, limitMs) =>
        merged.troubleSince(`slow ${to} ${instance}`, { to, instance }, until, ({ sketch }) => {
          return (sketch.quantile(0.5) ?? 0) > limitMs;
        }),
    };
  }

  get verdict(): Verdict {
    this.#verdict ??= judge(this.#facts);
    return this.#verdict;
  }

  /** The live members on whose reports these answers do not rest. */
  unheard(): Unheard {
    const { asked, surroundings } = this.#question;
    const live = surroundings.nodes.filter(
      ({ state, revoked }) => !revoked && (state === "alive" || state === "suspect"),
    );
    const names = new Set(live.map(({ name }) => name));
    const missing = asked.filter(({ agent, answered }) => !answered && names.has(agent));
    const wasAsked = ({ agent }: Asked) => this.#facts.parts.has(agent);
    return {
      silent: missing.filter(wasAsked).map(({ agent }) => agent),
      notAsked: missing.filter((each) => !wasAsked(each)).map(({ agent }) => agent),
    };
  }

  overview(): Overview {
    const { surroundings, asked, notAsked, merged } = this.#question;
    const { at } = this.#facts;
    const changes = changesOf(merged.parts()).filter((change) => change.at <= at);
    return {
      ...this.verdict,
      at,
      seenFrom: surroundings.self,
      asked,
      notAsked,
      unheard: this.unheard(),
      services: this.#facts.services.map((service) => this.#rowOf(service)),
      edges: this.#edges(this.#facts.tally.edges()),
      changes: changes.slice(-CHANGES_SHOWN).reverse(),
    };
  }

  timeline(): Timeline {
    const { merged } = this.#question;
    const { rate, errorRate } = merged.trend(CLIENTS, 1);
    const marks = this.changes()
      .filter(({ level, isPolicy }) => level !== "ok" || isPolicy)
      .map(({ at, level, type, subject }) => ({ at, level, text: `${subject} ${type}` }));
    const start = merged.begin * BUCKET_MS;
    return { start, bucketMs: BUCKET_MS, rate, errorRate, marks };
  }

  /** Undefined if there is no such service. */
  service(key: string): ServiceDetail | undefined {
    const { services, at, surroundings, tally } = this.#facts;
    const isMeant = (each: JudgedService) => each.key === key;
    const service =
      services.find(isMeant) ?? judgeServices(surroundings, tally, [], () => true).find(isMeant);
    if (service === undefined) return undefined;
    const sights = this.#sights(service);
    const routed = [...tally.routedEdges()].filter(({ to }) => to === key);
    const edges = this.#edges([...tally.edges(), ...routed]);
    return {
      at,
      row: this.#rowOf(service),
      protocol: service.protocol,
      instances: service.instances,
      series: this.#question.merged.series(key),
      callers: edges.filter(({ to }) => to === key),
      callees: edges.filter(({ from }) => from === key),
      callerAgents: [...new Set(sights.map(({ caller }) => caller))].sort(),
      sights,
      methods: tally.breakdowns.methodsOf(key, tally.seconds),
      actorHosts: actorHostRows(key, this.#facts),
      policies: this.#question.policiesOf(key),
      findings: this.#findingsOf(key, service),
    };
  }

  /** The requests that a rule of a route has sent to its backends. */
  signalsOfRule(title: string): Signals {
    const { tally } = this.#facts;
    const sums = tally.routes().flatMap(({ rule, sum }) => (rule === title ? sum : []));
    return jointSignals(sums, tally.seconds);
  }

  signalsOf(services: readonly string[]): Signals {
    const { addressed, seconds } = this.#facts.tally;
    const sums = services.flatMap((key) => addressed.get(key) ?? []);
    return jointSignals(sums, seconds);
  }

  /** The setting of each agent that has answered, by its name. */
  egress(): ReadonlyMap<string, string> {
    return egressOf(this.#facts.parts);
  }

  nodes(): Nodes {
    return nodesOf(this.#facts, this.changes());
  }

  changes(): Change[] {
    return changesOf(this.#question.merged.parts());
  }

  /** What concerns the service itself, the one whose errors it passes on, or a node on which it runs. */
  #findingsOf(key: string, { instances, passesOn }: JudgedService): Finding[] {
    const nodes = new Set(instances.map(({ agent }) => agent));
    return findAll(this.#facts).filter(
      ({ service, node }) =>
        service === key ||
        (service !== null && service === passesOn) ||
        (node !== null && nodes.has(node)),
    );
  }

  #rowOf({ key, name, kind, level, passesOn, signals, instances }: JudgedService): ServiceRow {
    const { rate, errorRate } = this.#question.merged.trend(key, TREND_STEP);
    const found = this.verdict.findings.filter(({ service }) => service === key);
    const levels = [level, ...found.map((finding) => finding.level)];
    return {
      key,
      name,
      kind,
      level: LEVELS.findLast((each) => levels.includes(each)) ?? level,
      passesOn,
      signals,
      instances: instances.map((instance) => ({
        id: instance.id,
        version: instance.version,
        state: instance.state,
        level: instance.level,
      })),
      trend: rate,
      errorTrend: errorRate.some((value) => value > 0) ? errorRate : [],
    };
  }

  #edges(sums: Iterable<EdgeSum>): Edge[] {
    const { tally } = this.#facts;
    return [...sums].map(({ from, to, sum }) => ({
      from,
      to,
      signals: sum.ofRequests(tally.seconds),
    }));
  }

  #sights({ key }: JudgedService): Sight[] {
    const { merged } = this.#question;
    return [...merged.sights(key, this.#until)].flatMap(([caller, sums]) => {
      const all = [...sums.values()].reduce((total, { attempts }) => total + attempts, 0);
      const condition = this.#facts.parts.get(caller)?.condition;
      return [...sums].map(([instance, sum]) => {
        const breaker = condition?.breakers.find(
          (each) => each.service === key && each.instance === instance,
        );
        return {
          ...sum.ofAttempts(this.#facts.tally.seconds),
          instance,
          caller,
          share: all === 0 ? 0 : sum.attempts / all,
          breaker: breaker?.state ?? ("closed" as const),
        };
      });
    });
  }
}
