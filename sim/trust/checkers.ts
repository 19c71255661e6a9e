/**
 * The invariants of enrolment, renewal and rotation. They compare what agents do with what the operator
 * has meant and with the true state of the other machines, never with a verdict of the code under test.
 *
 *   S-I1  no certificate is signed or accepted with a name or a right that its host was not given
 *   S-I2  a single-use invite admits one key
 *   S-I3  no issuer gives out a name that it knows a live member, or a new host, to have
 *   S-I4  an issuer that has learnt of a revocation signs nothing more for that host
 *   S-I5  no member moves to a root that a member which it considers alive does not trust
 *   S-I6  no agent drops a root on which, as far as it knows, a live member depends
 *   S-I7  a restart takes no host back to an earlier list of roots or certificate
 *   S-I8  an agent that has learnt of a host's revocation never accepts that host again
 *   L-I1  after the faults, the rotation ends, and all rightful hosts are members under the new root
 *   L-I2  while nothing fails, no certificate expires
 *   L-I3  after the faults, no rightful host accepts a revoked one
 */
import { type Certificate, readKeptCertificate, rootOf } from "../../core/trust/certificate.ts";
import type { NodeId } from "../../core/types.ts";
import { isLive } from "../../membership/trust/contract.ts";
import type { Violation } from "../checkers/checker.ts";
import { INVITED } from "./authority.ts";
import { type Cast, REVOKED_NAME } from "./cast.ts";
import type { Machine } from "./machine.ts";
import type { Member, Process } from "./process.ts";

/** How far drift can put a clock behind the authority's within a run. */
const CLOCK_LAG_MS_MAX = 50;

export type TrustViolation = Omit<Violation, "statement" | "nodes">;

export class TrustCheckers {
  /** The first of each checker. */
  readonly violations: TrustViolation[] = [];
  readonly #cast: Cast;
  readonly #nowMs: () => number;
  /** To which key each issuer has given each name. */
  readonly #given = new Map<string, NodeId>();
  #singleUser: NodeId | undefined;
  /** The hosts that the operator has revoked, and since when. */
  readonly #revokedAtMs = new Map<Machine, number>();
  /** For each machine, the revoked hosts of which it knows. */
  readonly #told = new Map<Machine, Set<Machine>>();
  #isCalm = false;

  constructor(cast: Cast, nowMs: () => number) {
    this.#cast = cast;
    this.#nowMs = nowMs;
  }

  onRevoked(host: Machine): void {
    this.#revokedAtMs.set(host, this.#nowMs());
  }

  /** The agent has taken the operator's list that revokes the host, or has refused the host as revoked. */
  onTold({ agent: { machine } }: Member, host: Machine | undefined): void {
    if (host === undefined || !this.#revokedAtMs.has(host)) return;
    this.#told.set(machine, (this.#told.get(machine) ?? new Set<Machine>()).add(host));
  }

  onAccepted({ agent }: Member, certificate: Certificate): void {
    if (agent.machine.role === "intruder") return;
    this.#checkRevoked(agent.machine, certificate);
    const { peer, name, services, region, policies, gateways, observe } = certificate;
    const holder = this.#machineOf(peer);
    const isCertified =
      holder?.role === "issuer" || holder?.role === "certified" || holder?.role === "stolen";
    const isRightful = isCertified
      ? name === holder.label && services.join() === "shop/db"
      : holder?.role !== "intruder" &&
        name.startsWith("web-") &&
        region === INVITED.region &&
        services.join() === INVITED.services.join();
    if (isRightful && policies.length + gateways.length + observe.length === 0) return;
    this.#fail(
      "S-I1",
      `${agent.machine.label} accepts ${name} with ${services.join()} for the host ${holder?.label}`,
    );
  }

  onSigned(issuer: Member, certificate: Certificate, method: string): void {
    const { peer, name, delegation } = certificate;
    const { machine, credentials } = issuer.agent;
    this.onAccepted(issuer, certificate);
    const isRevoked = credentials.revocations
      .entries()
      .some(({ serial }) => serial.endsWith(REVOKED_NAME));
    if (name === REVOKED_NAME && isRevoked)
      this.#fail("S-I4", `${machine.label} signs for ${name} by ${method}`);
    if (method === "renewal") return;
    if (delegation?.origin === this.#cast.singleUse) {
      this.#singleUser ??= peer;
      if (this.#singleUser !== peer) this.#fail("S-I2", `${name} is the second to use the invite`);
    }
    const { members } = issuer.node.view();
    const earlier = this.#given.get(machine.label + name) ?? peer;
    const isHeld = [...members.values()].some(
      (each) => each.name === name && each.id !== peer && isLive(each),
    );
    if (isHeld || (earlier !== peer && !members.has(earlier)))
      this.#fail("S-I3", `${machine.label} gives out ${name} again`);
    this.#given.set(machine.label + name, peer);
  }

  /** `former`: the certificate that it had. A host whose certificate has become useless must move anyway. */
  onMoved({ agent, node }: Member, former: Certificate): void {
    const { credentials, clock, machine } = agent;
    const { own, roots } = credentials;
    const isForced = former.notAfter <= clock.wall() || !roots.current.includes(rootOf(former));
    // An issuer has waited for the mesh before it signs under a new root.
    if (
      own === undefined ||
      own.delegation !== undefined ||
      rootOf(own) === rootOf(former) ||
      isForced
    )
      return;
    for (const member of node.view().members.values()) {
      const other = this.#machineOf(member.id);
      const theirs = other?.agent?.member?.agent.credentials;
      const isKnown =
        isLive(member) && member.name !== "" && other?.disk.credentials.histories.length === 0;
      if (
        !isKnown ||
        theirs === undefined ||
        other.wasFull ||
        theirs.roots.current.includes(rootOf(own))
      )
        continue;
      this.#fail("S-I5", `${machine.label} moves to a root that ${other.label} does not trust`);
    }
  }

  /** Called before the agent takes the operator's list that drops the root. */
  onDrop({ agent, node }: Member, root: NodeId): void {
    for (const member of node.view().members.values()) {
      const certificate = readKeptCertificate(node.directory.get(member.id)?.certificate);
      if (!isLive(member) || certificate === undefined || rootOf(certificate) !== root) continue;
      this.#fail("S-I6", `${agent.machine.label} drops the root of ${member.name}`);
    }
  }

  onRestart(
    { credentials: before, member }: Process,
    { credentials: after, machine }: Process,
  ): void {
    if (machine.wasFull) this.#told.delete(machine);
    if (machine.wasFull || member === undefined) return;
    const lengthOf = ({ roots }: typeof before) => roots.histories()[0]?.length ?? 0;
    const isEarlier = (after.own?.notBefore ?? 0) < (before.own?.notBefore ?? 0);
    if (isEarlier || lengthOf(after) < lengthOf(before))
      this.#fail("S-I7", `${machine.label} has lost what it had received`);
  }

  /** Called every second once the mesh has had time to recover. */
  checkCalm(rightful: readonly Machine[]): void {
    this.#isCalm = true;
    for (const { agent, label } of rightful) {
      const end = agent?.credentials.own?.notAfter ?? 0;
      if (agent?.member && end <= agent.clock.wall())
        this.#fail("L-I2", `the certificate of ${label} has expired`);
    }
  }

  checkEnd(rightful: readonly Machine[], root: NodeId): void {
    for (const { agent, label } of rightful) {
      const { member, credentials, refusal } = agent ?? {};
      const fail = (what: string) => this.#fail("L-I1", `${label} ${what}`);
      if (member === undefined || credentials?.own === undefined) {
        fail(`is no member: ${refusal?.reason ?? "it is still waiting"}`);
        continue;
      }
      if (credentials.roots.current.join() !== root) fail("does not trust just the new root");
      if (rootOf(credentials.own) !== root)
        fail(
          `is under the old root: ${member.loop.renewer.problem || member.loop.custody.problem}`,
        );
      const { members } = member.node.view();
      const missing = rightful.find(({ signer }) => members.get(signer.id)?.state !== "alive");
      if (missing !== undefined) fail(`does not see ${missing.label} alive`);
    }
  }

  #checkRevoked(machine: Machine, { peer }: Certificate): void {
    const host = this.#machineOf(peer);
    const revokedAtMs = host && this.#revokedAtMs.get(host);
    if (host === undefined || revokedAtMs === undefined || this.#revokedAtMs.has(machine)) return;
    // A revocation takes effect by the agent's own clock.
    if (this.#nowMs() < revokedAtMs + CLOCK_LAG_MS_MAX) return;
    const what = `${machine.label} accepts the host ${host.label}`;
    if (this.#told.get(machine)?.has(host) === true) this.#fail("S-I8", `${what} again`);
    else if (this.#isCalm) this.#fail("L-I3", what);
  }

  #machineOf(id: NodeId): Machine | undefined {
    return this.#cast.machines.find(({ signer }) => signer.id === id);
  }

  #fail(checker: string, detail: string): void {
    if (this.violations.some((each) => each.checker === checker)) return;
    this.violations.push({ checker, atMs: Math.round(this.#nowMs()), detail });
  }
}
