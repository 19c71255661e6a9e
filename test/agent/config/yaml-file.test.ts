import fc from "fast-check";
import { describe, expect, it } from "vitest";
import { readConfigText } from "../../../agent/config/yaml-file.ts";

const read = (text: string) => readConfigText(text, "a.yaml");
const problems = (text: string) => read(text).problems;

describe("the configuration file", () => {
  it("yields strings with their positions", () => {
    const { given, problems: none } = read(
      "bind: 0.0.0.0:1\njoin:\n  - a:1\n  - b:2\nlabels: {k: v}\n",
    );
    expect(none).toEqual([]);
    expect(given.get("bind")).toEqual([
      { text: "0.0.0.0:1", place: "a.yaml:1:7: bind", folder: "." },
    ]);
    expect(given.get("join")?.map(({ text, place }) => [text, place])).toEqual([
      ["a:1", "a.yaml:3:5: join"],
      ["b:2", "a.yaml:4:5: join"],
    ]);
    expect(given.get("labels")?.[0]?.text).toBe("k=v");
  });

  it.each(["", "# nothing\n", "---\n", "null\n"])("may be empty: %j", (text) => {
    expect(read(text)).toEqual({ given: new Map(), services: [], problems: [] });
  });

  it("refuses an unknown tag and reports its position", () => {
    expect(problems('name: !!js/function "x"\n')).toEqual([
      expect.stringMatching(/^a\.yaml:1:7: the tag \S+ is unknown/),
    ]);
  });

  it.each([
    [
      "labels:\n\track: r7\n",
      "2:1: the line is indented with a tab; YAML permits only spaces there",
    ],
    [
      "name:\u00a0a\nzone: b\n",
      "1:6: the character U+00A0 only looks like a space; replace it with one",
    ],
    [
      "labels: {a: b\n",
      "2:1: Flow map in block collection must be sufficiently indented and end with a }",
    ],
  ])("names the cause of a syntax error in %j", (text, problem) => {
    expect(problems(text)[0]).toBe(`a.yaml:${problem}`);
  });

  it("in an unknown encoding is refused with the remedy", () => {
    const utf32 = [..."name: a\n"].map((char) => `${char}\0\0\0`).join("");
    expect(problems(utf32)).toEqual([
      "a.yaml: is not encoded in UTF-8 or UTF-16; save it again as UTF-8",
    ]);
  });

  it("takes a number or a word for settings that have both, but no number in quotes", () => {
    expect(read("dataThreads: 2\n").given.get("dataThreads")?.[0]?.text).toBe("2");
    expect(read("dataThreads: auto\n").given.get("dataThreads")?.[0]?.text).toBe("auto");
    expect(problems('dataThreads: "2"\n')).toEqual([
      expect.stringContaining("expects auto|N, found a string"),
    ]);
  });

  it("follows anchors", () => {
    const { given } = read("zone: &z north\nregion: *z\n");
    expect(given.get("region")?.[0]?.text).toBe("north");
  });

  it("validates services by the same rules as the local API", () => {
    const { services, problems: none } = read(
      "services:\n  - name: shop/web\n    ports: [{port: 8080}]\n    check: {type: exec, command: 'true'}\n",
    );
    expect(none).toEqual([]);
    expect(services[0]).toMatchObject({
      namespace: "shop",
      name: "web",
      ports: [{ servicePort: 80, target: { host: "127.0.0.1", port: 8080 } }],
      check: { type: "exec" },
    });
  });
});

describe("errors in the file", () => {
  it.each([
    ["bnid: x\n", 'a.yaml:1:1: unknown key "bnid"; did you mean "bind"?'],
    ["data-dir: x\n", 'a.yaml:1:1: unknown key "data-dir"; did you mean "dataDir"?'],
    ["label:\n  a: b\n", 'a.yaml:1:1: unknown key "label"; did you mean "labels"?'],
    ["bind: 7946\n", "a.yaml:1:7: bind: expects a string, found a whole number"],
    ["zone: 1.5\n", 'put it in quotes: "1.5"'],
    ["dev: 'true'\n", "a.yaml:1:6: dev: expects true or false, found a string"],
    ["join: a:1\n", 'found a string; put it in brackets: ["a:1"]'],
    ["join: [a: 1]\n", "join: expects a string, found an object"],
    ["labels: [a]\n", "a.yaml:1:9: labels: expects KEY: VALUE lines, found a list"],
    ["labels: {a: 1}\n", "labels.a: expects a string, found a whole number"],
    ["zone:\n", "zone has no value"],
    ["- a\n", "a.yaml:1:1: expects KEY: VALUE lines"],
    ["just text\n", "a.yaml:1:1: expects KEY: VALUE lines"],
    ["bind: a\nbind: b\n", "a.yaml:2:1: Map keys must be unique"],
    ["a: [1\n", "a.yaml:2:1: "],
    ["a: b\n---\nc: d\n", "3:1: a second document"],
    ["services: {}\n", "a.yaml:1:11: services: expects a list"],
    [
      "services:\n  - name: web\n",
      "a.yaml:2:5: services[0]: the address of the instance is missing",
    ],
    [
      "services:\n  - name: web\n    prots: []\n",
      'a.yaml:3:12: services[0].prots: unknown field; did you mean "ports"?',
    ],
    [
      "services:\n  - {name: web, ports: [{port: x}]}\n",
      "a.yaml:2:32: services[0].ports[0].port: must be a whole number",
    ],
    [
      "services:\n  - {name: web, ports: [{port: 1}], leaseMs: 5000}\n",
      "services[0].leaseMs: a declared service has no lease",
    ],
    [
      "services:\n  - &w {name: web, ports: [{port: 1}]}\n  - *w\n",
      "is already declared at a.yaml:2:8",
    ],
  ])("%j", (text, expected) => {
    expect(problems(text).join("\n")).toContain(expected);
  });

  it("include aliases that expand without bound", () => {
    const levels = Array.from({ length: 12 }, (_, level) => {
      const refs =
        level === 0
          ? "x"
          : Array(9)
              .fill(`*a${level - 1}`)
              .join(",");
      return `a${level}: &a${level} [${refs}]`;
    });
    const text = `${levels.join("\n")}\nservices:\n  - *a11\n`;
    expect(problems(text).length).toBeGreaterThan(0);
  });

  it("never throw", () => {
    const line = fc.constantFrom(
      "bind: ",
      "- ",
      "services:\n",
      " name: web\n",
      "{",
      "]",
      "&a ",
      "*a",
      "\n",
      ": ",
      "'",
      "!!map ",
      "|\n",
    );
    fc.assert(
      fc.property(fc.array(fc.oneof(line, fc.string()), { maxLength: 12 }), (parts) => {
        expect(Array.isArray(problems(parts.join("")))).toBe(true);
      }),
      { numRuns: 300 },
    );
  });
});
