/**
 * Limits the log lines per second, component and level, because remote peers can trigger many of
 * them. Further lines are suppressed, and one line reports their number. Levels have separate
 * limits, so a flood of warnings cannot hide an error. Debug and trace are unlimited: operators who
 * enable them want every line.
 */
import type { Logger } from "pino";
import { getOrCreate } from "../../core/collections/maps.ts";
import type { Clock, Timer } from "../../core/seams.ts";
import type { Millis } from "../../core/types.ts";

const LINES_PER_SECOND_MAX = 20;
const PERIOD_MS = 1_000;
const BOUNDED_LEVELS: ReadonlyMap<number, "info" | "warn" | "error"> = new Map([
  [30, "info"],
  [40, "warn"],
  [50, "error"],
]);

interface Period {
  readonly startedAt: Millis;
  lines: number;
  suppressed: number;
  timer: Timer | undefined;
}

export class LineRate {
  readonly #clock: Clock;
  readonly #periods = new Map<Logger, Map<number, Period>>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** False if the line must be suppressed. */
  take(logger: Logger, level: number): boolean {
    if (!BOUNDED_LEVELS.has(level)) return true;
    const period = this.#periodOf(logger, level);
    period.lines += 1;
    if (period.lines <= LINES_PER_SECOND_MAX) return true;
    period.suppressed += 1;
    period.timer ??= this.#clock.at((period.startedAt + PERIOD_MS) as Millis, () =>
      this.#end(logger, level, period),
    );
    return false;
  }

  /** Reports suppressed lines immediately. */
  flush(): void {
    for (const [logger, levels] of this.#periods) {
      for (const [level, period] of levels) this.#end(logger, level, period);
    }
  }

  #periodOf(logger: Logger, level: number): Period {
    const levels = getOrCreate(this.#periods, logger, () => new Map());
    const now = this.#clock.now();
    const known = levels.get(level);
    // A period that suppressed lines ends with its timer, which reports them.
    if (known !== undefined && (known.suppressed > 0 || now - known.startedAt < PERIOD_MS)) {
      return known;
    }
    const period: Period = { startedAt: now, lines: 0, suppressed: 0, timer: undefined };
    levels.set(level, period);
    return period;
  }

  #end(logger: Logger, level: number, { suppressed, timer }: Period): void {
    timer?.cancel();
    this.#periods.get(logger)?.delete(level);
    const name = BOUNDED_LEVELS.get(level);
    if (suppressed === 0 || name === undefined) return;
    logger[name]({ suppressed }, `suppressed ${suppressed} more lines of this level in one second`);
  }
}
