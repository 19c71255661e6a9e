/**
 * A mesh of any size in virtual time: each node has a history of its own, made of the records of
 * requests that services send each other, and all of them are merged as an agent does.
 */
import { SeededRandom } from "../../core/random.ts";
import type { AttemptRecord, DecisionRecord } from "../../core/record.ts";
import type { Millis, NodeId } from "../../core/types.ts";
import type { InstanceView, MemberView } from "../../core/view.ts";
import { Answers } from "../../observe/answers.ts";
import type { Asked } from "../../observe/contract.ts";
import type { AppliedChange, Drill, Validity } from "../../observe/facts.ts";
import { BUCKET_MS, BUCKETS, CLIENTS, History } from "../../observe/history.ts";
import { Merged } from "../../observe/merged.ts";
import { type Condition, composeReport, type ReportedEvent } from "../../observe/report.ts";
import { Roster } from "../../observe/roster.ts";
import { surroundingsAt } from "../../observe/surroundings.ts";
import { decisionRecord } from "../agent/telemetry/record.ts";
import { instanceView, memberView, meshView } from "../agent/views.ts";

/** A bucket begins here, so that virtual seconds and buckets agree. */
const START_MS = 1_800_000_000_000;

export interface Hit {
  readonly latencyMs: number;
  readonly status: number;
  readonly error?: string;
  /** Further fields of its record. */
  readonly record?: Partial<DecisionRecord>;
}

export interface SimulatedService {
  readonly name: string;
  /** Names of nodes, one for each instance. */
  readonly nodes: readonly string[];
  readonly calls?: readonly string[];
  readonly version?: string;
}

export interface Call {
  readonly from: string;
  readonly to: string;
  readonly via: string;
  readonly instance: string;
  readonly agent: string;
}

type Behave = (call: Call) => Partial<Hit>;

interface SimulatedNode {
  readonly history: History;
  readonly events: ReportedEvent[];
  condition: Condition;
}

export class SimulatedMesh {
  nowMs = START_MS;
  /** The ids of the instances that a DataPolicy shuts out. */
  readonly shutOut = new Set<string>();
  readonly certificates = new Map<string, Validity>();
  readonly drills: Drill[] = [];
  readonly policyChanges: AppliedChange[] = [];
  /** Nodes that do not answer queries. */
  readonly silent = new Set<string>();
  readonly members = new Map<string, MemberView>();
  readonly instances: InstanceView[] = [];
  readonly #nodes = new Map<string, SimulatedNode>();
  readonly #services: readonly SimulatedService[];
  readonly #roster = new Roster();
  readonly #random = new SeededRandom(7);
  readonly #merged = new Merged();
  #view = meshView({ members: [], instances: [] });

  /** The first node is the one that is queried. */
  constructor(nodes: readonly string[], services: readonly SimulatedService[]) {
    this.#services = services;
    for (const [at, name] of nodes.entries()) {
      const zone = name.split("-")[0] ?? "";
      const since = -600_000 as Millis;
      this.members.set(name, memberView(name, { self: at === 0, zone, since, epoch: START_MS }));
      this.#nodes.set(name, { history: new History(), events: [], condition: calm() });
    }
    for (const { name, nodes: hosts, version = "1.0.0" } of services) {
      for (const host of hosts) {
        const since = -600_000 as Millis;
        this.instances.push(instanceView(name, `${name}-${host}`, host, { version, since }));
      }
    }
    this.changeView();
  }

  /** Makes the members and instances, as they are now, the view. */
  changeView(): void {
    const before = this.#view;
    const members = [...this.members.values()];
    const isUp = ({ agentName }: InstanceView) => {
      const state = this.members.get(agentName)?.state;
      return state === "alive" || state === "suspect";
    };
    this.#view = meshView({ members, instances: this.instances.filter(isUp) });
    this.#roster.onView(this.#view, before, this.nowMs);
  }

  change(node: string, changes: Partial<Condition>): void {
    const known = this.#nodes.get(node) as SimulatedNode;
    known.condition = { ...known.condition, ...changes };
  }

  event(node: string, type: string, subject: string, service = ""): void {
    const { events } = this.#nodes.get(node) as SimulatedNode;
    const seq = events.length + 1;
    events.push({ seq, at: this.nowMs, type, subject, service, agent: "", detail: "" });
  }

  /** Clients call the first service `perSecond` times a second; `behave` decides how each call ends. */
  run(seconds: number, perSecond: number, behave: Behave = () => ({})): void {
    const [entry] = this.#services;
    const via = [...this.#nodes.keys()][0] as string;
    for (let second = 0; second < seconds; second += 1) {
      for (const { history } of this.#nodes.values()) history.advance(this.nowMs);
      for (let sent = 0; sent < perSecond && entry !== undefined; sent += 1) {
        this.call(CLIENTS, entry.name, via, behave);
      }
      this.nowMs += 1_000;
    }
    for (const { history } of this.#nodes.values()) history.advance(this.nowMs);
  }

  /** A request, and those that it causes; gives its status. */
  call(from: string, name: string, via: string, behave: Behave): Hit {
    const service = this.#services.find((each) => each.name === name);
    const hosts = service?.nodes.filter((host) => this.members.get(host)?.state === "alive") ?? [];
    const agent = hosts[this.#random.below(hosts.length || 1)] ?? "";
    const to = `default/${name}`;
    const instance = agent === "" ? "" : `${name}-${agent}`;
    const inner = (service?.calls ?? []).map((callee) => this.call(to, callee, agent, behave));
    const waitedMs = Math.max(0, ...inner.map(({ latencyMs }) => latencyMs));
    const passed = Math.max(agent === "" ? 503 : 200, ...inner.map(({ status }) => status));
    const own = { latencyMs: 2 + 3 * this.#random.float(), status: passed };
    const hit = { ...own, ...behave({ from, to, via, instance, agent }) };
    const whole = { ...hit, latencyMs: hit.latencyMs + waitedMs };
    const record = recordOf(to, instance, agent, whole, this.nowMs);
    this.#nodes.get(via)?.history.onRecord(record, from);
    return whole;
  }

  answers(at?: number): Answers {
    const asked: Asked[] = [];
    const merged = this.#merged;
    for (const [name, { history, events, condition }] of this.#nodes) {
      const member = this.members.get(name) as MemberView;
      const part = merged.partOf(member.id as NodeId, name);
      const isDead = member.state === "dead";
      const answered = !isDead && !this.silent.has(name);
      asked.push({
        agent: name,
        answered,
        why: answered ? "" : isDead ? "it is dead" : "no answer",
      });
      if (!answered && !isDead) part.miss("no answer", this.nowMs - 1_000);
      if (!answered) continue;
      const source = {
        open: history.open,
        oldest: history.open - BUCKETS,
        flowsAfter: (id: number) => history.flowsAfter(id),
        closedBefore: (bucket: number) => history.closedBefore(bucket),
        eventsAfter: (seq: number) => events.filter((event) => event.seq > seq),
      };
      const present = { ...condition, wallMs: this.nowMs };
      const report = composeReport(part.question(), present, source, Number.POSITIVE_INFINITY);
      merged.add(part, report, this.nowMs, 0);
    }
    // The bucket before the last is the newest that counts as complete.
    merged.advance(this.nowMs + BUCKET_MS);
    const own = this.#nodes.values().next().value?.events ?? [];
    const isShutOut = ({ id }: { id: string }) => this.shutOut.has(id);
    const moment = { at, nowMs: this.nowMs, offsetMs: START_MS, events: own, isShutOut };
    return new Answers({
      merged,
      at,
      nowMs: this.nowMs,
      surroundings: surroundingsAt(this.#view, this.#roster.gone(), moment),
      certificates: this.certificates,
      drills: this.drills,
      policyChanges: this.policyChanges,
      asked,
      notAsked: 0,
      violations: () => [],
      policiesOf: () => [{ name: "Retries", value: "up to 2" }],
    });
  }
}

function calm(): Condition {
  return {
    wallMs: START_MS,
    startedMs: START_MS,
    links: 2,
    delayMs: 0,
    descriptors: 50,
    descriptorsMax: 1_024,
    unready: "",
    doubts: [],
    detours: [],
    breakers: [],
    waiting: [],
    activations: [],
  };
}

function recordOf(
  service: string,
  instance: string,
  agentName: string,
  { latencyMs, status, error = "", record = {} }: Hit,
  wallMs: number,
): DecisionRecord {
  const [template] = decisionRecord({}).attempts;
  const attempt = {
    ...(template as AttemptRecord),
    instance,
    agentName,
    startMs: 0,
    headMs: latencyMs,
    endMs: latencyMs,
    outcome: error === "" ? ("answered" as const) : ("failed" as const),
    status,
    grpcStatus: record.grpcStatus ?? null,
    error: error === "" ? null : error,
  };
  return decisionRecord({
    service,
    startedWallMs: wallMs as DecisionRecord["startedWallMs"],
    attempts: instance === "" ? [] : [attempt],
    status,
    outcome: attempt.outcome,
    error: (attempt.error ?? null) as DecisionRecord["error"],
    headMs: latencyMs,
    durationMs: latencyMs,
    notRetried: null,
    ...record,
  });
}
