import fc from "fast-check";
import { describe, expect, it } from "vitest";
import { HEAD_BYTES_MAX } from "../../../core/limits.ts";
import { answerByParser, readByParser } from "./parsed.ts";

const bytes = (text: string) => Uint8Array.from(text, (character) => character.charCodeAt(0));

describe("the response parser", () => {
  const read = answerByParser;
  const one = (text: string, method?: string, mayUpgrade?: boolean) =>
    read([bytes(text)], method, mayUpgrade);

  describe("a response", () => {
    it.each([
      ["HEAD", "HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\n"],
      ["HEAD", "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n"],
      ["GET", "HTTP/1.1 204 No Content\r\nContent-Length: 9\r\n\r\n"],
      ["GET", "HTTP/1.1 304 Not Modified\r\nContent-Length: 9\r\n\r\n"],
    ])("to %s without a body ends with its head: %j", (method, text) => {
      const answer = one(`${text}next`, method);
      expect(answer).toMatchObject({ body: "", trailers: [], excess: "next", keepAlive: true });
      expect(answer.heads[0]?.body).toBe(0);
    });

    it("forwards its fields unchanged, except hop-by-hop and grapevine-* ones", () => {
      const text =
        "HTTP/1.1 200 Fine and dandy\r\nsERVER: x\r\nKeep-Alive: timeout=7, max=3\r\nConnection: X-A\r\n" +
        "X-A: 1\r\ngrapevine-error: spoof\r\nContent-Length: 0\r\n\r\n";
      const answer = one(text);
      expect(answer.heads[0]).toEqual({
        status: 200,
        reason: "Fine and dandy",
        headers: ["sERVER", "x", "Content-Length", "0"],
        body: 0,
      });
      expect(answer).toMatchObject({ keepAliveMs: 7_000, keepAlive: true });
    });

    it("without a length lasts until the connection ends", () => {
      const answer = one("HTTP/1.1 200\r\n\r\nabc");
      expect(answer).toMatchObject({ body: "abc", finished: true, trailers: [], keepAlive: false });
    });

    it("is unfinished if the connection ends within it", () => {
      expect(one("HTTP/1.1 200 OK\r\nContent-Length: 4\r\n\r\nabc").finished).toBe(false);
      expect(
        one("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n3\r\nabc\r\n").finished,
      ).toBe(false);
      expect(one("HTTP/1.1 200 OK\r\n").finished).toBe(false);
    });

    it("101 starts a tunnel if it was requested, and is an error otherwise", () => {
      const text = "HTTP/1.1 101 Go\r\nConnection: upgrade\r\nUpgrade: websocket\r\n\r\nraw";
      const answer = one(text, "GET", true);
      expect(answer).toMatchObject({ isTunnel: true, excess: "raw" });
      expect(answer.heads[0]?.headers).toEqual(["Upgrade", "websocket"]);
      expect(one(text).fault).toContain("101");
    });

    it("keeps its own Host field, whatever request was read before", () => {
      readByParser([bytes("GET /secret HTTP/1.1\r\nHost: other.mesh\r\n\r\n")]);
      const answer = one("HTTP/1.1 200 OK\r\nHost: b\r\nContent-Length: 0\r\n\r\n");
      expect(answer.heads[0]?.headers).toEqual(["Host", "b", "Content-Length", "0"]);
    });

    it("whose head is too long is refused for that, however the bytes are split", () => {
      const text = `HTTP/1.1 200 ${"a".repeat(HEAD_BYTES_MAX)}\r\nno colon\r\n\r\n`;
      const fault = `the header section is longer than ${HEAD_BYTES_MAX} bytes`;
      expect(one(text).fault).toBe(fault);
      expect(read([bytes(text.slice(0, -13)), bytes(text.slice(-13))]).fault).toBe(fault);
    });

    it("is parsed equally, however the bytes are split", () => {
      const texts = [
        "HTTP/1.1 103 E\r\nLink: x\r\n\r\nHTTP/1.1 200 OK\r\nContent-Length: 3\r\n\r\nabc",
        "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n3\r\nabc\r\n0\r\nX: y\r\n\r\nexcess",
        "HTTP/1.0 200 OK\r\n\r\nuntil the end",
        "HTTP/1.1 200 OK\r\nX\n: y\r\n\r\n",
      ];
      fc.assert(
        fc.property(
          fc.constantFrom(...texts),
          fc.array(fc.nat(), { maxLength: 9 }),
          (text, cuts) => {
            const whole = bytes(text);
            const places = [...new Set(cuts.map((cut) => cut % whole.length))].sort(
              (a, b) => a - b,
            );
            const pieces = [0, ...places].map((from, at) => whole.subarray(from, places[at]));
            expect(read(pieces)).toEqual(read([whole]));
          },
        ),
      );
    });

    const OK = "HTTP/1.1 200 OK\r\n";
    const SIZED = "Content-Length: 2\r\n\r\nok";
    const CHUNKED = "Transfer-Encoding: chunked\r\n";
    const CHUNKS = "\r\n2\r\nok\r\n0\r\n\r\n";
    const LENGTH = ["Content-Length", "2"];
    it.each([
      ["bare line feeds", "HTTP/1.1 200\nX: a\nContent-Length: 2\n\nok", ["X", "a", ...LENGTH], []],
      ["one bare line feed", `${OK}Content-Length: 2\r\n\nok`, LENGTH, []],
      ["a folded line", `${OK}X: a\r\n\t b\r\n${SIZED}`, ["X", "a b", ...LENGTH], []],
      ["a space before a colon", `${OK}X : a\r\n${SIZED}`, ["X", "a", ...LENGTH], []],
      ["an invalid name", `${OK}X (y): a\r\n: b\r\n${SIZED}`, LENGTH, []],
      ["a control character", `${OK}X: a\x01b\r\n${SIZED}`, ["X", "a b", ...LENGTH], []],
      ["a list of equal lengths", `${OK}Content-Length: 2, 2\r\n\r\nok`, LENGTH, []],
      ["the coding identity", `${OK}Transfer-Encoding: identity\r\n${SIZED}`, LENGTH, []],
      ["chunked in two fields", `${OK}${CHUNKED}${CHUNKED}${CHUNKS}`, [], []],
      ["chunked twice in a field", `${OK}Transfer-Encoding: chunked, Chunked\r\n${CHUNKS}`, [], []],
      ["bare line feeds in chunks", `${OK}${CHUNKED}\r\n1\no\n1\nk\n0\n\n`, [], []],
      ["bare line feeds in trailers", `${OK}${CHUNKED}\r\n2\r\nok\r\n0\nX: a\n\n`, [], ["X", "a"]],
      [
        "padded chunk sizes",
        `${OK}${CHUNKED}\r\n${"2".padStart(16, "0")}  \r\nok\r\n0 \r\n\r\n`,
        [],
        [],
      ],
    ])(
      "is repaired if it has %s, however the bytes are split",
      (_what, text, headers, trailers) => {
        const whole = bytes(`${text}next`);
        for (let cut = 0; cut < whole.length; cut += 1) {
          const answer = read([whole.subarray(0, cut), whole.subarray(cut)]);
          expect(answer).toMatchObject({ fault: undefined, body: "ok", trailers, excess: "next" });
          expect(answer.heads[0]?.headers).toEqual(headers);
        }
      },
    );

    it.each([
      [
        "both lengths",
        "HTTP/1.1 200 OK\r\nContent-Length: 3\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n",
      ],
      ["two lengths", "HTTP/1.1 200 OK\r\nContent-Length: 1\r\nContent-Length: 2\r\n\r\nab"],
      [
        "a coding that is not chunked",
        "HTTP/1.1 200 OK\r\nTransfer-Encoding: gzip, chunked\r\n\r\n",
      ],
      ["an obfuscated coding", "HTTP/1.1 200 OK\r\nTransfer-Encoding:\x0bchunked\r\n\r\n0\r\n\r\n"],
      ["a space before a colon", "HTTP/1.1 200 OK\r\nContent-Length : 2\r\n\r\nok"],
      ["a split head", "HTTP/1.1 200 OK\r\nLocation: /\rSet-Cookie: x\r\n\r\n"],
      [
        "bare line feeds and two lengths",
        "HTTP/1.1 200 OK\nContent-Length: 2\nContent-Length: 3\n\n",
      ],
      ["a list of different lengths", "HTTP/1.1 200 OK\r\nContent-Length: 2, 3\r\n\r\nok"],
      ["a folded length", "HTTP/1.1 200 OK\r\nContent-Length:\r\n 2\r\n\r\nok"],
      ["a length in a folded line", "HTTP/1.1 200 OK\r\nX: a\r\n Content-Length: 2\r\n\r\nok"],
      ["a length with a damaged name", "HTTP/1.1 200 OK\r\nContent-Length\v: 2\r\n\r\nok"],
      ["a CR in a name", "HTTP/1.1 200 OK\r\nX\rContent-Length: 2\r\n\r\nok"],
      ["a CR before trailers", `${OK}${CHUNKED}\r\n2\r\nok\r\n0\r\n\rX: a\r\nY: b\r\n\r\n`],
      ["a null byte", "HTTP/1.1 200 OK\r\nX: \0\r\n\r\n"],
      ["HTTP/0.9", "ok"],
      ["HTTP/2", "HTTP/2 200\r\ncontent-length: 2\r\n\r\nok"],
      [
        "a chunk extension with a line feed",
        "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n2;\nxx\r\nok\r\n0\r\n\r\n",
      ],
      [
        "a trailer that frames",
        "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n0\r\nContent-Length: 5\r\n\r\n",
      ],
    ])("is refused with %s, and its connection is not reused", (_what, text) => {
      const answer = one(text.padEnd(70_000, "z"));
      expect(answer.fault).toBeDefined();
      expect(answer.trailers).toBeUndefined();
    });

    it.each([
      ["HEAD", "HTTP/1.1 200 OK\r\nContent-Length: 4\r\n\r\n"],
      ["GET", "HTTP/1.1 304 Not Modified\r\nContent-Length: 4\r\n\r\n"],
      ["GET", "HTTP/1.1 304 Not Modified\r\nTransfer-Encoding: chunked\r\n\r\n"],
      ["GET", "HTTP/1.1 204 No Content\r\n\r\n"],
    ])(
      "to %s of %j with a forbidden body leaves that body unread, so that no caller gets it",
      (method, head) => {
        const evil = "HTTP/1.1 200 OK\r\nContent-Length: 4\r\n\r\nevil";
        const answer = one(`${head}${evil}`, method);
        expect(answer.heads).toHaveLength(1);
        expect(answer.body).toBe("");
        expect(answer.excess).toBe(evil);
      },
    );

    it("may be preceded by a limited number of 1xx responses only", () => {
      expect(one("HTTP/1.1 100 Continue\r\n\r\n".repeat(40)).fault).toContain("1xx");
    });
  });
});
