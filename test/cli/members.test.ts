import { describe, expect, it } from "vitest";
import { MEMBER } from "./rows.ts";
import { FakeAgent } from "./terminal.ts";

describe("the list of members", () => {
  it("fits 80 columns and shows the distinctive end of each id", async () => {
    const id = (end: string) => `12D3KooW${"x".repeat(36)}${end}`;
    const long = { ...MEMBER, id: id("AAAAAAAA"), self: false, name: "x".repeat(63) };
    const body = [{ ...MEMBER, id: id("BBBBBBBB"), bind: "192.168.100.100:17946" }, long];
    await using agent = await FakeAgent.start({ "GET /v1/members": { body } });
    const { out } = await agent.run(["members"]);
    for (const line of out.split("\n")) expect(line.length).toBeLessThanOrEqual(80);
    expect(out).toMatch(/ BBBBBBBB\b.*\n.* AAAAAAAA\b/);
    expect(JSON.parse((await agent.run(["members", "--json"])).out)).toEqual(body);
  });

  it("omits members that left more than ten minutes ago from the table, unless --all is given", async () => {
    const left = (name: string, minutes: number) => {
      return { ...MEMBER, name, self: false, status: "left", sinceMs: minutes * 60_000 };
    };
    const dead = { ...left("dead", 60), status: "dead" };
    const body = [MEMBER, left("lately", 9), left("long-ago", 10), dead];
    await using agent = await FakeAgent.start({ "GET /v1/members": { body } });
    const names = async (...flags: string[]) => {
      const { out } = await agent.run(["members", "--json", ...flags]);
      return (JSON.parse(out) as { name: string }[]).map(({ name }) => name);
    };
    expect(await names()).toEqual(["a", "lately", "long-ago", "dead"]);
    expect((await agent.run(["members", "--all"])).out).toContain("long-ago");
    expect((await agent.run(["members"])).out).not.toContain("long-ago");
  });
});
