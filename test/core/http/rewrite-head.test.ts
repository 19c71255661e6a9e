import fc from "fast-check";
import { describe, expect, it } from "vitest";
import { READ, readText, SCRATCH, writeText } from "../../../core/bytes/arena.ts";
import { head, REFUSED } from "../../../core/http/head.ts";
import { editFields, type HeaderEdit } from "../../../core/http/header-edits.ts";
import { parseRequest, parseResponse } from "../../../core/http/parse.ts";
import { headField, rewriteRequest, rewriteResponse } from "../../../core/http/rewrite-head.ts";
import { HEAD_BYTES_MAX, HEADER_FIELDS_MAX } from "../../../core/limits.ts";

const neutral = () => readText(SCRATCH, head.end).split("\r\n").slice(0, -1);

describe("the neutral head", () => {
  it("of a request gets the target, the host and the fields that a route wants", () => {
    const text = "GET /a?b HTTP/1.1\r\nHost: web.mesh\r\nX-A: 1\r\n\r\n";
    parseRequest(READ, writeText(text, READ), SCRATCH);
    rewriteRequest(undefined, undefined, []);
    expect(neutral()).toEqual(["GET /a?b HTTP/1.1", "Host: web.mesh", "X-A: 1"]);
    rewriteRequest("/longer/path?b", "example.org", [{ kind: "add", name: "x-a", value: "2" }]);
    expect(neutral()).toEqual(["GET /longer/path?b HTTP/1.1", "Host: example.org", "X-A: 1,2"]);
    rewriteRequest("/", undefined, [{ kind: "remove", name: "x-a", value: "" }]);
    expect(neutral()).toEqual(["GET / HTTP/1.1", "Host: example.org"]);
  });

  it("keeps the last byte of every letter", () => {
    const value = Buffer.from("voilà").toString("latin1");
    const text = `GET / HTTP/1.1\r\nHost: a\r\nX: \t${value} \r\n\r\n`;
    parseRequest(READ, writeText(text, READ), SCRATCH);
    rewriteRequest("/b", undefined, []);
    expect(neutral()[2]).toBe(`X: ${value}`);
  });

  it("of another agent may be longer than that of a client", () => {
    const line = `X: ${"a".repeat(HEAD_BYTES_MAX / HEADER_FIELDS_MAX)}\r\n`;
    const text = `GET / HTTP/1.1\r\nHost: a\r\n${line.repeat(HEADER_FIELDS_MAX + 8)}\r\n`;
    const end = writeText(text, READ);
    expect([parseRequest(READ, end, SCRATCH), head.code]).toEqual([REFUSED, "header_too_large"]);
    expect(parseRequest(READ, end, SCRATCH, true)).toBe(end);
  });

  it("is read and edited like its fields one by one", () => {
    const name = fc.constantFrom("x-a", "X-A", "x_a", "x-ab", "x-b");
    const value = fc.constantFrom("1", "a b", "x-a: 1", "");
    const kind = fc.constantFrom("set", "add", "append", "remove");
    const edit = fc.record({ kind, name, value }) as fc.Arbitrary<HeaderEdit>;
    fc.assert(
      fc.property(fc.array(fc.tuple(name, value)), fc.array(edit), (given, edits) => {
        const fields = ["Host", "web.mesh", ...given.flat()];
        const lines = (all: readonly string[]) =>
          all.flatMap((field, at) => (at % 2 === 0 ? `${field}: ${all[at + 1]}` : []));
        const text = `GET / HTTP/1.1\r\n${lines(fields).join("\r\n")}\r\n\r\n`;
        parseRequest(READ, writeText(text, READ), SCRATCH);
        for (const wanted of ["x-a", "x_a", "x-b", "none"]) {
          const found = given.filter(([each]) => each.toLowerCase() === wanted);
          const expected = found.length === 0 ? undefined : found.map(([, each]) => each).join();
          expect(headField(wanted)).toBe(expected);
        }
        rewriteRequest(undefined, undefined, edits);
        const edited = ["GET / HTTP/1.1", ...lines(editFields(fields, edits))];
        expect(neutral().map((line) => line.trimEnd())).toEqual(
          edited.map((line) => line.trimEnd()),
        );
      }),
    );
  });

  it("of an answer keeps its status line", () => {
    const text = "HTTP/1.1 200 OK\r\nServer: x\r\n\r\n";
    parseResponse(READ, writeText(text, READ), SCRATCH);
    rewriteResponse([{ kind: "set", name: "server", value: "y" }]);
    expect(neutral()).toEqual(["HTTP/1.1 200 OK", "Server: y"]);
  });
});
