/** Earlier releases store a DataPolicy and pass it on, but cannot enforce it. */
import { expect, it } from "vitest";
import { Fleet, get } from "../support/fleet.ts";
import { policy } from "./policies.ts";
import { meshReleasesUpTo } from "./releases.ts";

const PATIENT = { timeout: 30_000, interval: 200 };

it.each(meshReleasesUpTo("bb759c6a"))(
  "an agent of $name is named, is refused outside the regions, and cannot take over the directory",
  async ({ command }) => {
    await using fleet = new Fleet();
    await using earlier = new Fleet(command);
    const current = await fleet.agent("current", { args: ["--region", "eu-west-1"] });
    const old = await earlier.agent("old", { join: current.bind });
    const ports = [{ port: await fleet.server((_request, response) => response.end()) }];
    await fleet.api(current, "PUT", "/v1/services/shop/web/one", { ports });
    const status = async () => (await get(old, "http://web.shop.mesh/")).status;
    await expect.poll(status, PATIENT).toBe(200);

    const objects = [policy("DataPolicy", ["web"], { regions: ["eu-*"] })];
    await fleet.api(current, "PUT", "/v1/policies", { objects });
    await expect.poll(status, PATIENT).toBe(403);
    const { stdout } = await fleet.command(current, ["policy", "get"]);
    expect(stdout).toMatch(/UnknownToAgents .*\n\nDataPolicy shop\/web: .*upgrade them: old\n$/);

    current.child.kill("SIGTERM");
    await current.exited;
    await expect(earlier.agent("current", { dataDir: current.dataDir })).rejects.toThrow(
      /format 3/,
    );
  },
  120_000,
);
