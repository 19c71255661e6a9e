/** Agents that do not know `ports` and `plaintextPorts` must refuse more than these say, and never less. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { accessPolicy } from "../policies/access/fixture.ts";
import { Fleet, get } from "../support/fleet.ts";
import { policy } from "./policies.ts";
import { meshReleasesUpTo, urlOf } from "./releases.ts";

const PATIENT = { timeout: 30_000, interval: 200 };
const UNAWARE = meshReleasesUpTo("1f3ea542");
const GUARDS = "agent/capture/guarded.ts";
const ANYONE = { from: ["*"] };

/** Each service listens on port 80. The statuses are those of this version, and of an earlier one. */
const CASES: Readonly<Record<string, { spec: object; current: number; earlier: number }>> = {
  control: { spec: { allow: [ANYONE] }, current: 200, earlier: 200 },
  allowed: { spec: { allow: [{ ...ANYONE, ports: [80] }] }, current: 200, earlier: 403 },
  unlisted: { spec: { allow: [{ ...ANYONE, ports: [81] }] }, current: 403, earlier: 403 },
  denied: { spec: { allow: [ANYONE], deny: [{ ports: [80] }] }, current: 403, earlier: 403 },
  spared: { spec: { allow: [ANYONE], deny: [{ ports: [81] }] }, current: 200, earlier: 403 },
  exempt: { spec: { allow: [ANYONE], plaintextPorts: [81] }, current: 200, earlier: 403 },
};

it.each(UNAWARE)("an agent of $name fails closed on the ports of a policy", async (release) => {
  await using fleet = new Fleet();
  await using older = new Fleet(release.command);
  const current = await fleet.agent("current");
  const earlier = await older.agent("earlier", { join: current.bind });
  const port = await fleet.server((_request, response) => response.end());
  const cases = Object.entries(CASES).flatMap(([name, { spec, ...statuses }]) => [
    { service: `${name}-current`, spec, agent: current, status: statuses.current },
    { service: `${name}-earlier`, spec, agent: earlier, status: statuses.earlier },
  ]);
  for (const { service, agent } of cases) {
    await fleet.api(agent, "PUT", `/v1/services/shop/${service}/one`, { ports: [{ port }] });
  }
  const objects = cases.map(({ service, spec }) => policy("AccessPolicy", [service], spec));
  await fleet.api(current, "PUT", "/v1/policies", { objects });

  const statuses = async () => {
    const answers = cases.map(({ service }) => get(earlier, `http://${service}.shop.mesh/`));
    return (await Promise.all(answers)).map(({ status }, at) => `${cases[at]?.service} ${status}`);
  };
  await expect
    .poll(statuses, PATIENT)
    .toEqual(cases.map(({ service, status }) => `${service} ${status}`));

  // Releases that capture calls keep the exempted port guarded.
  if (!existsSync(join(release.folder, GUARDS))) return;
  const { isGuarded } = await import(urlOf(release, GUARDS));
  expect(isGuarded([accessPolicy({ plaintextPorts: [80] })], "shop/web")).toBe(true);
});
