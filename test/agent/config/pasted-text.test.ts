/** Files that were copied from a page or a chat, or that are written in a dialect of JSON. */
import { describe, expect, it } from "vitest";
import { parseJson } from "../../../agent/api/json-body.ts";
import { readYaml } from "../../../agent/config/yaml.ts";

const FENCE = "the line is a Markdown fence; keep only the text between the fences";
const COMMENT = "comments with // or /* are not valid here; remove them";
const JSON_TEXT = '{\n  "kind": "Service",\n  "spec": { "ports": [80] }\n}\n';

describe("a YAML file", () => {
  it.each([
    ["```yaml\na: 1\nb: [2]\n```\n", [`f:1:1: ${FENCE}`]],
    ["~~~\na: 1\n~~~\n", [`f:1:1: ${FENCE}`]],
    ["Try this:\n\n```\na: 1\n```\n", [`f:3:1: ${FENCE}`]],
    ["a: 1\n```\n", [`f:2:1: ${FENCE}`]],
    ["  ```yaml\n  a: 1\n  ```\n", [`f:1:3: ${FENCE}`]],
    ["```yaml\na: 1\n---\nb: 2\n```\n", [`f:1:1: ${FENCE}`, `f:5:1: ${FENCE}`]],
    [`\`\`\`json\n${JSON_TEXT}\`\`\`\n`, [`f:1:1: ${FENCE}`]],
    [`// exported\n${JSON_TEXT}`, [`f:1:1: ${COMMENT}`]],
    [`/* exported */\n${JSON_TEXT}`, [`f:1:1: ${COMMENT}`]],
    [
      "rules:\n\t- a: 1\n    b: 2\n  - c: 3\n",
      ["f:2:1: the line is indented with a tab; YAML permits only spaces there"],
    ],
  ])("gets the cause, and none of its consequences: %j", (text, expected) => {
    expect(readYaml(text, "f").problems).toEqual(expected);
  });

  it("may hold fences and slashes in its values", () => {
    const text = "note: |\n  ```sh\n  // x\n  ```\npaths: [\n  /*\n  ]\n";
    const [document] = readYaml(text, "f").documents;
    expect(document?.value).toEqual({ note: "```sh\n// x\n```\n", paths: ["/*"] });
    expect(readYaml(`${text}a: b: c\n`, "f").problems).toEqual([
      expect.stringMatching(/^f:8:4: Nested mappings/),
    ]);
  });
});

it.each([
  [`\`\`\`json\n${JSON_TEXT}\`\`\`\n`, `line 1, column 1: ${FENCE}`],
  [`${JSON_TEXT}\`\`\`\n`, `line 5, column 1: ${FENCE}`],
  [`// exported\n${JSON_TEXT}`, `line 1, column 1: ${COMMENT}`],
  ['{"a": 1 // one\n}', `line 1, column 9: ${COMMENT}`],
  ['{"a": [1,\n]}', "line 2, column 1: remove the comma before it"],
])("a JSON file gets the cause: %j", (text, expected) => {
  expect(() => parseJson(text, "f")).toThrow(expected);
});
