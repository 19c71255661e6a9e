/** `grapevine audit verify`: checks an audit log against the heads that other agents keep. */
import { resolve } from "node:path";
import type { Verification } from "../../agent/audit/verify.ts";
import { GrapevineError } from "../../core/errors.ts";
import { formatUtc } from "../../core/trust/utc.ts";
import { listNames } from "../../observe/format.ts";
import { type Call, type Definition, usageError, valueFlag } from "../command.ts";
import { print, warnOfUnheard } from "../output.ts";
import { printable } from "../text-table.ts";

/** A full log on a slow disk. */
const TIMEOUT_MS = 300_000;

export const command: Definition = {
  summary: "find changed, removed or reordered entries in an audit log",
  details:
    "Without DIR, the agent checks its own log. If you doubt that host, copy its audit directory " +
    "to another and check it there. Exits with 1 unless the log is intact and another agent " +
    "holds a head of it.",
  positionals: [{ name: "DIR", required: false, complete: "file" }],
  flags: [
    valueFlag("member", "NAME|ID", "agent that wrote the log in DIR", { complete: "members" }),
  ],
  examples: ["grapevine audit verify", "grapevine audit verify ./audit --member web-17"],
  async run(call) {
    const [folder] = call.positionals;
    const member = call.values.one("member");
    if ((folder === undefined) !== (member === undefined)) {
      throw usageError("give both DIR and --member, or neither for the log of this agent");
    }
    const found =
      folder === undefined || member === undefined
        ? await call.agent().get("/v1/audit/verification", { timeoutMs: TIMEOUT_MS })
        : await verifyCopy(call, folder, member);
    warnOfUnheard(call, found, "heads may be missing");
    print(call, found, () =>
      linesOf(found)
        .map((line) => `${printable(line)}\n`)
        .join(""),
    );
    return found.result === "intact" ? 0 : 1;
  },
};

async function verifyCopy(call: Call, folder: string, member: string): Promise<Verification> {
  const { verifyLog } = await import("../../agent/audit/verify.ts");
  const testimony = await call
    .agent()
    .get(`/v1/audit/heads/${encodeURIComponent(member)}`, { timeoutMs: TIMEOUT_MS });
  const found = await verifyLog(resolve(call.terminal.folder, folder), testimony, Date.now()).catch(
    (cause: Error) => {
      throw new GrapevineError("not_found", `${folder} cannot be read: ${cause.message}`, {
        cause,
      });
    },
  );
  if (found.entries > 0) return found;
  const remedy = "name a copy of audit/ in the agent's data directory";
  throw new GrapevineError("not_found", `${folder} holds no audit log; ${remedy}`);
}

function linesOf({ result, first, last, confirmed, problems, gaps }: Verification): string[] {
  if (result === "broken") {
    return ["The audit log was altered or damaged:", ...problems.map((each) => `  ${each}`)];
  }
  const noted =
    gaps.length === 0 ? [] : [`The agent has recorded gaps: see entry ${gaps.join(", ")}.`];
  if (confirmed === null) {
    return [
      `Entries ${first} to ${last} form a chain, but no other agent holds a head of it.`,
      "Whoever can write the files could have rewritten all of them; run: grapevine audit publish",
      ...noted,
    ];
  }
  const { seq, at, witnesses } = confirmed;
  return [
    `Entries ${first} to ${seq} are intact: ${listNames(witnesses)} kept their head of ${formatUtc(at)}.`,
    ...(last > seq
      ? [`Entries ${seq + 1} to ${last} continue the chain; no head covers them yet.`]
      : []),
    ...noted,
  ];
}
