import fc from "fast-check";
import { describe, expect, it } from "vitest";
import {
  memory,
  PAGE_BYTES,
  PAGES,
  READ,
  readText,
  SCRATCH,
  writeText,
} from "../../../core/bytes/arena.ts";
import { BlockReader, block } from "../../../core/http2/hpack.ts";
import { writeLines, writeStatus } from "../../../core/http2/hpack-writer.ts";

/** Reads a block as hexadecimal digits. */
function read(reader: BlockReader, hex: string): string | undefined {
  const bytes = Buffer.from(hex.replaceAll(" ", ""), "hex");
  memory.set(bytes, READ);
  return reader.read(READ, READ + bytes.length);
}

const textOf = ({ at, end }: { at: number; end: number }) => readText(at, end);
const lines = () => readText(block.lines, block.linesEnd);

describe("the reader of header blocks", () => {
  it("passes the examples of RFC 7541, C.4", () => {
    const reader = new BlockReader();
    expect(read(reader, "8286 8441 8cf1 e3c2 e5f2 3a6b a0ab 90f4 ff")).toBeUndefined();
    const request = [block.method, block.scheme, block.path, block.authority];
    expect(request.map(textOf)).toEqual(["GET", "http", "/", "www.example.com"]);
    expect(read(reader, "8286 84be 5886 a8eb 1064 9cbf")).toBeUndefined();
    expect([textOf(block.authority), lines()]).toEqual([
      "www.example.com",
      "cache-control: no-cache\r\n",
    ]);
    const last = "8287 85bf 4088 25a8 49e9 5ba9 7d7f 8925 a849 e95b b8e8 b4bf";
    expect(read(reader, last)).toBeUndefined();
    expect([textOf(block.path), lines()]).toEqual(["/index.html", "custom-key: custom-value\r\n"]);
  });

  it.each([
    ["an unknown index", "ff00", "beyond the header table"],
    ["a truncated string", "4005 61", "malformed string"],
    ["a Huffman code of the end", "0084 ffff ffff 0161", "malformed string"],
    ["a table that is too large", "3fe2 1f", "exceeds the maximum size"],
  ])("ends the connection for %s", (_what, hex, rule) => {
    expect(read(new BlockReader(), hex)).toContain(rule);
  });

  it.each([
    ["a line break in a value", "0001 6103 620d 0a"],
    ["a name in upper case", "0001 4101 62"],
    ["a field of HTTP/1 connections", "000a 636f 6e6e 6563 7469 6f6e 0161"],
    ["a pseudo-field after regular ones", "0001 6101 6282"],
    ["the same pseudo-field twice", "8282"],
    ["an unknown pseudo-field", "0002 3a78 0161"],
  ])("refuses a message with %s, but keeps the connection", (_what, hex) => {
    const reader = new BlockReader();
    expect(read(reader, hex)).toBeUndefined();
    expect(block.fault).not.toBe("");
    expect(read(reader, "82")).toBeUndefined();
    expect(block.fault).toBe("");
  });

  it.each([
    ["a field", "785f"],
    ["a cookie", "636f 6f6b 6965"],
  ])("drops what exceeds the limit, and nothing else, if %s is repeated", (_what, name) => {
    const reader = new BlockReader();
    memory.fill(7, PAGES, PAGES + PAGE_BYTES);
    const nameBytes = name.replaceAll(" ", "").length / 2;
    const value = "61".repeat(4_000);
    // Added to the table, and then referred to.
    expect(
      read(reader, `82 40 0${nameBytes} ${name} 7fa11e ${value} ${"be".repeat(2_000)}`),
    ).toBeUndefined();
    expect([block.isTooLong, block.fault]).toEqual([true, expect.stringContaining("65536 bytes")]);
    expect(block.linesEnd - block.lines).toBeLessThan(66_000);
    expect(memory.subarray(PAGES, PAGES + PAGE_BYTES).every((byte) => byte === 7)).toBe(true);
    expect(read(reader, "82 be")).toBeUndefined();
    expect([block.isTooLong, block.linesEnd - block.lines]).toEqual([false, 4_000 + nameBytes + 4]);
  });

  it.each([
    [60_000, "e1 d3 03"],
    [70_000, "f1 a1 04"],
  ])("reads on after a string of %i bytes, which is too long for any message", (bytes, length) => {
    const reader = new BlockReader();
    const code = "00".repeat(bytes);
    expect(read(reader, `82 40 01 61 ff ${length} ${code} 00 01 62 01 63`)).toBeUndefined();
    expect([block.isTooLong, textOf(block.method)]).toEqual([true, "GET"]);
    expect(read(reader, "82 00 01 62 01 63")).toBeUndefined();
    expect([block.isTooLong, lines()]).toEqual([false, "b: c\r\n"]);
  });

  it("ignores a Host that equals :authority", () => {
    const host = (value: string) => `41 01 61 00 04 686f 7374 01 ${value}`;
    read(new BlockReader(), host("61"));
    expect([textOf(block.authority), lines()]).toEqual(["a", ""]);
    read(new BlockReader(), host("62"));
    expect(lines()).toBe("host: b\r\n");
  });

  it("never throws, whatever it receives", () => {
    fc.assert(
      fc.property(fc.array(fc.uint8Array({ maxLength: 60 })), (blocks) => {
        const reader = new BlockReader();
        for (const bytes of blocks) {
          memory.set(bytes, READ);
          reader.read(READ, READ + bytes.length);
        }
      }),
      { numRuns: 2_000 },
    );
  });

  it("does not confuse other names with Host", () => {
    const end = writeText("home: 1\r\nHost: a\r\nhops: 2\r\n", SCRATCH);
    expect(new BlockReader().read(READ, writeLines(SCRATCH, end, READ))).toBeUndefined();
    expect(lines()).toBe("home: 1\r\nhops: 2\r\n");
  });

  it("reads what the writer has written", () => {
    const name = fc.stringMatching(/^x-[a-z0-9-]{1,200}$/);
    const value = fc.stringMatching(/^[!-~]([ -~\tä]{0,300}[!-~])?$/, { size: "max" });
    fc.assert(
      fc.property(fc.array(fc.tuple(name, value), { maxLength: 9 }), (fields) => {
        const text = fields.map((field) => `${field.join(": ")}\r\n`).join("");
        const end = writeText(text, SCRATCH);
        const stop = writeLines(SCRATCH, end, writeStatus(418, READ));
        expect(new BlockReader().read(READ, stop)).toBeUndefined();
        expect([textOf(block.status), lines(), block.fault]).toEqual(["418", text, ""]);
      }),
    );
  });
});
