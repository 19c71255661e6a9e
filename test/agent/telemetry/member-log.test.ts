import { expect, it } from "vitest";
import { Log } from "../../../agent/telemetry/log.ts";
import { MemberLog } from "../../../agent/telemetry/member-log.ts";
import type { Millis, NodeId } from "../../../core/types.ts";
import { memberView, meshView } from "../views.ts";

it("names members, a newcomer as soon as its name is known", () => {
  const messages: string[] = [];
  const sink = { write: () => undefined, flush: async () => undefined };
  const log = new Log({ level: "info", sink });
  log.subscribe("info", (line) => messages.push(JSON.parse(line).msg));
  const members = new MemberLog(log);
  const id = `12D3KooW${"x".repeat(44)}` as NodeId;
  const life = { epoch: 1, incarnation: 0, at: 0 as Millis };
  const tell = (kind: "joined" | "dead") =>
    members.onEvent({ ...life, kind, peer: id, why: "why" });
  members.onView(meshView({ members: [memberView("", { id })] }));
  tell("joined");
  expect(messages).toEqual([]);
  const known = meshView({ members: [memberView("b", { id })] });
  members.onView(known);
  members.onView(known);
  tell("dead");
  expect(messages).toEqual(["member b joined: why", "member b dead: why"]);
});
