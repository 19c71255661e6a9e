/**
 * The operator of a run, who revokes two hosts and rotates the root. It does not follow the manual: it skips
 * steps, repeats them, applies old files, and works with older copies of the authority's directory.
 */
import type { Random } from "../../core/seams.ts";
import { readCertificate } from "../../core/trust/certificate.ts";
import { keyEntry, nameEntry } from "../../core/trust/revocations.ts";
import { readHistory } from "../../core/trust/roots.ts";
import type { Authority, Backup } from "./authority.ts";
import { REVOKED_NAME } from "./cast.ts";
import type { TrustCheckers } from "./checkers.ts";
import type { Machine } from "./machine.ts";
import type { Member } from "./process.ts";

/** How often the operator looks at the mesh. */
export const ROUND_MS = 3_000;
/** The operator's last mistake comes before this time. */
const WORK_MS = 200_000;
const LOOK_MS = 20_000;
const SLIPS = 4;

export interface OperatorOptions {
  readonly authority: Authority;
  readonly machines: readonly Machine[];
  readonly checkers: TrustCheckers;
  readonly random: Random;
  /** The agents on which commands can run now. */
  readonly usable: () => readonly Member[];
  readonly after: (delayMs: number, run: () => void) => void;
  readonly mark: (name: string) => void;
  readonly restart: (machine: Machine) => void;
}

export class Operator {
  readonly #options: OperatorOptions;
  readonly #backups: Backup[] = [];
  /** The commands that it has run, and may run again with the same files. */
  readonly #done: ((member: Member) => boolean)[] = [];

  constructor(options: OperatorOptions) {
    this.#options = options;
  }

  start(): void {
    const { authority, machines, random, after } = this.#options;
    this.#backups.push(authority.backUp());
    for (const machine of machines.filter(({ role }) => role === "revoked" || role === "stolen")) {
      const latestMs = random.below(2) === 0 ? 30_000 : 130_000;
      after(10_000 + random.below(latestMs), () => this.#revoke(machine));
    }
    after(20_000 + random.below(80_000), () => this.#rotate());
    for (let count = 0; count < SLIPS; count += 1) {
      after(20_000 + random.below(WORK_MS - 20_000), () => this.#slip());
    }
  }

  /** Runs a command on some agent, and again in each round until it returns true. */
  #operate(command: (member: Member) => boolean): void {
    const { usable, random, after } = this.#options;
    const members = usable();
    const member = members[random.below(Math.max(1, members.length))];
    if (member !== undefined && command(member)) this.#done.push(command);
    else after(ROUND_MS, () => this.#operate(command));
  }

  /** Half of the time, it signs with a backup. It goes on with the newest copy that has the right roots. */
  #sign<Result>(work: (authority: Authority) => Result): Result {
    const { authority, random, mark } = this.#options;
    const present = authority.backUp();
    if (random.below(2) === 0) {
      mark("authority restored");
      authority.restore(this.#backups[random.below(this.#backups.length)] as Backup);
    }
    const result = work(authority);
    if (authority.history !== present.history) authority.restore(present);
    this.#backups.push(authority.backUp());
    return result;
  }

  /** As `ca revoke --name` does. The authority knows only the first certificate of the stolen host. */
  #revoke(machine: Machine): void {
    const { disk, signer, role } = machine;
    const serial = readCertificate(disk.credentials.certificate ?? new Uint8Array())?.serial ?? "";
    const entries = role === "stolen" ? [serial, keyEntry(signer.id)] : [nameEntry(REVOKED_NAME)];
    const lists = this.#sign((authority) => authority.revoke(...entries));
    this.#options.checkers.onRevoked(machine);
    this.#operate((member) => {
      const isTaken = give(member, lists);
      if (isTaken) this.#options.checkers.onTold(member, machine);
      return isTaken;
    });
  }

  #slip(): void {
    const { random, mark } = this.#options;
    const kind = random.below(3);
    if (kind === 0) {
      const command = this.#done[random.below(Math.max(1, this.#done.length))];
      if (command === undefined) return;
      mark("step repeated");
      this.#operate(command);
    } else if (kind === 1) {
      mark("other certificate revoked");
      const serial = `dead${random.below(0xffff).toString(16)}`;
      const lists = this.#sign((authority) => authority.revoke(serial));
      this.#operate((member) => give(member, lists));
    } else this.#renewStolen();
  }

  /** A copy of the authority that knows of no revocation renews the stolen host, and the thief gets the result. */
  #renewStolen(): void {
    const { authority, machines, mark, restart } = this.#options;
    const stolen = machines.find(({ role }) => role === "stolen") as Machine;
    const certificate = authority.certify(stolen.signer.id, stolen.label);
    const histories = authority.history === undefined ? [] : [authority.history];
    mark("stolen host renewed");
    stolen.disk.credentials = { certificate, issuer: undefined, histories };
    stolen.wasFull = true;
    restart(stolen);
  }

  /**
   * An agent that was cut off when it took the certificates cannot pass them on once its own has expired. If
   * only such agents hold one, the operator installs the file again.
   */
  #installStranded(renewed: readonly Uint8Array[], history: Uint8Array): void {
    const { machines, usable, after, mark } = this.#options;
    const isHeldBy = (bytes: Uint8Array, { disk }: Machine) =>
      disk.held.some((each) => each.join() === bytes.join());
    const hasLapsed = ({ agent }: Machine) =>
      agent !== undefined && !agent.credentials.isValid(agent.clock.wall());
    const isStranded = (bytes: Uint8Array) => {
      const holders = machines.filter((machine) => isHeldBy(bytes, machine));
      return holders.length > 0 && holders.every(hasLapsed);
    };
    const look = (left: number) => {
      const [member] = usable();
      if (member !== undefined && renewed.some(isStranded)) {
        mark("installed again");
        const { harmless } = member.loop.custody.screen(history, () => undefined);
        member.loop.take([...(harmless ? [harmless] : []), ...renewed]);
      } else if (left > 0) after(LOOK_MS, () => look(left - 1));
    };
    after(LOOK_MS, () => look(WORK_MS / LOOK_MS));
  }

  /** The impatient operator signs the last list at once, and relies on the agents to refuse it. */
  #rotate(): void {
    const { authority, machines, checkers, random, after, mark } = this.#options;
    const former = authority.root.id;
    authority.beginRotation();
    const renewed = machines.flatMap(({ role, signer, label }) => [
      ...(role === "issuer" || role === "certified" || role === "stolen"
        ? [authority.certify(signer.id, label)]
        : []),
      ...(role === "issuer" ? [authority.certifyIssuer(signer.id, label)] : []),
    ]);
    authority.finishRotation();
    const history = authority.history as Uint8Array;
    // As `ca rotate` does, the authority signs its revocations with the new root as well.
    const isSkipped = random.below(2) === 0;
    const revocations = isSkipped ? [] : authority.revoke();
    if (isSkipped) mark("step skipped");
    const install = (member: Member, certificates: readonly Uint8Array[]) => {
      const { harmless, why } = member.loop.custody.screen(history, () => undefined);
      if (harmless !== undefined && readHistory(harmless)?.retired.has(former))
        checkers.onDrop(member, former);
      member.loop.take([...(harmless ? [harmless] : []), ...certificates]);
      // The operator gives them to the mesh only in the later rounds.
      if (certificates.length === 0) give(member, revocations);
      member.loop.custody.tidy();
      mark(why === undefined ? "drop accepted" : "drop refused");
      return why === undefined;
    };
    this.#installStranded(renewed, history);
    this.#operate((member) => {
      if (!install(member, renewed))
        after(ROUND_MS, () => this.#operate((any) => install(any, [])));
      return true;
    });
  }
}

/** As `grapevine revoke` does. Returns false if the agent refuses a list. */
function give({ node }: Member, lists: readonly Uint8Array[]): boolean {
  return lists.every((list) => typeof node.control.revoke(list) === "boolean");
}
