/**
 * Runs commands of nftables through its library. Starting `nft` for each of a node's pods would take longer
 * than the changes themselves.
 */
import { loadKoffi } from "../koffi.ts";
import { safeCommands } from "./foreign-sets.ts";

const LIBRARY = "libnftables.so.1";
/** A message repeats the line that is at fault, which may list thousands of addresses. */
const MESSAGE_CHARS_MAX = 200;
/** Each takes 0.6 MB. */
const CLOSING_MAX = 16;
const CLOSE_DELAY_MS = 100;

type Library = ReturnType<typeof load>;
let loaded: Library | undefined;
const closing: NftablesSession[] = [];

/** Throws if the library is missing. */
export function loadNftables(): Library {
  loaded ??= load();
  return loaded;
}

function load() {
  const library = loadKoffi().koffi.load(LIBRARY);
  const text = (name: string) =>
    library.func(name, "str", ["uintptr_t"]) as unknown as (context: number) => string;
  return {
    create: library.func("nft_ctx_new", "uintptr_t", ["uint32_t"]),
    free: library.func("nft_ctx_free", "void", ["uintptr_t"]),
    bufferOutput: library.func("nft_ctx_buffer_output", "int", ["uintptr_t"]),
    bufferErrors: library.func("nft_ctx_buffer_error", "int", ["uintptr_t"]),
    run: library.func("nft_run_cmd_from_buffer", "int", ["uintptr_t", "str"]),
    output: text("nft_ctx_get_output_buffer"),
    errors: text("nft_ctx_get_error_buffer"),
  };
}

/** Belongs to the namespace in which the thread was when it was created. */
export class NftablesSession {
  readonly #library = loadNftables();
  readonly #context = this.#library.create(0);

  constructor() {
    this.#library.bufferOutput(this.#context);
    this.#library.bufferErrors(this.#context);
  }

  /** One transaction, on one table that it leaves in place. The thread must be in the namespace. Returns what is printed. */
  run(commands: string): string {
    const status = this.#library.run(this.#context, safeCommands(commands, LIBRARY));
    const output = this.#library.output(this.#context);
    const errors = this.#library.errors(this.#context);
    if (status === 0) return output;
    const [message = "", line = ""] = errors.replace(/^.*?Error: /, "").split("\n");
    throw new Error(`nftables: ${message}: ${line.trim()}`.slice(0, MESSAGE_CHARS_MAX));
  }

  /** The system removes the tables that this session owns. */
  close(): void {
    this.#library.free(this.#context);
  }

  /**
   * Right after a deletion, closing blocks for about 15 ms, until the kernel has freed what was deleted. A
   * change in all pods of a node would take seconds, during which a new pod would get no rules.
   */
  closeSoon(): void {
    if (closing.length === 0) setTimeout(closeAll, CLOSE_DELAY_MS).unref();
    if (closing.push(this) > CLOSING_MAX) closing.shift()?.close();
  }
}

function closeAll(): void {
  for (const session of closing.splice(0)) session.close();
}

export function runNftables(commands: string): string {
  const session = new NftablesSession();
  try {
    return session.run(commands);
  } finally {
    session.close();
  }
}

/** Whether the library would survive the commands. They are not run. */
export function canRun(commands: string): boolean {
  try {
    safeCommands(commands, LIBRARY);
    return true;
  } catch {
    return false;
  }
}
