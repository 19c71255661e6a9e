import { describe, expect, it } from "vitest";
import { READ, readText, writeText } from "../../../core/bytes/arena.ts";
import { section } from "../../../core/http/field-lines.ts";
import { head } from "../../../core/http/head.ts";
import { ARRIVED_REQUEST, readArrivedRequest } from "../../../core/inbound/arrived-head.ts";

/** The fields after Host that the instance gets, or the reason for the refusal. */
function arrived(fields: readonly string[], peerAddress?: string): string[] | string {
  const end = writeText(["GET / HTTP/1.1", "Host: web", ...fields, "", ""].join("\r\n"), READ);
  const next = readArrivedRequest(0, READ, end, "", peerAddress);
  if (typeof next !== "number") return next.message;
  return readText(section.start, head.end).split("\r\n").slice(1, -1);
}

it("shows policies raw bytes of a target as the escapes that mean the same", () => {
  const end = writeText("GET /caf\xc3\xa9 HTTP/1.1\r\nHost: web\r\n\r\n", READ);
  expect(readArrivedRequest(0, READ, end, "")).toBe(end);
  expect(ARRIVED_REQUEST.path).toBe("/caf%C3%A9");
});

describe("a caller on another host", () => {
  it.each([
    ["127.0.0.1", "10.0.0.7"],
    ["127.77.0.3", "10.0.0.7"],
    ["::1", "10.0.0.7"],
    ["::ffff:127.0.0.1", "10.0.0.7"],
    ["127.0.0.1:4711,[::1]:4711", "10.0.0.7,10.0.0.7"],
    ["127.0.0.1, 192.0.2.1, 127.0.0.1", "10.0.0.7, 192.0.2.1, 10.0.0.7"],
    ["10.127.0.1, fd00::1, ::1:2", "10.127.0.1, fd00::1, ::1:2"],
  ])("appears with its host's address instead of loopback: %s", (sent, seen) => {
    const fields = (value: string) => [`X-Forwarded-For: ${value}`, "X-A: 127.0.0.1"];
    expect(arrived(fields(sent), "10.0.0.7")).toEqual(fields(seen));
    expect(arrived(fields(sent))).toEqual(fields(sent));
  });

  it("does so in all forwarding fields, and without any", () => {
    const forwarded = 'Forwarded: for=127.0.0.1;host=127.0.0.1, For="[::1]:80"';
    expect(arrived([forwarded, "X-Real-IP: 127.0.0.1"], "fd00::7")).toEqual([
      'Forwarded: for="[fd00::7]";host=127.0.0.1, For="[fd00::7]"',
      "X-Real-IP: fd00::7",
      "x-forwarded-for: fd00::7",
    ]);
  });

  it("is refused if its head would outgrow the buffers", () => {
    const field = `X-Forwarded-For: ${"::1,".repeat(10_000)}`;
    expect(arrived([field], "fd00:1111:2222:3333::7")).toContain("too long");
  });
});
