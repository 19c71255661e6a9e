/**
 * Protects this process from sets that the library of nftables cannot parse. Before most commands, it reads all sets of
 * the namespace, and version 1.0.6 crashes on the notes that 1.1.2 and later attach to theirs.
 */
import { spawnSync } from "node:child_process";
import { createRequire } from "node:module";
import { listSetNotes } from "./nftables-netlink.ts";

const TRIAL_MS_MAX = 20_000;
const SURVIVED_MAX = 4_096;
/** Runs the commands on its input without effect. Its arguments are the paths of koffi and of the library. */
const TRIAL = `
const library = require(process.argv[1]).load(process.argv[2]);
const context = library.func("void *nft_ctx_new(uint32_t)")(0);
library.func("void nft_ctx_set_dry_run(void *, bool)")(context, true);
library.func("int nft_run_cmd_from_buffer(void *, str)")(context, require("node:fs").readFileSync(0, "utf8"));`;

/** The kinds of command and set that have met in a trial. Starting a process for every command would take too long. */
const survived = new Set<string>();

export class LibraryCrash extends Error {}

/**
 * Returns commands with the same effect that `library` can run in the namespace in which the thread is. They must concern
 * one table, and leave it in place. Throws `LibraryCrash` if the library would end this process.
 */
export function safeCommands(commands: string, library: string): string {
  const [own] = /\binet \w+/.exec(commands) ?? [];
  const [verb] = commands.split(" ", 1);
  const sets = listSetNotes();
  // If the last command is a listing, the library reads only what that one names.
  const needsListing = verb !== "list" && sets.some(({ table }) => table !== own);
  const confined = needsListing ? `${commands}\nlist table ${own}\n` : commands;
  const cases = sets.map(({ table, note }) => `${verb} ${table === own} ${note}`);
  if (cases.every((each) => survived.has(each))) return confined;
  const koffi = createRequire(import.meta.url).resolve("#koffi");
  const { signal, status } = spawnSync(process.execPath, ["-e", TRIAL, koffi, library], {
    input: confined,
    stdio: ["pipe", "ignore", "ignore"],
    env: { ...process.env, NODE_OPTIONS: "" },
    timeout: TRIAL_MS_MAX,
  });
  if (signal !== null) {
    throw new LibraryCrash(
      `nftables: ${library} ends with ${signal} on the sets of this namespace; install a newer version of it`,
    );
  }
  if (survived.size > SURVIVED_MAX) survived.clear();
  if (status === 0) for (const each of cases) survived.add(each);
  return confined;
}
