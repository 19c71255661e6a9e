import type { Timer } from "../../core/seams.ts";
import type { Millis, NodeId } from "../../core/types.ts";
import type { InstanceView, MemberView, MeshView } from "../../core/view.ts";
import { Answers } from "../../observe/answers.ts";
import type { Asked, Finding, ServiceDetail, Verdict } from "../../observe/contract.ts";
import type { AppliedChange, Drill, Validity } from "../../observe/facts.ts";
import { BUCKETS, type History } from "../../observe/history.ts";
import { Merged } from "../../observe/merged.ts";
import type { Part } from "../../observe/part.ts";
import {
  type AgentReport,
  type Condition,
  composeReport,
  decodeReport,
  encodeReport,
  type ReportedEvent,
  type ReportSource,
  readReportQuestion,
} from "../../observe/report.ts";
import type { Roster } from "../../observe/roster.ts";
import { Standings } from "../../observe/standing.ts";
import { nameOfMember, surroundingsAt } from "../../observe/surroundings.ts";
import { ASKED_MAX, livePeers, type Queries } from "../queries/queries.ts";

const ROUND_INTERVAL_MS = 2_000;
const INTEREST_MS = 30_000;
/** The longest that a person waits; later answers count in the next round. */
const ROUND_WAIT_MS = 1_150;
/** Answers older than this are not reused until all agents have been asked. */
const STALE_MS = 5_000;
/** The history behind the metrics: the verdict's window, and what is needed to date the start of a problem. */
const OWN_BUCKETS = 30;
const REUSED_MS = 500;
/** In a round, to one agent: its history may take several answers. */
const QUESTIONS_MAX = 4;

export interface WatchSources {
  readonly queries: Queries;
  readonly history: History;
  readonly roster: Roster;
  readonly condition: () => Condition;
  /** This agent's own events after the given number, the oldest first. */
  readonly eventsAfter: (seq: number) => readonly ReportedEvent[];
  readonly validityOf: (member: NodeId) => Validity | undefined;
  readonly isRevoked: (member: NodeId) => boolean;
  readonly isShutOut?: (instance: InstanceView) => boolean;
  readonly drills: () => readonly Drill[];
  readonly policyChanges: () => readonly AppliedChange[];
  /** Findings for violated requirements, given the egress setting of each agent that has answered. */
  readonly violations: (egress: ReadonlyMap<string, string>) => readonly Finding[];
  readonly policiesOf: (service: string) => ServiceDetail["policies"];
}

export class MeshWatch {
  readonly #sources: WatchSources;
  readonly #reportSource: ReportSource;
  #merged = new Merged();
  #round: Promise<void> | undefined;
  /** When the last round began that is complete. */
  #askedAt = Number.NEGATIVE_INFINITY;
  #interestUntil = 0;
  #timer: Timer | undefined;
  #notAsked = 0;
  /** As of the last round or answer. */
  #standings: Standings | undefined;
  #latest: { readonly answers: Answers; readonly at: Millis } | undefined;

  constructor(sources: WatchSources) {
    const { history, eventsAfter } = sources;
    this.#sources = sources;
    this.#reportSource = {
      get open() {
        return history.open;
      },
      get oldest() {
        return history.open - BUCKETS;
      },
      flowsAfter: (id) => history.flowsAfter(id),
      closedBefore: (bucket) => history.closedBefore(bucket),
      eventsAfter,
    };
    sources.queries.handle("report", (fields) => {
      const question = readReportQuestion(fields);
      return (
        question &&
        encodeReport(composeReport(question, this.#sources.condition(), this.#reportSource))
      );
    });
  }

  /** The mesh at a moment of the kept history, in Unix milliseconds; by default now. */
  async answers(at?: number): Promise<Answers> {
    const { clock } = this.#sources.queries;
    this.#interestUntil = clock.now() + INTEREST_MS;
    if (clock.now() - this.#askedAt >= ROUND_INTERVAL_MS) this.#ask();
    if (clock.now() - this.#askedAt >= STALE_MS && this.#round !== undefined) {
      await Promise.race([this.#round, this.#pause(ROUND_WAIT_MS)]);
    }
    if (at !== undefined) return this.#answer(this.#merged, at);
    // The page sends several queries at once.
    const latest = this.#latest;
    if (latest !== undefined && clock.now() - latest.at < REUSED_MS) return latest.answers;
    const answers = this.#answer(this.#merged, undefined);
    this.#latest = { answers, at: clock.now() };
    return answers;
  }

  /** The findings from this agent's own observations, for its metrics. */
  ownVerdict(): Verdict {
    const merged = new Merged();
    this.#addSelf(merged, this.#sources.history.open - OWN_BUCKETS);
    return this.#answer(merged, undefined).verdict;
  }

  stop(): void {
    this.#timer?.cancel();
    this.#interestUntil = 0;
  }

  #answer(merged: Merged, at: number | undefined): Answers {
    const { roster, validityOf, policiesOf, eventsAfter, drills } = this.#sources;
    const { isRevoked, isShutOut } = this.#sources;
    const { clock } = this.#sources.queries;
    const nowMs = clock.wall();
    merged.advance(nowMs);
    const present = this.#retainCurrent(merged);
    const offsetMs = nowMs - clock.now();
    const moment = { at, nowMs, offsetMs, events: eventsAfter(0), isRevoked, isShutOut };
    const certificates = new Map<string, Validity>();
    for (const member of present.members.values()) {
      const validity = validityOf(member.id);
      if (validity !== undefined) certificates.set(nameOfMember(member), validity);
    }
    return new Answers({
      merged,
      at,
      nowMs,
      surroundings: surroundingsAt(present, roster.gone(), moment),
      certificates,
      drills: drills(),
      violations: this.#sources.violations,
      policyChanges: this.#sources.policyChanges(),
      asked: this.#askedOf(merged, present),
      notAsked: this.#notAsked,
      policiesOf,
    });
  }

  #askedOf(merged: Merged, view: MeshView): Asked[] {
    const parts = new Map([...merged.parts()].map((part) => [part.name, part]));
    return [...view.members.values()]
      .filter(({ state }) => state !== "left")
      .map((member) => {
        const name = nameOfMember(member);
        const part = parts.get(name);
        const isRevoked = !member.self && this.#sources.isRevoked(member.id);
        const isDead = isRevoked || member.state === "dead";
        const answered = !isDead && part?.condition !== undefined && part.missed === 0;
        const why = isDead
          ? `it is ${isRevoked ? "revoked" : "dead"}`
          : (part?.why ?? "it was not asked");
        return { agent: name, answered, why: answered ? "" : why };
      })
      .sort((one, other) => (one.agent < other.agent ? -1 : 1));
  }

  /** Begins a round, unless one is under way. */
  #ask(): void {
    if (this.#round !== undefined) return;
    this.#timer?.cancel();
    const { clock } = this.#sources.queries;
    const startedAt = clock.now();
    this.#round = this.#askAll().then(() => {
      this.#round = undefined;
      this.#askedAt = startedAt;
      const next = Math.max(clock.now(), startedAt + ROUND_INTERVAL_MS) as Millis;
      this.#timer = clock.at(next, () => this.#goOn());
    });
  }

  #goOn(): void {
    if (this.#sources.queries.clock.now() < this.#interestUntil) {
      this.#ask();
      return;
    }
    this.#merged = new Merged();
    this.#latest = undefined;
    this.#askedAt = Number.NEGATIVE_INFINITY;
  }

  async #askAll(): Promise<void> {
    const merged = this.#merged;
    const peers = livePeers(this.#retainCurrent(merged));
    this.#addSelf(merged);
    // Answers are given before the round ends, and each part records the silence of its agent.
    this.#notAsked = Math.max(0, peers.length - ASKED_MAX);
    await this.#sources.queries.askAll({
      peers,
      askedMax: ASKED_MAX,
      askingMsMax: Number.POSITIVE_INFINITY,
      ask: (peer) => this.#askPeer(merged, peer),
    });
  }

  /** Forgets the reports of members that have left or were replaced; returns the view without the latter. */
  #retainCurrent(merged: Merged): MeshView {
    this.#standings = new Standings(this.#sources.queries.view(), this.#sources.isRevoked);
    const view = this.#standings.currentView();
    merged.retain((agent) => view.members.has(agent) && view.members.get(agent)?.state !== "left");
    return view;
  }

  /** Agents of all versions doubt revoked and replaced members, so those doubts are removed here. */
  #withOpenDoubts(report: AgentReport): AgentReport {
    return { ...report, doubts: this.#standings?.openDoubts(report.doubts) ?? report.doubts };
  }

  async #askPeer(merged: Merged, peer: MemberView): Promise<void> {
    const part = merged.partOf(peer.id, nameOfMember(peer));
    for (let asked = 0; asked < QUESTIONS_MAX; asked += 1) {
      const isAnswered = await this.#askOnce(merged, part, peer);
      if (!isAnswered || !part.hasMore) return;
    }
  }

  /** Resolves with whether the peer has answered. */
  async #askOnce(merged: Merged, part: Part, peer: MemberView): Promise<boolean> {
    const answer = await this.#sources.queries.ask(peer, part.question());
    const { reply, isUnknown, why, atMs, doubtMs } = answer;
    const report = reply === undefined ? undefined : decodeReport(reply);
    if (report !== undefined) merged.add(part, this.#withOpenDoubts(report), atMs, doubtMs);
    else if (isUnknown || reply !== undefined) {
      part.decline("its version does not support this query");
    } else part.miss(why, atMs - doubtMs);
    return report !== undefined;
  }

  /** Buckets before `from` are left out. */
  #addSelf(merged: Merged, from = 0): void {
    const { view, clock } = this.#sources.queries;
    const present = view();
    const member = present.members.get(present.self);
    if (member === undefined) return;
    const part = merged.partOf(member.id, nameOfMember(member));
    const bytesMax = Number.POSITIVE_INFINITY;
    let hasMoreFlows = true;
    while (hasMoreFlows) {
      const question = part.question();
      const known = from === 0 ? question : { ...question, next: from };
      const report = composeReport(known, this.#sources.condition(), this.#reportSource, bytesMax);
      merged.add(part, this.#withOpenDoubts(report), clock.wall(), 0);
      hasMoreFlows = report.hasMoreFlows;
    }
  }

  #pause(ms: number): Promise<void> {
    const { clock } = this.#sources.queries;
    return new Promise((resolve) => clock.at((clock.now() + ms) as Millis, resolve));
  }
}
