/** Types the sessions of the tutorial and of the guides into a shell, and compares what they print. */
import { globSync, readFileSync } from "node:fs";
import { expect, it } from "vitest";
import { CLI, Fleet } from "../../support/fleet.ts";
import { until } from "../../support/polling.ts";
import { freePort } from "../../support/ports.ts";
import { Shell } from "../shell.ts";
import { filesOf, normalized, patternOf, type Step, stepsOf } from "../transcript.ts";

const read = (path: string) => readFileSync(path, "utf8");
const GUIDES = globSync("docs/guides/*.md").filter((path) => read(path).includes("#a-practice"));
const NAMED_PORTS = ["7946", "15000", "15001", "8081", "8082", "8083", "8084"];
/** A reader takes seconds between two commands, so these may be repeated until the news has spread. */
const ASKS = /^(?:curl|grapevine (?:members|services|status|explain|actors))\b/;
const WITHIN_MS = 30_000;

/** Puts free ports and the packaged command in place of those that pages name. */
async function localizer(): Promise<(text: string) => string> {
  const ports = new Map<string, number>();
  for (const port of NAMED_PORTS) ports.set(port, await freePort());
  return (text) =>
    text
      .replace(/\b\d{4,5}\b/g, (number) => `${ports.get(number) ?? number}`)
      .replace("$PWD/cli/grapevine.js", CLI);
}

function openShell({ directory }: Fleet, admin: string): Shell {
  return new Shell(process.cwd(), {
    PATH: "/usr/bin:/bin",
    HOME: directory,
    TMPDIR: directory,
    // Listeners that a page does not name keep off the default ports, which other tests may use.
    GRAPEVINE_BIND: "127.0.0.1:0",
    GRAPEVINE_LINK_BIND: "127.0.0.1:0",
    GRAPEVINE_HTTP_PROXY: "127.0.0.1:0",
    GRAPEVINE_ADMIN: admin,
    GRAPEVINE_DNS: "off",
  });
}

async function follow(shell: Shell, { command, output }: Step, mayRepeat: boolean): Promise<void> {
  const type = async () => expect(await shell.type(command), shell.output).toBe(0);
  const compare = () =>
    expect(normalized(shell.output), `$ ${command}\n${shell.output}\n`).toMatch(patternOf(output));
  if (mayRepeat) {
    await until(() => type().then(compare), WITHIN_MS, 200);
  } else {
    await type();
    await until(compare, command.endsWith("&") ? WITHIN_MS : 0);
  }
}

it.concurrent("docs/start.md prints what it shows", { timeout: 300_000 }, async () => {
  const localize = await localizer();
  await using fleet = new Fleet();
  await using shell = openShell(fleet, "127.0.0.1:0");
  const steps = stepsOf(localize(read("docs/start.md")));
  expect(steps.length).toBeGreaterThan(20);
  for (const step of steps) await follow(shell, step, ASKS.test(step.command));
});

it("finds the guides that use the practice mesh", () => {
  expect(GUIDES.length).toBeGreaterThanOrEqual(10);
});

it.concurrent.each(GUIDES)("%s prints what it shows", { timeout: 300_000 }, async (path) => {
  const localize = await localizer();
  await using fleet = new Fleet();
  await using shell = openShell(fleet, localize("127.0.0.1:15000"));
  for (const step of stepsOf(localize(read("docs/README.md")))) {
    await follow(shell, step, ASKS.test(step.command));
  }
  const page = localize(read(path));
  for (const [name, content] of filesOf(page)) {
    await shell.type(`cat >${name} <<'END'\n${content}END`);
  }
  const steps = stepsOf(page);
  expect(steps).not.toEqual([]);
  for (const [at, step] of steps.entries()) {
    // With one agent, a request must work at once, unless its server is still starting.
    const mayWait = !step.command.startsWith("curl") || steps[at - 1]?.command.endsWith("&");
    await follow(shell, step, ASKS.test(step.command) && mayWait === true);
  }
});
