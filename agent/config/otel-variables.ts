/**
 * Reads OpenTelemetry's environment variables by the types of its specification: an empty value is unset, and
 * an invalid one is ignored with a warning. It remembers what was read, so that the rest can be reported.
 */

import { orUndefined } from "../../core/errors.ts";
import type { Environment } from "./paths.ts";

/** The largest integer that the specification asks for, and the longest delay of a timer. */
const INTEGER_MAX = 2 ** 31 - 1;

export class OtelVariables {
  readonly #env: Environment;
  readonly #read = new Set<string>();
  readonly #warnings = new Set<string>();

  constructor(env: Environment) {
    this.#env = env;
  }

  get warnings(): readonly string[] {
    return [...this.#warnings];
  }

  /** The variables that are set, and that nothing has read. */
  get unread(): readonly string[] {
    const names = Object.keys(this.#env).filter((name) => name.startsWith("OTEL_"));
    return names.filter((name) => this.#env[name] && !this.#read.has(name)).sort();
  }

  warn(name: string, problem: string): void {
    this.#warnings.add(`${name}: ${problem}`);
  }

  /** The first of these variables that is set, or else the last. It overrides those after it. */
  first(...names: readonly string[]): string {
    for (const name of names) this.#read.add(name);
    return names.find((name) => this.#env[name]) ?? names.at(-1) ?? "";
  }

  text(name: string): string | undefined {
    this.#read.add(name);
    return this.#env[name] || undefined;
  }

  /** Without empty items. */
  list(name: string): string[] {
    const items = (this.text(name) ?? "").split(",");
    return items.map((item) => item.trim()).filter(Boolean);
  }

  boolean(name: string): boolean {
    return this.choice(name, ["true", "false"]) === "true";
  }

  choice<Value extends string>(name: string, known: readonly Value[]): Value | undefined {
    const given = this.text(name);
    return given === undefined ? undefined : this.#known(name, given, known);
  }

  choices<Value extends string>(name: string, known: readonly Value[]): Value[] {
    return this.list(name).flatMap((given) => this.#known(name, given, known) ?? []);
  }

  integer(name: string, least = 0): number | undefined {
    const given = this.text(name);
    if (given === undefined) return undefined;
    if (/^\d+$/.test(given.trim()) && Number(given) >= least) {
      return Math.min(Number(given), INTEGER_MAX);
    }
    this.warn(name, `"${given}" is not a whole number of at least ${least}; it is ignored`);
    return undefined;
  }

  /** 0 stands for no limit. */
  timeoutMs(name: string): number | undefined {
    const given = this.integer(name);
    return given === 0 ? INTEGER_MAX : given;
  }

  /** Reads "key=value,other=a%20b". Warnings do not quote it, because it may hold secrets. */
  pairs(name: string): [key: string, value: string][] {
    return this.list(name).flatMap((pair, index) => {
      const at = pair.indexOf("=");
      if (at > 0) return [[decoded(pair.slice(0, at).trim()), decoded(pair.slice(at + 1).trim())]];
      this.warn(name, `item ${index + 1} is not KEY=VALUE; it is ignored`);
      return [];
    });
  }

  #known<Value extends string>(
    name: string,
    given: string,
    known: readonly Value[],
  ): Value | undefined {
    const found = known.find((value) => value === given.trim().toLowerCase());
    if (found === undefined) {
      this.warn(name, `"${given}" is none of ${known.join(", ")}; it is ignored`);
    }
    return found;
  }
}

/** Percent-encoded text; malformed sequences are kept as they are. */
export function decoded(text: string): string {
  return orUndefined(() => decodeURIComponent(text)) ?? text;
}
