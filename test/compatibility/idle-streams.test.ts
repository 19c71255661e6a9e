import { expect, it } from "vitest";
import { Workplace } from "../../bench/harness/processes.ts";
import { Crowd } from "../../bench/idle/crowd.ts";
import { type AgentProcess, get } from "../support/fleet.ts";
import { CURRENT, MESH_RELEASES, type Release } from "./releases.ts";
import { answers, User } from "./user.ts";

it("WebSockets stay open to and from an agent that knows no idle streams", async () => {
  await using user = new User();
  await using place = new Workplace();
  const crowd = await Crowd.start(place);
  const older = await user.start(MESH_RELEASES[0] as Release, "older");
  const newer = await user.start(CURRENT, "newer", "--join", older.bind);
  const cross = async (near: AgentProcess, far: AgentProcess) => {
    const service = `at-${far.name}`;
    const ports = [{ port: crowd.ports.http }];
    await user.fleet.api(far, "PUT", `/v1/services/default/${service}/one`, { ports });
    await answers(near, `http://${service}.mesh/`);
    const forward = await user.fleet.api(near, "PUT", "/v1/forwards", {
      service,
      listen: "127.0.0.1:0",
    });
    const port = Number((forward as { listen: string }).listen.split(":").at(-1));
    expect(await crowd.open("websocket", port, 1_000)).toBe(1_000);
    expect((await get(near, `http://${service}.mesh/`)).status).toBe(200);
  };
  await cross(newer, older);
  await cross(older, newer);
  expect(await crowd.echo()).toBe(2_000);
});
