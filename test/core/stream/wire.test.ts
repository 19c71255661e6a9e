/** The examples of docs/internals/data-path.md are what agents send. */
import { readFileSync } from "node:fs";
import { expect, it } from "vitest";
import { memory, SCRATCH, words, writeText } from "../../../core/bytes/arena.ts";
import { GrapevineError } from "../../../core/errors.ts";
import { LINK_DEFAULTS } from "../../../core/link/config.ts";
import { encodeHello, FRAME } from "../../../core/link/frames.ts";
import { Outbox } from "../../../core/link/outbox.ts";
import {
  CREDIT,
  closeFrame,
  FLAG_BACK,
  FLAG_END,
  FRAME_HEADER_BYTES,
  OPEN,
  REPLY,
  RESET,
} from "../../../core/stream/frames.ts";
import { writeOpening } from "../../../core/stream/opening.ts";
import { encodeError } from "../../../core/stream/wire-error.ts";
import { MESSAGE } from "../../../transport/link/sealing.ts";

const DOCUMENT = readFileSync(
  new URL("../../../docs/internals/data-path.md", import.meta.url),
  "utf8",
);
const PAYLOAD = SCRATCH + FRAME_HEADER_BYTES;

function example(name: string): string {
  return new RegExp(`^\`\`\`${name}\n([^\`]*)`, "m").exec(DOCUMENT)?.[1]?.replace(/\s/g, "") ?? "";
}

/** A message with one frame, before it is encrypted. */
function message(type: number, body: Uint8Array): string {
  const outbox = new Outbox();
  outbox.control.push(type, 0, body);
  return `0${MESSAGE.batch}${outbox.assemble()?.toString("hex")}`;
}

/** The frame of stream 1 whose payload ends at `end`, as hexadecimal digits. */
function frame(word: number, end: number): string {
  return Buffer.from(memory.slice(SCRATCH, closeFrame(SCRATCH, 1, word, end))).toString("hex");
}

it("documents the hello, an opening, a reply, a reset and a credit", () => {
  memory.fill(0xff, SCRATCH, SCRATCH + 1_000);
  expect(message(FRAME.hello, encodeHello(LINK_DEFAULTS))).toBe(example("hello"));
  const opening = writeOpening(
    {
      extension: "",
      idHigh: 0x01234567,
      idLow: 0x89abcdef | 0,
      deadlineLeftMs: undefined,
      port: 80,
      name: "default/web/one",
    },
    PAYLOAD,
  );
  const request = writeText("GET /a HTTP/1.1\r\nHost: web.mesh\r\n\r\n", opening);
  const open = frame(OPEN | FLAG_END, request);
  expect(open).toBe(example("open"));
  expect(message(FRAME.run, Buffer.from(open, "hex"))).toBe(example("message"));
  const answer = writeText("HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok", PAYLOAD);
  expect(frame(REPLY | FLAG_BACK | FLAG_END, answer)).toBe(example("reply"));
  const error = encodeError(new GrapevineError("draining", "bye"));
  memory.fill(0xff, PAYLOAD, PAYLOAD + 100);
  memory.set(error, PAYLOAD);
  expect(frame(RESET | FLAG_BACK, PAYLOAD + error.length)).toBe(example("reset"));
  words[PAYLOAD >> 2] = 49_152;
  expect(frame(CREDIT, PAYLOAD + 4)).toBe(example("credit"));
});
