import { describe, expect, it } from "vitest";
import { READ, SCRATCH, writeText } from "../../../core/bytes/arena.ts";
import { parseRequest } from "../../../core/http/parse.ts";
import { readParsedRequest } from "../../../core/http/parsed-request.ts";
import { destinationOf } from "../../../core/outbound/destination.ts";
import { draftRecord } from "../../../core/router/draft-record.ts";
import type { WallMillis } from "../../../core/types.ts";
import { heapUsed } from "../../support/heap-used.ts";

const HEAD_BYTES = 60_000;
const REQUESTS = 400;

function record(request: number, rest: string) {
  const line = `GET /path-number-${request}-long-enough-to-be-a-slice HTTP/1.1\r\n`;
  const fields = `Host: instance-with-a-name.web.default.mesh\r\ngrapevine-key: user-with-a-key-${request}\r\n`;
  const end = writeText(`${line}${fields}${rest}\r\n`, READ);
  parseRequest(READ, end, SCRATCH);
  const judged = readParsedRequest(SCRATCH);
  if ("code" in judged) throw new Error(judged.message);
  const { place, request: head, key } = judged;
  const destination = destinationOf({ place, fields: [] }, { kind: "proxy" });
  if ("code" in destination) throw new Error(destination.message);
  const asked = { head, destination, key, listener: "proxy", remote: "" };
  return draftRecord(`r${request}`, asked, 0 as WallMillis);
}

describe("a decision record", () => {
  it("holds only its own text, not the whole head that the text was cut from", () => {
    const rest = `Cookie: ${"x".repeat(HEAD_BYTES)}\r\n`;
    const before = heapUsed();
    const records = Array.from({ length: REQUESTS }, (_, request) => record(request, rest));
    expect(heapUsed() - before).toBeLessThan((REQUESTS * HEAD_BYTES) / 5);
    expect(records[1]).toMatchObject({
      path: "/path-number-1-long-enough-to-be-a-slice",
      named: "instance-with-a-name",
      service: "default/web",
      key: "user-with-a-key-1",
    });
  });
});
