import { mkdtempSync, rmSync, truncateSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Readable } from "node:stream";
import fc from "fast-check";
import { describe, expect, it, onTestFinished } from "vitest";
import { parse, stringify } from "yaml";
import { parseJson } from "../../../agent/api/json-body.ts";
import { readFileText, readStreamText } from "../../../agent/config/input-limits.ts";
import { readYaml } from "../../../agent/config/yaml.ts";
import { readConfigText } from "../../../agent/config/yaml-file.ts";
import { readPolicyText } from "../../../agent/policies/policy-file.ts";

const repeat = (count: number, line: (at: number) => string) =>
  Array.from({ length: count }, (_, at) => line(at)).join("\n");
const brackets = (levels: number) => "[".repeat(levels) + "]".repeat(levels);
const chain = (count: number, uses: number) =>
  `a0: &a0 x\n${repeat(count, (at) => `a${at + 1}: &a${at + 1} [${`*a${at},`.repeat(uses)}]`)}`;

describe.each([
  ["a configuration", readConfigText],
  ["a file of policies", readPolicyText],
])("%s", (_title, read) => {
  it.each([
    ["brackets", brackets(100_000), /^f:1:129: .* more than 128 levels deep; check/],
    ["unclosed braces", '{"a":'.repeat(100_000), /^f:1:641: .* 128 levels/],
    ["dashes", "- ".repeat(100_000), /^f:1:257: .* 128 levels/],
    ["indentation", repeat(200, (at) => `${" ".repeat(at)}a:`), /^f:129:\d+: .* 128 levels/],
    ["nesting through aliases", chain(200, 1), /^f:129:\d+: .* 128 levels/],
    ["aliases of aliases", chain(30, 9), /^f:\d+:\d+: aliases stand for more than 4 MiB/],
    ["aliases of a long text", `a: &a ${"x".repeat(50_000)}\nb: [${"*a,".repeat(99)}]`, /4 MiB/],
    ["an alias in its anchor", "a: &a [*a]", /^f:1:8: the alias \*a is inside its own anchor/],
    ["an alias without an anchor", "a: *.example", /^f:1:4: .* put it in quotes/],
    ["a repeated key", "a: 1\nb: 2\na: 3", /^f:3:1: Map keys must be unique/],
  ])("is refused for %s, with the place", (_what, text, message) => {
    expect(read(text, "f").problems).toEqual([expect.stringMatching(message)]);
  });
});

it("takes what is within the limits", () => {
  expect(readYaml(brackets(128), "f").problems).toEqual([]);
  expect(readYaml(brackets(129), "f").problems).toHaveLength(1);
  expect(readYaml(chain(1, 1_000), "f").problems).toEqual([]);
});

it("reads values, aliases and merges as the library does", () => {
  fc.assert(
    fc.property(fc.dictionary(fc.string(), fc.jsonValue()), (shared) => {
      const text = `${stringify({ a: shared, b: [shared] })}c: { <<: *a1, d: 1 }`;
      expect(readYaml(text, "f").documents[0]?.value).toEqual(parse(text, { merge: true }));
    }),
  );
});

it("limits the nesting of a body of the local API", () => {
  expect(parseJson(brackets(128))).toHaveLength(1);
  expect(parseJson(`["${"[".repeat(200)}"]`)).toHaveLength(1);
  expect(() => parseJson(brackets(100_000))).toThrow(/128 levels deep at line 1, column 129$/);
  expect(() => parseJson("{".repeat(200))).toThrow(/unexpected "{" at line 1, column 2$/);
});

it("stops reading at the limit of size", async () => {
  const folder = mkdtempSync(join(tmpdir(), "grapevine-yaml-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const path = join(folder, "large.yaml");
  writeFileSync(path, "a: 1");
  expect(readFileText(path, 4)).toBe("a: 1");
  truncateSync(path, 200_000_000);
  expect(() => readFileText(path)).toThrow(/larger than 16 MiB; .*split/);
  const endless: Readable = new Readable({ read: () => endless.push(Buffer.alloc(2 ** 20)) });
  await expect(readStreamText(endless)).rejects.toThrow(/larger than 16 MiB/);
});
