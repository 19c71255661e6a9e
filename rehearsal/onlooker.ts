/** Feeds the agents' own verdict and dashboard from a simulated mesh, without changing the run. */
import { ownCondition, RecentDelays } from "../agent/observe/own-condition.ts";
import { policiesInForce } from "../agent/observe/policies.ts";
import { ViewEvents } from "../agent/telemetry/view-events.ts";
import { getOrCreate } from "../core/collections/maps.ts";
import type { DecisionRecord } from "../core/record.ts";
import type { ServiceKey } from "../core/types.ts";
import type { MeshView } from "../core/view.ts";
import { Answers } from "../observe/answers.ts";
import { isReported } from "../observe/changes.ts";
import type { Verdict } from "../observe/contract.ts";
import { BUCKETS, CLIENTS, History } from "../observe/history.ts";
import { Merged } from "../observe/merged.ts";
import { composeReport, type ReportedEvent } from "../observe/report.ts";
import { Roster } from "../observe/roster.ts";
import { surroundingsAt } from "../observe/surroundings.ts";
import { WALL_START } from "../sim/engine/local-clock.ts";
import type { SimAgent } from "../sim/node/agent.ts";
import type { Fleet } from "../sim/node/fleet.ts";
import type { Scenario } from "./files/scenario-file.ts";

export type Watch = "verdict" | "dashboard";

/** The answers of the local API at one moment, by path. */
export interface Frame {
  readonly atMs: number;
  readonly answers: Readonly<Record<string, unknown>>;
}

/** Times are Unix milliseconds of the simulation. */
export interface Sights {
  readonly seenFrom: string;
  readonly faultsAtMs: number;
  /** The last of the gravest while the faults lasted. */
  readonly verdict: Verdict | undefined;
  readonly verdictAtMs: number;
  readonly frames: readonly Frame[];
  readonly timeline: unknown;
}

const LEVELS = ["ok", "warning", "critical"];
/** Each moment has a page for every service, so those of a large mesh are left out. */
const SERVICE_PAGES_MAX = 40;

export class Onlooker {
  readonly #scenario: Scenario;
  readonly #watch: Watch;
  readonly #frames: Frame[] = [];
  readonly #histories = new WeakMap<SimAgent, History>();
  readonly #merged = new Merged();
  readonly #roster = new Roster();
  readonly #events: ReportedEvent[] = [];
  readonly #changes: ViewEvents;
  #seenFrom = "";
  #view: MeshView | undefined;
  #startedMs = 0;
  #nowMs = 0;
  #gravest: Pick<Sights, "verdict" | "verdictAtMs"> = { verdict: undefined, verdictAtMs: 0 };
  #timeline: unknown;

  constructor(scenario: Scenario, watch: Watch) {
    this.#scenario = scenario;
    this.#watch = watch;
    this.#changes = new ViewEvents(
      (type, { instance, member, service = "", agent = "", detail = "" }) => {
        if (!isReported(type)) return;
        const [seq, subject] = [this.#events.length + 1, instance ?? member ?? ""];
        this.#events.push({ seq, at: this.#nowMs, type, subject, service, agent, detail });
      },
      { acquaintances: [], isStarting: () => false, isRevoked: () => false },
    );
  }

  onRecord(agent: SimAgent, record: DecisionRecord): void {
    const workload = /\/ns\/([^/]+)\/sa\/([^/]+)$/.exec(record.caller ?? "");
    this.#histories.get(agent)?.onRecord(record, workload?.slice(1).join("/") ?? CLIENTS);
  }

  /** First called when the traffic starts. */
  look({ hosts, world }: Fleet): void {
    this.#nowMs = WALL_START + world.now / 1_000;
    if (this.#startedMs === 0) {
      const hit = this.#scenario.steps.flatMap((step) => (step.on === "hosts" ? step.hosts : []));
      this.#seenFrom = (hosts.find(({ name }) => !hit.includes(name)) ?? hosts[0])?.name ?? "";
      this.#startedMs = this.#nowMs;
    }
    const seer = hosts.find(({ name }) => name === this.#seenFrom)?.agent;
    if (seer === undefined || seer.lane.isPaused) return;
    const view = seer.node.view();
    this.#changes.onView(view, this.#view ?? view);
    this.#roster.onView(view, this.#view ?? view, this.#nowMs);
    this.#view = view;
    for (const { id, name } of view.members.values()) {
      const host = hosts[seer.fleet.indexOf(id)];
      const isCut = seer.fleet.network.paths.blocked(seer.host.index, host?.index ?? 0);
      const agent = isCut || host?.agent?.lane.isPaused ? undefined : host?.agent;
      const part = this.#merged.partOf(id, name);
      if (host?.agent !== undefined) this.#historyOf(host.agent).advance(this.#nowMs);
      if (agent === undefined) part.miss("no answer within 1 s", this.#nowMs);
      else this.#merged.add(part, this.#report(agent, part.question(), seer), this.#nowMs, 0);
    }
    this.#merged.advance(this.#nowMs);
    this.#keep(this.#answers(seer, view));
  }

  sights(): Sights {
    return {
      seenFrom: this.#seenFrom,
      faultsAtMs: this.#startedMs + this.#scenario.beforeMs,
      ...this.#gravest,
      frames: this.#frames,
      timeline: this.#timeline,
    };
  }

  #historyOf(agent: SimAgent): History {
    return getOrCreate(this.#histories, agent, () => new History());
  }

  #report(agent: SimAgent, question: Parameters<typeof composeReport>[0], seer: SimAgent) {
    const { node, clock } = agent;
    const history = this.#historyOf(agent);
    for (const { service, method, calls } of node.actors.router.tally.take()) {
      history.onUnrecorded(service, method, calls);
    }
    const condition = ownCondition({
      node,
      clock,
      data: () => node.snapshot(),
      startedMs: this.#startedMs,
      delays: new RecentDelays(),
      descriptors: undefined,
      actorHosts: () => [],
      reasons: () => [],
      unreached: () => [],
    });
    const source = {
      open: history.open,
      oldest: history.open - BUCKETS,
      flowsAfter: history.flowsAfter.bind(history),
      closedBefore: history.closedBefore.bind(history),
      eventsAfter: (seq: number) => (agent === seer ? this.#events.slice(seq) : []),
    };
    return composeReport(question, condition, source, Number.POSITIVE_INFINITY);
  }

  #answers({ node, clock }: SimAgent, view: MeshView): Answers {
    const nowMs = this.#nowMs;
    const moment = { at: undefined, nowMs, offsetMs: nowMs - clock.now(), events: this.#events };
    return new Answers({
      merged: this.#merged,
      at: undefined,
      nowMs,
      surroundings: surroundingsAt(view, this.#roster.gone(), moment),
      certificates: new Map(),
      drills: node.faults.active,
      asked: [...this.#merged.parts()].map(({ name, missed, why }) => ({
        agent: name,
        answered: missed === 0,
        why: missed === 0 ? "" : why,
      })),
      notAsked: 0,
      policyChanges: [],
      violations: () => [],
      policiesOf: (service) => policiesInForce(service as ServiceKey, node),
    });
  }

  #keep(answers: Answers): void {
    const sinceMs = this.#nowMs - this.#startedMs - this.#scenario.beforeMs;
    if (sinceMs >= 0 && sinceMs < this.#scenario.forMs) {
      const { verdict } = answers;
      const gravest = LEVELS.indexOf(this.#gravest.verdict?.level ?? "ok");
      if (LEVELS.indexOf(verdict.level) >= gravest) {
        this.#gravest = { verdict, verdictAtMs: this.#nowMs };
      }
    }
    if (this.#watch !== "dashboard") return;
    const overview = answers.overview();
    const services = overview.services
      .slice(0, SERVICE_PAGES_MAX)
      .map(({ key }) => [`/v1/mesh/services/${key}`, answers.service(key)]);
    const paths = {
      "/v1/mesh/overview": overview,
      "/v1/mesh/nodes": answers.nodes(),
      "/v1/mesh/events": answers.changes(),
    };
    this.#frames.push({
      atMs: this.#nowMs,
      answers: { ...paths, ...Object.fromEntries(services) },
    });
    this.#timeline = answers.timeline();
  }
}
