/**
 * The table of commands. A command's module is loaded on demand, so that no command pays for
 * another; help and completion load all.
 */
import { closest } from "../core/schema/closest.ts";
import { COMMON_FLAGS, type Command, type Definition, usageError } from "./command.ts";

interface Entry {
  readonly path: readonly string[];
  load(): Promise<{ readonly command: Definition }>;
}

/** In the order of `grapevine --help`. */
const ENTRIES: readonly Entry[] = [
  { path: ["agent"], load: () => import("./commands/agent.ts") },
  { path: ["register"], load: () => import("./commands/register.ts") },
  { path: ["deregister"], load: () => import("./commands/deregister.ts") },
  { path: ["run"], load: () => import("./commands/run.ts") },
  { path: ["members"], load: () => import("./commands/members.ts") },
  { path: ["services"], load: () => import("./commands/services.ts") },
  { path: ["status"], load: () => import("./commands/status.ts") },
  { path: ["top"], load: () => import("./commands/top.ts") },
  { path: ["check"], load: () => import("./commands/check.ts") },
  { path: ["dashboard"], load: () => import("./commands/dashboard.ts") },
  { path: ["events"], load: () => import("./commands/events.ts") },
  { path: ["monitor"], load: () => import("./commands/monitor.ts") },
  { path: ["explain"], load: () => import("./commands/explain.ts") },
  { path: ["actors"], load: () => import("./commands/actors.ts") },
  { path: ["call"], load: () => import("./commands/call.ts") },
  { path: ["store", "init"], load: () => import("./commands/store-init.ts") },
  { path: ["store", "list"], load: () => import("./commands/store-list.ts") },
  { path: ["store", "get"], load: () => import("./commands/store-get.ts") },
  { path: ["store", "erase"], load: () => import("./commands/store-erase.ts") },
  { path: ["store", "messages"], load: () => import("./commands/store-messages.ts") },
  { path: ["store", "retry"], load: () => import("./commands/store-retry.ts") },
  { path: ["store", "backup"], load: () => import("./commands/store-backup.ts") },
  { path: ["store", "move"], load: () => import("./commands/store-move.ts") },
  { path: ["store", "unseal"], load: () => import("./commands/store-unseal.ts") },
  { path: ["forward"], load: () => import("./commands/forward.ts") },
  { path: ["dns", "setup"], load: () => import("./commands/dns-setup.ts") },
  { path: ["policy", "apply"], load: () => import("./commands/policy-apply.ts") },
  { path: ["policy", "get"], load: () => import("./commands/policy-get.ts") },
  { path: ["policy", "delete"], load: () => import("./commands/policy-delete.ts") },
  { path: ["policy", "check"], load: () => import("./commands/policy-check.ts") },
  { path: ["policy", "diff"], load: () => import("./commands/policy-diff.ts") },
  { path: ["policy", "history"], load: () => import("./commands/policy-history.ts") },
  { path: ["policy", "rollback"], load: () => import("./commands/policy-rollback.ts") },
  { path: ["access", "check"], load: () => import("./commands/access-check.ts") },
  { path: ["access", "suggest"], load: () => import("./commands/access-suggest.ts") },
  { path: ["access", "default-deny"], load: () => import("./commands/access-default-deny.ts") },
  { path: ["audit", "verify"], load: () => import("./commands/audit-verify.ts") },
  { path: ["audit", "publish"], load: () => import("./commands/audit-publish.ts") },
  { path: ["report"], load: () => import("./commands/report.ts") },
  { path: ["capture", "list"], load: () => import("./commands/capture-list.ts") },
  { path: ["capture", "clear"], load: () => import("./commands/capture-clear.ts") },
  { path: ["kubernetes", "ports"], load: () => import("./commands/kubernetes-ports.ts") },
  { path: ["kubernetes", "uninstall"], load: () => import("./commands/kubernetes-uninstall.ts") },
  { path: ["workload", "add"], load: () => import("./commands/workload-add.ts") },
  { path: ["workload", "list"], load: () => import("./commands/workload-list.ts") },
  { path: ["workload", "remove"], load: () => import("./commands/workload-remove.ts") },
  { path: ["maintenance"], load: () => import("./commands/maintenance.ts") },
  { path: ["join"], load: () => import("./commands/join.ts") },
  { path: ["leave"], load: () => import("./commands/leave.ts") },
  { path: ["forget"], load: () => import("./commands/forget.ts") },
  { path: ["revoke"], load: () => import("./commands/revoke.ts") },
  { path: ["debug", "bundle"], load: () => import("./commands/debug-bundle.ts") },
  { path: ["reload"], load: () => import("./commands/reload.ts") },
  { path: ["identity", "request"], load: () => import("./commands/identity-request.ts") },
  { path: ["identity", "install"], load: () => import("./commands/identity-install.ts") },
  { path: ["identity", "export"], load: () => import("./commands/identity-export.ts") },
  { path: ["ca", "init"], load: () => import("./commands/ca-init.ts") },
  { path: ["ca", "issue"], load: () => import("./commands/ca-issue.ts") },
  { path: ["ca", "sign"], load: () => import("./commands/ca-sign.ts") },
  { path: ["ca", "invite"], load: () => import("./commands/ca-invite.ts") },
  { path: ["ca", "renew"], load: () => import("./commands/ca-renew.ts") },
  { path: ["ca", "rotate"], load: () => import("./commands/ca-rotate.ts") },
  { path: ["ca", "list"], load: () => import("./commands/ca-list.ts") },
  { path: ["ca", "revoke"], load: () => import("./commands/ca-revoke.ts") },
  { path: ["ca", "inspect"], load: () => import("./commands/ca-inspect.ts") },
  { path: ["sim", "capture"], load: () => import("./commands/sim-capture.ts") },
  { path: ["sim", "try"], load: () => import("./commands/sim-try.ts") },
  { path: ["sim", "check"], load: () => import("./commands/sim-check.ts") },
  { path: ["sim", "sweep"], load: () => import("./commands/sim-sweep.ts") },
  { path: ["sim", "run"], load: () => import("./commands/sim-run.ts") },
  { path: ["sim", "shrink"], load: () => import("./commands/sim-shrink.ts") },
  { path: ["sim", "replay"], load: () => import("./commands/sim-replay.ts") },
  { path: ["sim", "farm"], load: () => import("./commands/sim-farm.ts") },
  { path: ["sim", "trust"], load: () => import("./commands/sim-trust.ts") },
  { path: ["completion"], load: () => import("./commands/completion.ts") },
  { path: ["version"], load: () => import("./commands/version.ts") },
];

async function commandOf({ path, load }: Entry): Promise<Command> {
  return { path, positionals: [], flags: [], ...(await load()).command };
}

export async function loadCommands(prefix: readonly string[] = []): Promise<readonly Command[]> {
  const entries = ENTRIES.filter(({ path }) => prefix.every((word, at) => path[at] === word));
  return await Promise.all(entries.map(commandOf));
}

export interface Found {
  /** Undefined if no command was given, or only a group ("ca"). */
  readonly command: Command | undefined;
  readonly group: readonly string[];
  /** The arguments without the command's words. */
  readonly rest: readonly string[];
}

/** Finds the command; common flags may precede it. Throws `usage` for an unknown one. */
export async function findCommand(args: readonly string[]): Promise<Found> {
  const words: string[] = [];
  for (let at = 0; at < args.length; at += 1) {
    const arg = args[at] as string;
    if (arg === "--") break;
    if (arg.startsWith("-")) {
      if (takesValue(arg)) at += 1;
      continue;
    }
    words.push(arg);
    const matching = ENTRIES.filter(({ path }) =>
      words.every((word, index) => path[index] === word),
    );
    if (matching.length === 0) throw unknownCommand(words);
    const entry = matching.find(({ path }) => path.length === words.length);
    if (entry === undefined) continue;
    return { command: await commandOf(entry), group: words, rest: without(args, words, at) };
  }
  return { command: undefined, group: words, rest: args };
}

function takesValue(arg: string): boolean {
  return COMMON_FLAGS.some(({ kind, name }) => kind !== "switch" && arg === `--${name}`);
}

/** `args` without the command's words, which are the bare words up to `last`. */
function without(args: readonly string[], words: readonly string[], last: number): string[] {
  const head: string[] = [];
  let left = words.length;
  for (let at = last; at >= 0; at -= 1) {
    const arg = args[at] as string;
    if (left > 0 && arg === words[left - 1] && !takesValue(args[at - 1] ?? "")) left -= 1;
    else head.unshift(arg);
  }
  return [...head, ...args.slice(last + 1)];
}

function unknownCommand(words: readonly string[]): Error {
  const typed = words.join(" ");
  const meant = closest(
    typed,
    ENTRIES.map(({ path }) => path.join(" ")),
  );
  const advice = meant === undefined ? "" : `; did you mean "grapevine ${meant}"?`;
  return usageError(
    `unknown command "${typed}"${advice}\n  \`grapevine --help\` lists all commands.`,
  );
}
