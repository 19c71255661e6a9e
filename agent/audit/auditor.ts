/** The audit of one agent: its log, the heads that it exchanges, and its daily totals. */
import { join } from "node:path";
import { GrapevineError } from "../../core/errors.ts";
import type { Signer, Timer, Verifier } from "../../core/seams.ts";
import { isNodeId } from "../../core/trust/fields.ts";
import type { Millis, NodeId } from "../../core/types.ts";
import type { MemberView } from "../../core/view.ts";
import type { AccessReport } from "../../policies/access/access-control.ts";
import { FileFolder } from "../../transport/storage/file-folder.ts";
import type { Queries } from "../queries/queries.ts";
import { Attendance } from "./attendance.ts";
import type { AuditLog } from "./audit-log.ts";
import { Denials } from "./denials.ts";
import { KeptHeads } from "./heads.ts";
import { Usage, type UsageOptions } from "./usage.ts";
import { UsageSearch } from "./usage-search.ts";
import { type Verification, verifyLog } from "./verify.ts";
import { type Publication, type Testimony, Witnesses } from "./witnesses.ts";

const MINUTE_MS = 60_000;
const PUBLISH_MINUTES = 60;
/** An agent that restarts often publishes, too. Agents that start together spread over this time. */
const FIRST_PUBLISH_MINUTES = { min: 5, max: 15 };

export interface AuditorOptions extends Pick<UsageOptions, "fingerprintOf"> {
  readonly log: AuditLog;
  readonly dataDir: string;
  readonly queries: Queries;
  readonly signer: () => Signer;
  readonly verifier: Verifier;
  readonly warn: (text: string) => void;
}

export class Auditor {
  readonly usage: Usage;
  readonly totals: UsageSearch;
  readonly #options: AuditorOptions;
  readonly #denials = new Denials();
  readonly #attendance: Attendance;
  readonly #kept: KeptHeads;
  readonly #witnesses: Witnesses;
  #minutesToPublish: number;
  #timer: Timer | undefined;

  constructor(options: AuditorOptions) {
    const { log, dataDir, queries, warn, fingerprintOf } = options;
    const folder = (path: string, what: string) =>
      new FileFolder(path, (error) => warn(`cannot keep ${what}: ${error.message}`));
    this.#options = options;
    this.#kept = new KeptHeads(folder(join(log.folder, "heads"), "the heads of other agents"));
    this.#witnesses = new Witnesses({ ...options, kept: this.#kept });
    const usageFolder = folder(join(dataDir, "usage"), "the daily totals of requests");
    this.#attendance = new Attendance(usageFolder);
    this.usage = new Usage({
      folder: usageFolder,
      wall: () => queries.clock.wall(),
      fingerprintOf,
    });
    this.totals = new UsageSearch(queries, this.usage, this.#attendance);
    const { min, max } = FIRST_PUBLISH_MINUTES;
    this.#minutesToPublish = min + Math.random() * (max - min);
    this.#awaitMinute();
  }

  /** Records this run at once, so that a crash in its first minute does not pass for a restore. */
  onJoined(): void {
    this.#noteMembers();
  }

  onVerdict(report: AccessReport): void {
    this.usage.onVerdict(report);
    this.#denials.onVerdict(report);
  }

  /** The member has died or left, and may be removed before the next minute. */
  onGone(id: NodeId): void {
    const member = this.#options.queries.view().members.get(id);
    if (member !== undefined) this.#noteMembers([member]);
  }

  /** Signs the last line, and has other agents keep that. Rejects with `storage_failed`. */
  async publish(): Promise<Publication> {
    const { log } = this.#options;
    this.#denials.drain(log.record);
    const head = await log.flush();
    if (head !== undefined) return await this.#witnesses.publish(head);
    const message = `the audit log cannot be written: ${log.fault}; its entries wait in memory`;
    throw new GrapevineError("storage_failed", message);
  }

  async verify(): Promise<Verification> {
    const { log, queries } = this.#options;
    // Heads first: one that is published meanwhile must not name a line that was not read.
    const testimony = await this.#witnesses.gather(queries.view().self);
    await log.flush();
    return await log.whilePaused(() => verifyLog(log.folder, testimony, queries.clock.wall()));
  }

  /** `member`: a name, or the id of any agent that has ever been a member. Rejects with `not_found`. */
  async headsOf(member: string): Promise<Testimony> {
    const { members } = this.#options.queries.view();
    const named = [...members.values()].filter(({ name }) => name === member).map(({ id }) => id);
    const [id, ...others] = isNodeId(member) ? [member] : named;
    if (id !== undefined && others.length === 0) return await this.#witnesses.gather(id);
    throw new GrapevineError(
      "not_found",
      id === undefined
        ? `no member is named "${member.slice(0, 64)}"; for a former one, give its id`
        : `several members are named ${member}; give one of their ids: ${named.join(", ")}`,
    );
  }

  async close(): Promise<void> {
    const { log } = this.#options;
    this.#timer?.cancel();
    this.#denials.drain(log.record);
    this.#noteMembers();
    await Promise.all([this.usage.save(), log.close()]);
  }

  #noteMembers(
    members: Iterable<MemberView> = this.#options.queries.view().members.values(),
  ): void {
    const nowMs = this.#options.queries.clock.wall();
    this.#attendance.note(members, nowMs);
    this.#attendance.save(nowMs);
  }

  /** On the minute, so that a day's total ends at midnight. */
  #awaitMinute(): void {
    const { clock } = this.#options.queries;
    const at = clock.now() + MINUTE_MS - (clock.wall() % MINUTE_MS);
    this.#timer = clock.at(at as Millis, () => this.#onMinute());
  }

  #onMinute(): void {
    const { log, queries } = this.#options;
    this.#awaitMinute();
    this.#denials.drain(log.record);
    this.#noteMembers();
    void this.usage.save();
    this.#minutesToPublish -= 1;
    if (this.#minutesToPublish > 0) return;
    this.#minutesToPublish = PUBLISH_MINUTES;
    this.#kept.expire(queries.clock.wall());
    // The log has reported its fault itself.
    this.publish().catch(() => {});
  }
}
