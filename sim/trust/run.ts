/**
 * A run of enrolment, renewal and root rotation under faults. Hosts enrol, intruders try to, and an operator
 * revokes two hosts and rotates the root, while machines crash, disks fill up and the network divides. Then
 * the faults end, and the mesh must arrive under the new root. It is apart from the plans, because their
 * connections have no certificates.
 */
import { SeededRandom } from "../../core/random.ts";
import type { Verifier } from "../../core/seams.ts";
import { type Certificate, rootOf } from "../../core/trust/certificate.ts";
import type { NodeId } from "../../core/types.ts";
import { Lane } from "../engine/lane.ts";
import { WALL_START } from "../engine/local-clock.ts";
import { World } from "../engine/world.ts";
import { type KeyRing, Signatures } from "../keys.ts";
import { Paths } from "../network/paths.ts";
import { Gossip } from "../node/gossip.ts";
import { drawPlan } from "../plans/profiles.ts";
import { Authority, ISSUED_TTL_MS } from "./authority.ts";
import { type Cast, createCast } from "./cast.ts";
import { TrustCheckers, type TrustViolation } from "./checkers.ts";
import type { Machine } from "./machine.ts";
import { CheckedNetwork } from "./network.ts";
import { Operator, ROUND_MS } from "./operator.ts";
import { type Member, Process, type Site } from "./process.ts";

const FAULTS_MS = 150_000;
const FAULTS = 12;
const RECOVERY_MS = 120_000;
const CALM_MS = 1.5 * ISSUED_TTL_MS;

export interface TrustReport {
  readonly seed: number;
  readonly hash: string;
  readonly violations: readonly TrustViolation[];
  /** How often each fault and each notable step occurred. */
  readonly marks: Readonly<Record<string, number>>;
}

export function runTrust(seed: number, ring: KeyRing): TrustReport {
  return new TrustRun(seed, ring).run();
}

class TrustRun implements Site {
  readonly network: CheckedNetwork;
  readonly broadcast: Gossip;
  readonly verifier: Verifier;
  readonly seeds: readonly string[];
  readonly #world: World;
  readonly #random: SeededRandom;
  readonly #authority: Authority;
  readonly #cast: Cast;
  readonly #checkers: TrustCheckers;
  readonly #marks: Record<string, number> = {};
  readonly #certificates = new WeakMap<Member, Certificate>();
  #lanes = 0;

  constructor(seed: number, ring: KeyRing) {
    const world = new World(seed);
    const signatures = new Signatures(ring);
    const keyOf = (label: string) => signatures.signer(`${seed} trust ${label}`, () => {});
    const paths = new Paths(
      seed,
      drawPlan({ profile: "calm", seed, nodes: 3, minutes: 1 }).network,
      () => 0,
      world,
    );
    this.#world = world;
    this.#random = new SeededRandom(seed);
    this.network = new CheckedNetwork(world, paths);
    this.broadcast = new Gossip(world, paths);
    this.verifier = signatures;
    this.#authority = new Authority(keyOf, () => WALL_START + this.#nowMs);
    this.#cast = createCast(this.#authority, keyOf, this.#random);
    this.#checkers = new TrustCheckers(this.#cast, () => this.#nowMs);
    this.seeds = this.#cast.machines.slice(0, 3).map(({ address }) => address);
  }

  run(): TrustReport {
    const random = this.#random;
    for (const machine of this.#cast.machines) {
      this.network.add(machine);
      // Invited hosts start at once, and so compete for their name; the others are spread out.
      const spreadMs =
        machine.role === "rival" ? 30_000 : machine.role === "intruder" ? 10_000 : 20;
      this.#after(random.below(spreadMs), () => this.#start(machine));
    }
    for (let count = 0; count < FAULTS; count += 1)
      this.#after(random.below(FAULTS_MS), () => this.#fault());
    new Operator({
      authority: this.#authority,
      machines: this.#cast.machines,
      checkers: this.#checkers,
      random: random.fork("operator"),
      usable: () => this.#usable(),
      after: (delayMs, run) => this.#after(delayMs, run),
      mark: (name) => this.#mark(name),
      restart: (machine) => this.#crash(machine, 100),
    }).start();
    this.#after(random.below(FAULTS_MS / 2), () => this.#restoreLater());
    this.#after(FAULTS_MS, () => this.#inviteAgain());
    const endMs = FAULTS_MS + RECOVERY_MS + CALM_MS;
    for (let atMs = FAULTS_MS + RECOVERY_MS; atMs <= endMs; atMs += 1_000) {
      this.#world.runUntil(atMs * 1_000);
      this.#checkers.checkCalm(this.#rightful());
    }
    this.#checkers.checkEnd(this.#rightful(), this.#authority.root.id);
    const { seed, hash } = this.#world;
    return { seed, hash, violations: this.#checkers.violations, marks: this.#marks };
  }

  machineOf(id: NodeId): Machine | undefined {
    return this.#cast.machines.find(({ signer }) => signer.id === id);
  }

  onAccepted(member: Member, certificate: Certificate): void {
    this.#checkers.onAccepted(member, certificate);
  }

  onRefusedAsRevoked(member: Member, peer: NodeId): void {
    this.#checkers.onTold(member, this.machineOf(peer));
  }

  onSigned(issuer: Member, certificate: Certificate, method: string): void {
    this.#mark(`signed by ${method}`);
    this.#checkers.onSigned(issuer, certificate, method);
    const isSingleUse =
      method !== "renewal" && certificate.delegation?.origin === this.#cast.singleUse;
    // The answer may or may not have left by then.
    if (isSingleUse && this.#random.below(2) === 0) {
      this.#after(this.#random.float(), () => this.#crash(issuer.agent.machine, 1_000));
    }
  }

  onChanged(member: Member, what: "certificate" | "issuer" | "roots"): void {
    const { credentials, machine, firstCertificate } = member.agent;
    const former = this.#certificates.get(member) ?? firstCertificate;
    if (what !== "certificate" || credentials.own === undefined || former === undefined) return;
    this.#certificates.set(member, credentials.own);
    this.#checkers.onMoved(member, former);
    if (credentials.roots.retired.has(rootOf(former)))
      this.#mark(`${machine.role} host missed the rotation`);
  }

  get #nowMs(): number {
    return this.#world.now / 1_000;
  }

  #after(delayMs: number, run: () => void): void {
    this.#world.plan(this.#world.now + Math.round(delayMs * 1_000), undefined, "application", run);
  }

  #mark(name: string): void {
    this.#marks[name] = (this.#marks[name] ?? 0) + 1;
  }

  /** Of the rivals, only the one that has won counts. */
  #rightful(): Machine[] {
    return this.#cast.machines.filter(({ role, disk }) =>
      role === "rival"
        ? disk.credentials.certificate !== undefined
        : role !== "intruder" && role !== "revoked" && role !== "stolen",
    );
  }

  #start(machine: Machine, former?: Process): void {
    if (machine.agent !== undefined) return;
    machine.starts += 1;
    this.#lanes += 1;
    this.network.reappear(machine.index);
    machine.agent = new Process(machine, this, new Lane(this.#lanes, machine.index));
    if (former !== undefined) this.#checkers.onRestart(former, machine.agent);
  }

  #crash(machine: Machine, downMs: number): void {
    const { agent, index } = machine;
    if (agent === undefined) return;
    machine.agent = undefined;
    agent.lane.end();
    if (this.#random.below(2) === 0) this.network.vanish(index);
    else this.network.killConnections(index, "reset", "the process was killed");
    this.#mark("crash");
    this.#after(downMs, () => this.#start(machine, agent));
  }

  #fault(): void {
    const random = this.#random;
    const rightful = this.#rightful();
    const victim = rightful[random.below(rightful.length)] as Machine;
    const lastingMs = Math.min(
      FAULTS_MS - this.#nowMs,
      500 + random.below(random.below(2) === 0 ? 5_000 : 70_000),
    );
    const kind = random.below(8);
    if (kind < 4) this.#crash(victim, lastingMs);
    else if (kind === 4) {
      this.#mark("full disk");
      victim.disk.isFull = true;
      victim.wasFull = true;
      this.#after(lastingMs, () => {
        victim.disk.isFull = false;
      });
    } else this.#divide(victim, kind === 5 ? "loss" : kind === 6 ? "cut" : "clog", lastingMs);
  }

  #divide(victim: Machine, how: "cut" | "clog" | "loss", lastingMs: number): void {
    const all = this.#cast.machines.map(({ index }) => index);
    const one = new Set(
      all.filter((index) => index === victim.index || this.#random.below(4) === 0),
    );
    const other = new Set(all.filter((index) => !one.has(index)));
    const effect = { block: how === "loss" ? undefined : how, loss: how === "loss" ? 0.3 : 0 };
    this.#mark(how);
    for (const [from, to] of [
      [one, other],
      [other, one],
    ] as const) {
      const fault = { from, to, ...effect, delayUs: 0, jitterUs: 0, bytesPerSecond: 0 };
      this.network.addFault(fault);
      this.#after(lastingMs, () => this.network.removeFault(fault));
    }
  }

  #usable(): Member[] {
    return this.#rightful().flatMap(({ agent, disk }) =>
      agent?.member?.isInformed && !disk.isFull && agent.credentials.isValid(agent.clock.wall())
        ? [agent.member]
        : [],
    );
  }

  /** Copies a data directory, and puts the copy back later. What only that host knows would be lost for good. */
  #restoreLater(): void {
    const hosts = this.#rightful().filter(({ role }) => role === "certified" || role === "invited");
    const machine = hosts[this.#random.below(hosts.length)] as Machine;
    const { credentials, held, revocations } = machine.disk;
    this.#after(this.#random.below(FAULTS_MS - this.#nowMs), () => {
      const others = this.#rightful().filter((other) => other !== machine);
      const isElsewhere = (list: Uint8Array) =>
        others.some(({ disk }) => disk.revocations.some((each) => each.join() === list.join()));
      const isSafe =
        machine.disk.revocations.every(isElsewhere) &&
        machine.disk.held.length === 0 &&
        others.filter(({ role }) => role === "issuer").every(({ agent }) => agent !== undefined);
      if (credentials.certificate === undefined || machine.agent === undefined || !isSafe) return;
      this.#mark("data directory restored");
      machine.wasFull = true;
      this.#crash(machine, 500);
      Object.assign(machine.disk, { credentials, held, revocations });
    });
  }

  /** A host whose certificate has expired, and whose invite has lost its root, needs the operator. */
  #inviteAgain(): void {
    for (const machine of this.#rightful()) {
      const { agent, role, disk } = machine;
      if (agent === undefined || role === "issuer" || role === "certified") continue;
      const isExpired = (agent.credentials.own?.notAfter ?? 0) <= agent.clock.wall();
      if (!isExpired || machine.isInvitedAgain === true) continue;
      const invite = this.#authority.invite();
      if (disk.credentials.certificate === undefined) disk.anchors = invite.roots;
      machine.prover = invite.proverFor(machine.signer.id);
      machine.isInvitedAgain = true;
      this.#mark("invited again");
      this.#crash(machine, 100);
    }
    if (this.#nowMs < FAULTS_MS + RECOVERY_MS / 2) this.#after(ROUND_MS, () => this.#inviteAgain());
  }
}
