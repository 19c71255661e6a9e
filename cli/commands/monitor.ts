/** `grapevine monitor`: follows the agent's log at any level. */
import { SETTINGS } from "../../agent/config/settings.ts";
import { readableLine } from "../../agent/telemetry/log-line.ts";
import { type Definition, valueFlag } from "../command.ts";
import { reading } from "../registration-flags.ts";

export const command: Definition = {
  summary: "follow the agent's log",
  details:
    "Shows new log entries, even at levels below the agent's --log-level. With --json, each " +
    "line is one entry. Ends on Ctrl-C or when the agent stops.",
  flags: [
    valueFlag("level", "LEVEL", SETTINGS.logLevel.summary, {
      fallback: "info",
      complete: SETTINGS.logLevel.format.words,
    }),
  ],
  examples: ["grapevine monitor --level debug"],
  async run({ terminal, json, values, agent }) {
    const level = reading("level", () =>
      SETTINGS.logLevel.format.read(values.one("level") ?? "info"),
    );
    const lines = agent().subscribe(`/v1/logs?level=${level}`, { signal: terminal.signal });
    for await (const line of lines) {
      terminal.out(json ? `${line.trimEnd()}\n` : readableLine(line.trimEnd()));
    }
    return 0;
  },
};
