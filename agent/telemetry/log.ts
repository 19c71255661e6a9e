/**
 * The agent's log. It writes JSON to standard error, or readable lines on a terminal. It keeps
 * recent lines in memory and serves subscribers (`grapevine monitor`), which may request a lower
 * level than standard error. Logging never blocks the agent, and remote peers can neither flood the
 * log nor inject control characters.
 */

import type { DestinationStream, Level, LogFn, Logger } from "pino";
import pino from "pino";
import { getOrCreate } from "../../core/collections/maps.ts";
import type { Clock } from "../../core/seams.ts";
import { SystemClock } from "../../transport/clock.ts";
import { LineRate } from "./line-rate.ts";
import { readableLine } from "./log-line.ts";
import { createLogSink, type LogSink } from "./log-sink.ts";

export type LogThreshold = Level | "silent";
export const LOG_THRESHOLDS: readonly LogThreshold[] = [
  "trace",
  "debug",
  "info",
  "warn",
  "error",
  "fatal",
  "silent",
];

const STANDARD_ERROR = 2;
/** Recent lines kept in memory, limited by number and by total length. */
const RING_LINES_MAX = 2_000;
const RING_CHARS_MAX = 1024 * 1024;

export interface LogOptions {
  readonly level: LogThreshold;
  /** Default: standard error. */
  readonly sink?: LogSink;
  /** Default: true if standard error is a terminal. */
  readonly readable?: boolean;
  /** Default: the system clock. */
  readonly clock?: Clock;
}

interface Subscriber {
  readonly level: number;
  readonly onLine: (line: string) => void;
}

export class Log {
  /** For messages that belong to no component. */
  readonly root: Logger;
  readonly #components = new Map<string, Logger>();
  readonly #subscribers = new Set<Subscriber>();
  readonly #ring: { level: number; line: string }[] = [];
  readonly #sink: LogSink;
  readonly #readable: boolean;
  readonly #rate: LineRate;
  #ringChars = 0;
  #level: LogThreshold;
  #nameOf: (id: string) => string | undefined = () => undefined;

  constructor(options: LogOptions) {
    this.#level = options.level;
    this.#sink = options.sink ?? createLogSink(STANDARD_ERROR);
    this.#readable = options.readable ?? process.stderr.isTTY === true;
    const rate = new LineRate(options.clock ?? new SystemClock({ unref: true }));
    this.#rate = rate;
    const stream: DestinationStream & { lastLevel: number } = {
      // Makes pino set `lastLevel` before each write.
      [Symbol.for("pino.metadata")]: true,
      lastLevel: 0,
      write: (line: string) => this.#onLine(line, stream.lastLevel),
    } as DestinationStream & { lastLevel: number };
    const settings = {
      level: options.level,
      base: null,
      timestamp: pino.stdTimeFunctions.isoTime,
      formatters: { level: (label: string) => ({ level: label }) },
      hooks: {
        logMethod(this: Logger, args: Parameters<LogFn>, write: LogFn, level: number) {
          if (rate.take(this, level)) write.apply(this, args);
        },
      },
    };
    this.root = pino(settings, stream);
  }

  /** The logger of a component, created once per name. */
  component(name: string): Logger {
    return getOrCreate(this.#components, name, () => this.root.child({ component: name }));
  }

  /** Replaces node ids by member names in messages, but not in fields. */
  nameMembers(nameOf: (id: string) => string | undefined): void {
    this.#nameOf = nameOf;
  }

  get level(): LogThreshold {
    return this.#level;
  }

  /** Sets the level of standard error. */
  setLevel(level: LogThreshold): void {
    this.#level = level;
    this.#adjust();
  }

  /**
   * Calls `onLine` with each JSON line of at least `level` until the returned function is called.
   */
  subscribe(level: LogThreshold, onLine: (line: string) => void): () => void {
    const subscriber = { level: levelNumber(level), onLine };
    this.#subscribers.add(subscriber);
    this.#adjust();
    return () => {
      this.#subscribers.delete(subscriber);
      this.#adjust();
    };
  }

  /** The newest `last` JSON lines of at least `level`, oldest first. */
  recent(level: LogThreshold, last: number): readonly string[] {
    const least = levelNumber(level);
    const lines = this.#ring.filter((entry) => entry.level >= least).map((entry) => entry.line);
    return last <= 0 ? [] : lines.slice(-last);
  }

  /** Call it before exit: resolves once all lines are written, or after a short timeout. */
  flush(): Promise<void> {
    this.#rate.flush();
    return this.#sink.flush();
  }

  /** Sets loggers to the lowest level that standard error or a subscriber needs. */
  #adjust(): void {
    let least = levelNumber(this.#level);
    for (const subscriber of this.#subscribers) least = Math.min(least, subscriber.level);
    const level = LOG_THRESHOLDS.find((name) => levelNumber(name) >= least) ?? "silent";
    for (const logger of [this.root, ...this.#components.values()]) logger.level = level;
  }

  /** Replaces node ids in the message, which is the last field of a line. */
  #named(line: string): string {
    const at = line.lastIndexOf('"msg":"');
    if (at < 0 || !line.includes("12D3KooW", at)) return line;
    const message = line.slice(at).replace(NODE_ID, (id) => this.#nameOf(id) || id);
    return line.slice(0, at) + message;
  }

  #onLine(text: string, level: number): void {
    const line = this.#named(escapeControls(text.endsWith("\n") ? text.slice(0, -1) : text));
    this.#ring.push({ level, line });
    this.#ringChars += line.length;
    while (this.#ring.length > RING_LINES_MAX || this.#ringChars > RING_CHARS_MAX) {
      this.#ringChars -= this.#ring.shift()?.line.length ?? 0;
    }
    if (level >= levelNumber(this.#level)) {
      this.#sink.write(this.#readable ? readableLine(line) : `${line}\n`);
    }
    for (const subscriber of this.#subscribers) {
      if (level >= subscriber.level) subscriber.onLine(line);
    }
  }
}

/** JSON escapes control characters below U+0020 only; some terminals interpret these as well. */
function escapeControls(json: string): string {
  return json.replace(/[\u007f-\u009f]/g, (found) => `\\u00${found.charCodeAt(0).toString(16)}`);
}
/** Matches node ids. */
const NODE_ID = /12D3KooW[1-9A-HJ-NP-Za-km-z]{44}/g;

function levelNumber(level: LogThreshold): number {
  return level === "silent" ? Number.POSITIVE_INFINITY : (pino.levels.values[level] ?? 0);
}
