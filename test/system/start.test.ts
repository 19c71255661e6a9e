/** Types the commands of docs/start.md into one shell, and compares what they print. */
import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { expect, it } from "vitest";
import { Fleet } from "../support/fleet.ts";
import { until } from "../support/polling.ts";
import { freePort } from "../support/ports.ts";
import { Shell, stepsOf } from "./shell.ts";

const ROOT = fileURLToPath(new URL("../..", import.meta.url));
const NAMED_PORTS = ["7946", "15001", "8081", "8082"];
/** A reader takes seconds between two commands, so these may be repeated until the news has spread. */
const ASKS = /^(?:curl|grapevine (?:members|services|status))\b/;
/** What differs from run to run. */
const VARYING: readonly (readonly [RegExp, string])[] = [
  [/pid=\d+/g, "pid=PID"],
  [/\b[0-9a-f]{16}\b/g, "REQUEST"],
  [/(?:\d{4}-\d\d-\d\dT)?\d\d:\d\d:\d\d(?:\.\d+Z)?/g, "TIME"],
  [/alive +\w+ +127\.0\.0\.1:\d+ +\w{8} +[\d.]+/g, "alive AGE ADDRESS ID VERSION"],
  [/[\d.]+( ms|%|\/s)/g, "N$1"],
];

/** Terminals of other widths break lines elsewhere. */
function normalized(text: string): string {
  const general = VARYING.reduce((rest, [varying, name]) => rest.replace(varying, name), text);
  return general.replace(/\s+/g, " ").trim();
}

function patternOf(shown: string): RegExp {
  const pieces = normalized(shown).split("…");
  const literals = pieces.map((piece) => piece.trim().replace(/[^\w ]/g, "\\$&"));
  return new RegExp(`^${literals.join(".*")}$`);
}

it("works as written, and prints what it shows", { timeout: 300_000 }, async () => {
  let page = readFileSync(`${ROOT}/docs/start.md`, "utf8");
  for (const port of NAMED_PORTS) {
    page = page.replace(new RegExp(`\\b${port}\\b`, "g"), `${await freePort()}`);
  }
  await using fleet = new Fleet();
  await using shell = new Shell(ROOT, {
    PATH: "/usr/bin:/bin",
    HOME: fleet.directory,
    TMPDIR: fleet.directory,
    // Listeners that the page does not name keep off the default ports, which other tests may use.
    GRAPEVINE_BIND: "127.0.0.1:0",
    GRAPEVINE_LINK_BIND: "127.0.0.1:0",
    GRAPEVINE_HTTP_PROXY: "127.0.0.1:0",
    GRAPEVINE_ADMIN: "127.0.0.1:0",
    GRAPEVINE_DNS: "off",
    GRAPEVINE_EGRESS: "deny",
  });
  const steps = stepsOf(page);
  expect(steps.length).toBeGreaterThan(20);
  for (const { command, output } of steps) {
    const type = async () => expect(await shell.type(command), shell.output).toBe(0);
    const compare = () => expect(normalized(shell.output), command).toMatch(patternOf(output));
    if (ASKS.test(command)) await until(() => type().then(compare), 30_000, 200);
    else await type().then(() => until(compare, 60_000));
  }
});
