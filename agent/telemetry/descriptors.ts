/**
 * Counts file descriptors and warns before they run out. Otherwise the shortage would go unnoticed:
 * connections for which none is left are closed. Linux only.
 */
import { readdirSync } from "node:fs";
import { orUndefined } from "../../core/errors.ts";
import { descriptorsMax } from "../../transport/descriptors.ts";

const LOOK_MS = 5_000;
/** Shares of the limit that trigger a warning, and that reset it. */
const WARN_SHARE = 0.9;
const CALM_SHARE = 0.8;

export interface DescriptorUse {
  /** Equals `max` if no descriptor was left for counting. */
  readonly open: number;
  readonly max: number;
}

/** Reads the limit only once, so that each later count needs a single descriptor. */
export function descriptorReader(): (() => DescriptorUse) | undefined {
  const max = descriptorsMax();
  if (max === undefined) return undefined;
  return () => {
    return { open: orUndefined(() => readdirSync("/proc/self/fd").length) ?? max, max };
  };
}

/** Warns once each time descriptors become scarce. */
export class DescriptorAlarm {
  readonly #warn: (text: string) => void;
  #isScarce = false;

  constructor(warn: (text: string) => void) {
    this.#warn = warn;
  }

  onUse({ open, max }: DescriptorUse): void {
    if (open < CALM_SHARE * max) this.#isScarce = false;
    if (this.#isScarce || open < WARN_SHARE * max) return;
    this.#isScarce = true;
    this.#warn(
      `${open} of ${max} file descriptors are in use: beyond the limit, new connections are ` +
        "closed immediately. Raise it (ulimit -n, LimitNOFILE=) or look for clients that open too " +
        "many connections",
    );
  }
}

export function watchDescriptors(warn: (text: string) => void): { close(): void } {
  const read = descriptorReader();
  if (read === undefined) return { close: () => undefined };
  const alarm = new DescriptorAlarm(warn);
  const timer = setInterval(() => alarm.onUse(read()), LOOK_MS);
  timer.unref();
  return { close: () => clearInterval(timer) };
}
