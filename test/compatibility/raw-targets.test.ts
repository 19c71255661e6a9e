import { expect, it } from "vitest";
import { get } from "../support/fleet.ts";
import { CURRENT, MESH_RELEASES, type Release } from "./releases.ts";
import { answers, User } from "./user.ts";

it("an agent that refuses raw bytes in a target gets their escapes", async () => {
  await using user = new User();
  const [older, port] = await Promise.all([
    user.start(MESH_RELEASES[0] as Release, "older"),
    user.fleet.server((request, response) => response.end(request.url)),
  ]);
  const newer = await user.start(CURRENT, "newer", "--join", older.bind);
  await user.fleet.api(older, "PUT", "/v1/services/default/web/one", { ports: [{ port }] });
  await answers(newer, "http://web.mesh/");
  const answer = await get(newer, "http://web.mesh/?q=\xc3\xa9#top");
  expect(answer).toMatchObject({ status: 200, text: "/?q=%C3%A9" });
});
