/**
 * Three hosts, and packets from one to another get lost: nobody is declared dead, and every agent names the
 * two, although no request was ever sent.
 */
import { join } from "node:path";
import { expect, it } from "vitest";
import { Lan } from "../../bench/membership/lan.ts";
import { type AgentProcess, Fleet } from "../support/fleet.ts";
import { eventually } from "../support/polling.ts";

const PASSPHRASE = { GRAPEVINE_CA_PASSPHRASE: "correct horse" };
const TOLD_WITHIN_MS = 30_000;

it.skipIf(process.getuid?.() !== 0)("is told by every agent, and ends by itself", async () => {
  await using fleet = new Fleet();
  using lan = new Lan(3);
  const ca = join(fleet.directory, "ca");
  await fleet.command(undefined, ["ca", "init", ca, "--trust-domain", "example.org"], PASSPHRASE);
  const agents: AgentProcess[] = [];
  for (const [at, name] of ["a", "b", "c"].entries()) {
    const file = join(fleet.directory, `${name}.id`);
    const issue = ["ca", "issue", "--ca", ca, "--name", name, "--any-service", "-o", file];
    await fleet.command(undefined, issue, PASSPHRASE);
    const seed = agents[0] === undefined ? {} : { join: agents[0].bind };
    const where = { host: lan.address(at), within: lan.within(at) };
    agents.push(await fleet.agent(name, { ...where, ...seed, args: ["--identity", file] }));
  }
  const statuses = () =>
    Promise.all(agents.map(async (agent) => (await fleet.command(agent, ["status"])).stdout));
  const isHealthy = (texts: readonly string[]) =>
    texts.every((text) => text.includes("The mesh is healthy") && text.includes("3 alive"));
  await eventually("all is well", TOLD_WITHIN_MS, statuses, isHealthy);
  lan.cut(0, 1);
  const { value } = await eventually("all agents name the two", TOLD_WITHIN_MS, statuses, (texts) =>
    texts.every((text) => /a cannot reach b|b cannot reach a/.test(text)),
  );
  for (const text of value) expect(text).toContain("3 alive, 0 suspect, 0 dead");
  lan.restore(0, 1);
  await eventually("all is well again", TOLD_WITHIN_MS, statuses, isHealthy);
});
