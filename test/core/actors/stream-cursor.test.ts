import { expect, it } from "vitest";
import { CallTarget } from "../../../core/actors/call.ts";
import { actorService } from "../../../core/actors/definition.ts";
import type { PromiseCall } from "../../../core/actors/promise-call.ts";
import { StreamCursor } from "../../../core/actors/stream-cursor.ts";
import { streamGone } from "../../../core/actors/streams.ts";

it("looks for a stream on the latest host once, and stays where it has found it", () => {
  const asked: string[] = [];
  let home = "latest";
  const start = (call: PromiseCall) => {
    asked.push(call.isForLatest ? "latest" : "owner");
    if (asked.at(-1) === home) call.succeed([]);
    else call.fail(streamGone("room/a"));
  };
  const caller = { now: () => 0, start, after: () => undefined, report: () => undefined };
  const cursor = new StreamCursor(caller, new CallTarget(actorService("room"), "a"), "watch", 1);
  const results: unknown[] = [];
  for (home of ["latest", "latest", "nowhere"]) cursor.pull((result) => results.push(result));
  expect(asked).toEqual(["owner", "latest", "latest", "latest"]);
  expect(results).toMatchObject([[], [], { short: "actor_moved" }]);
});
