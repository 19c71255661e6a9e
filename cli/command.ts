/**
 * The declaration of a command. Parsing, help and completion all read it, so they cannot disagree.
 */

import type { AgentClient } from "../agent/api/agent-client.ts";
import { GrapevineError } from "../core/errors.ts";
import type { Terminal } from "./terminal.ts";

/** Where completion finds candidates: fixed words, the file system, or the running agent. */
export type Completion = readonly string[] | "file" | "services" | "members" | "instances";

export interface Flag {
  readonly name: string;
  /** A single letter, for the few flags that have one. */
  readonly short?: string;
  /** "switch" takes no value; "many" may be repeated. */
  readonly kind: "switch" | "one" | "many";
  /** What stands for the value in help. */
  readonly placeholder?: string | undefined;
  readonly summary: string;
  readonly variable?: string;
  readonly fallback?: string | undefined;
  /** Shown where no default shows what a value looks like. */
  readonly example?: string | undefined;
  readonly required?: boolean;
  readonly complete?: Completion | undefined;
}

export interface Positional {
  readonly name: string;
  readonly required: boolean;
  /** Only for the last positional: it may be given several times. */
  readonly many?: boolean;
  readonly complete?: Completion;
}

/** What the file of a command declares. */
export interface Definition {
  readonly summary: string;
  /** One paragraph for `--help`, shown after the summary. */
  readonly details?: string;
  readonly positionals?: readonly Positional[];
  /** True if everything after "--" is a program to run, with its arguments. */
  readonly program?: boolean;
  readonly flags?: readonly Flag[];
  readonly examples: readonly string[];
  /** Returns the exit code; throws GrapevineError. */
  run(call: Call): Promise<number>;
}

/** A definition with its words from the registry. */
export interface Command extends Definition {
  readonly path: readonly string[];
  readonly positionals: readonly Positional[];
  readonly flags: readonly Flag[];
}

export interface Arguments {
  readonly values: FlagReader;
  readonly positionals: readonly string[];
  /** The words after "--". */
  readonly program: readonly string[];
}

/** One parsed invocation of a command. */
export interface Call extends Arguments {
  readonly terminal: Terminal;
  readonly json: boolean;
  /** The local agent, found by --socket, GRAPEVINE_SOCKET or the default paths. */
  agent(): AgentClient;
}

/** Flag values by name, without dashes. */
export class FlagReader {
  readonly #values: ReadonlyMap<string, readonly string[]>;

  constructor(values: ReadonlyMap<string, readonly string[]>) {
    this.#values = values;
  }

  has(name: string): boolean {
    return this.#values.has(name);
  }

  /** The last value given. */
  one(name: string): string | undefined {
    return this.#values.get(name)?.at(-1);
  }

  many(name: string): readonly string[] {
    return this.#values.get(name) ?? [];
  }

  names(): Iterable<string> {
    return this.#values.keys();
  }
}

type FlagDetails = Omit<Flag, "name" | "kind" | "placeholder" | "summary">;

export function switchFlag(name: string, summary: string, details?: FlagDetails): Flag {
  return { name, kind: "switch", summary, ...details };
}

function flagsLike(like: Pick<Flag, "kind" | "complete">) {
  return (name: string, placeholder: string, summary: string, details?: FlagDetails): Flag => ({
    name,
    ...like,
    placeholder,
    summary,
    ...details,
  });
}

export const valueFlag = flagsLike({ kind: "one" });
export const pathFlag = flagsLike({ kind: "one", complete: "file" });
export const repeatedFlag = flagsLike({ kind: "many" });

export const SOCKET_FLAG: Flag = pathFlag("socket", "PATH", "Unix socket of the agent", {
  variable: "GRAPEVINE_SOCKET",
});

/** Flags of every command. */
export const COMMON_FLAGS: readonly Flag[] = [
  SOCKET_FLAG,
  switchFlag("json", "print JSON on standard output"),
  switchFlag("help", "show this help", { short: "h" }),
];

/** All flags of the command, its own first. */
export function flagsOf(command: Pick<Command, "flags">): readonly Flag[] {
  const own = new Set(command.flags.map((flag) => flag.name));
  return [...command.flags, ...COMMON_FLAGS.filter((flag) => !own.has(flag.name))];
}

/** Wrong usage: exit code 2. */
export function usageError(message: string): GrapevineError {
  return new GrapevineError("usage", message);
}
