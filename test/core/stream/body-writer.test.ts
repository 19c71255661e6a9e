import { expect, it } from "vitest";
import { readText, SCRATCH, writeText } from "../../../core/bytes/arena.ts";
import { BODY_CHUNKED, BODY_SIZED } from "../../../core/http/body.ts";
import { REFUSED } from "../../../core/http/head.ts";
import { BodyWriter } from "../../../core/stream/body-writer.ts";
import { DATA, FLAG_END } from "../../../core/stream/frames.ts";

function written(kind: number, length: number, body: string) {
  const writer = new BodyWriter();
  writer.begin(kind, length);
  const to = SCRATCH + 1_024;
  const end = writer.append(DATA | FLAG_END, SCRATCH, writeText(body, SCRATCH), to);
  return end === REFUSED ? "refused" : readText(to, end);
}

it("frames a body as its head has announced", () => {
  expect(written(BODY_CHUNKED, 0, "hello")).toBe("5\r\nhello\r\n0\r\n\r\n");
  expect(written(BODY_SIZED, 5, "hello")).toBe("hello");
});

it.each([4, 6])("refuses five bytes where %i were announced", (length) => {
  expect(written(BODY_SIZED, length, "hello")).toBe("refused");
});
