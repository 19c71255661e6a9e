import fc from "fast-check";
import { expect, it } from "vitest";
import { decodeFileText } from "../../core/file-text.ts";

const ENCODERS: Readonly<Record<string, (text: string) => Uint8Array>> = {
  "UTF-8": (text) => Buffer.from(text),
  "UTF-16LE": (text) => Buffer.from(text, "utf16le"),
  "UTF-16BE": (text) => Buffer.from(text, "utf16le").swap16(),
};

it.each(Object.entries(ENCODERS))("reads %s with any mark and line ending", (_name, encode) => {
  const lines = fc.array(fc.string({ unit: "grapheme" }).map((line) => `# ${line}`));
  const marks = fc.constantFrom("", "\ufeff");
  const endings = fc.constantFrom("\n", "\r\n", "\r");
  fc.assert(
    fc.property(lines, marks, endings, (all, mark, ending) => {
      expect(decodeFileText(encode(mark + all.join(ending)))).toBe(all.join("\n"));
    }),
    { seed: 1 },
  );
});

it("marks bytes that are not UTF-8", () => {
  expect(decodeFileText(Buffer.from("caf\u00e9", "latin1"))).toBe("caf\ufffd");
});
