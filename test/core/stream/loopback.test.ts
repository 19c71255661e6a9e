import { expect, it } from "vitest";
import { FLAG_END, OPEN, REPLY } from "../../../core/stream/frames.ts";
import { Loopback } from "../../../core/stream/loopback.ts";
import type { NodeId } from "../../../core/types.ts";

it("carries more streams than frames have ids", () => {
  const turns: (() => void)[] = [];
  const loopback = new Loopback(
    "self" as NodeId,
    (turn) => turns.push(turn),
    (stream) => stream.send(REPLY | FLAG_END, stream.frame(), 0),
    2 ** 31 - 4,
  );
  let replies = 0;
  const onFrame = () => {
    replies += 1;
  };
  for (let at = 0; at < 10; at += 1) {
    const stream = loopback.open({ onFrame, onRoom() {}, onLost() {} });
    stream.send(OPEN | FLAG_END, stream.frame(), 0);
  }
  for (const turn of turns) turn();
  expect(replies).toBe(10);
});
