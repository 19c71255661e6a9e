/**
 * Writes the audit log. Entries wait in memory and are chained as they are written, so a slow or
 * full disk delays no request and breaks no chain. What does not fit into memory meanwhile is
 * counted, and recorded as a gap once the disk takes data again.
 */
import { mkdir, open, rm, truncate } from "node:fs/promises";
import { join } from "node:path";
import {
  type Entry,
  formatLine,
  hashOf,
  type Link,
  NO_HASH,
  parseLine,
  type RecordEntry,
} from "./entry.ts";
import {
  AUDIT_RETENTION,
  firstLineOf,
  linesOf,
  listSegments,
  mayBeginAt,
  type Retention,
  type Segment,
  segmentName,
} from "./segments.ts";

/** Applying as many policies as a mesh can hold loses nothing. */
const WAITING_MAX = 10_000;
const BATCH_MAX = 500;
/** Entries of this period share one fsync. */
const WRITE_DELAY_MS = 100;
const RETRY_MS = 1_000;
const STOPPED = "agent.stopped";

export interface AuditLogOptions {
  readonly folder: string;
  readonly wall: () => number;
  /** Writing has begun to fail, or works again. */
  readonly onFault: (fault: string | undefined) => void;
  readonly onLost?: () => void;
  readonly retention?: Retention;
  readonly waitingMax?: number;
}

/** The end of the log on disk. */
interface Tail {
  readonly head: Link;
  readonly segment: Segment;
  readonly segmentAt: number;
}

export class AuditLog {
  readonly #options: AuditLogOptions;
  readonly #retention: Retention;
  readonly #waiting: Entry[] = [];
  #lost: { readonly count: number; readonly from: number; readonly until: number } | undefined;
  /** Read from disk before the first write, and again after a failed one. */
  #tail: Tail | undefined;
  #hasOpened = false;
  #turn: Promise<unknown> = Promise.resolve();
  #timer: NodeJS.Timeout | undefined;
  #fault: string | undefined;
  #isClosed = false;

  constructor(options: AuditLogOptions) {
    this.#options = options;
    this.#retention = options.retention ?? AUDIT_RETENTION;
  }

  get folder(): string {
    return this.#options.folder;
  }

  /** Why entries cannot be written at the moment. */
  get fault(): string | undefined {
    return this.#fault;
  }

  readonly record: RecordEntry = (type, details = {}) => {
    if (this.#isClosed) return;
    const { wall, waitingMax = WAITING_MAX, onLost } = this.#options;
    const at = wall();
    // Nothing is added before the gap is, so that it stands at its place.
    if (this.#lost === undefined && this.#waiting.length < waitingMax) {
      this.#waiting.push({ at, type, details });
    } else {
      const { count = 0, from = at } = this.#lost ?? {};
      this.#lost = { count: count + 1, from, until: at };
      onLost?.();
    }
    this.#writeAfter(WRITE_DELAY_MS);
  };

  /** Writes what is waiting. Resolves with the last line on disk, or undefined if writing fails. */
  flush(): Promise<Link | undefined> {
    return this.whilePaused(() => this.#writeAll());
  }

  /** No file changes until `work` has finished. */
  whilePaused<Result>(work: () => Promise<Result>): Promise<Result> {
    const result = this.#turn.then(work);
    this.#turn = result.catch(() => {});
    return result;
  }

  /** A log that ends otherwise gets a gap at the next start. */
  async close(): Promise<void> {
    if (this.#isClosed) return;
    if (this.#lost !== undefined) await this.flush();
    this.record(STOPPED);
    this.#isClosed = true;
    clearTimeout(this.#timer);
    await this.flush();
  }

  #writeAfter(ms: number): void {
    if (this.#timer !== undefined || this.#isClosed) return;
    this.#timer = setTimeout(() => {
      this.#timer = undefined;
      void this.flush();
    }, ms).unref();
  }

  async #writeAll(): Promise<Link | undefined> {
    try {
      this.#tail ??= await this.#recover();
      while (this.#waiting.length > 0) {
        const batch = this.#waiting.slice(0, BATCH_MAX);
        this.#tail = await this.#append(batch, this.#tail);
        this.#waiting.splice(0, batch.length);
        this.#noteLost();
      }
      this.#setFault(undefined);
      return this.#tail.head;
    } catch (error) {
      this.#setFault((error as Error).message);
      this.#writeAfter(RETRY_MS);
      return undefined;
    }
  }

  #setFault(fault: string | undefined): void {
    if ((fault === undefined) !== (this.#fault === undefined)) this.#options.onFault(fault);
    this.#fault = fault;
  }

  #noteLost(): void {
    if (this.#lost === undefined) return;
    const { count, from, until } = this.#lost;
    this.#lost = undefined;
    const reason = this.#fault ?? "entries came faster than the disk took them";
    this.#waiting.push(gap(from, until, count, reason));
  }

  async #append(entries: readonly Entry[], tail: Tail): Promise<Tail> {
    const { folder, wall } = this.#options;
    const { segmentBytes, segmentMs } = this.#retention;
    const isFull = tail.segment.bytes >= segmentBytes || wall() - tail.segmentAt >= segmentMs;
    const name = isFull ? segmentName(tail.head.seq + 1) : tail.segment.name;
    let { head } = tail;
    let text = "";
    for (const entry of entries) {
      const line = formatLine(entry, head);
      head = { seq: head.seq + 1, hash: hashOf(line) };
      text += `${line}\n`;
    }
    await mkdir(folder, { recursive: true, mode: 0o700 });
    const bytes = await this.#write(join(folder, name), text);
    // The entries are on disk, whatever happens here; the next file tries again.
    if (isFull) await this.#prune().catch(() => {});
    return { head, segment: { name, bytes }, segmentAt: isFull ? wall() : tail.segmentAt };
  }

  /** Appends all of the text or none; resolves with the size of the file. */
  async #write(path: string, text: string): Promise<number> {
    await using file = await open(path, "a", 0o600);
    const { size } = await file.stat();
    try {
      await file.appendFile(text);
      await file.datasync();
    } catch (error) {
      await file.truncate(size).catch(() => {
        // Some lines may have been written, so the chain continues from what the file holds.
        this.#tail = undefined;
      });
      throw error;
    }
    return size + Buffer.byteLength(text);
  }

  async #prune(): Promise<void> {
    const { folder, wall } = this.#options;
    const segments = await listSegments(folder);
    let bytes = segments.reduce((sum, segment) => sum + segment.bytes, 0);
    for (const [at, next] of segments.slice(1).entries()) {
      const oldest = segments[at] as Segment;
      const firstAt = (await firstLineOf(folder, next))?.at ?? Number.NaN;
      bytes -= oldest.bytes;
      if (!mayBeginAt(firstAt, bytes, wall(), this.#retention)) return;
      await rm(join(folder, oldest.name));
      this.record("audit.pruned", { file: oldest.name });
    }
  }

  /** Finds the end of the chain, and cuts off a line that a crash has left unfinished. */
  async #recover(): Promise<Tail> {
    const { folder, wall } = this.#options;
    for (const segment of (await listSegments(folder)).reverse()) {
      const lines: Buffer[] = [];
      for await (const line of linesOf(folder, segment)) if (line.isWhole) lines.push(line.bytes);
      const bytes = lines.reduce((sum, { length }) => sum + length + 1, 0);
      const [first, last] = [lines[0], lines.at(-1)];
      if (first === undefined || last === undefined) {
        await rm(join(folder, segment.name));
        continue;
      }
      if (bytes < segment.bytes) await truncate(join(folder, segment.name), bytes);
      const end = parseLine(last);
      if (!this.#hasOpened && end?.type !== STOPPED) {
        const until = this.#waiting[0]?.at ?? wall();
        const reason = "the agent was killed, or could not write when it stopped";
        this.#waiting.unshift(gap(end?.at || until, until, null, reason));
      }
      this.#hasOpened = true;
      const seq = end?.seq ?? Number.parseInt(segment.name, 10) + lines.length - 1;
      const segmentAt = parseLine(first)?.at || wall();
      return { head: { seq, hash: hashOf(last) }, segment: { ...segment, bytes }, segmentAt };
    }
    this.#hasOpened = true;
    const segment = { name: segmentName(1), bytes: 0 };
    return { head: { seq: 0, hash: NO_HASH }, segment, segmentAt: wall() };
  }
}

/** `lost`: null if the number is not known. */
function gap(fromMs: number, untilMs: number, lost: number | null, reason: string): Entry {
  const [from, until] = [new Date(fromMs).toISOString(), new Date(untilMs).toISOString()];
  return { at: untilMs, type: "audit.gap", details: { from, until, lost, reason } };
}
