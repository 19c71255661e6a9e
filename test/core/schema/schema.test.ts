import { describe, expect, expectTypeOf, it } from "vitest";
import { closest } from "../../../core/schema/closest.ts";
import { describeProblem, pathText } from "../../../core/schema/problem.ts";
import {
  about,
  boolean,
  choice,
  either,
  type Infer,
  integer,
  list,
  map,
  object,
  problemsIn,
  refine,
  text,
} from "../../../core/schema/schema.ts";

const NAME = text("a name", /^[a-z]+$/, 8);
const PORTS = refine(list(integer(1, 9), { min: 1, max: 2 }), ([first, second], blame) => {
  if (first === second) blame("is repeated", 1);
});
const SERVER = object(
  {
    name: about("What it is called.", NAME, { examples: ["web"] }),
    mode: choice("Auto", "Off"),
    ports: either(Array.isArray, PORTS, boolean),
    weights: map(NAME, integer(0, 5), { max: 2 }),
  },
  ["name"],
);

function messagesFor(value: unknown): string[] {
  return problemsIn(SERVER, value).map(
    (each) => `${pathText(each.path)}: ${describeProblem(each)}`,
  );
}

describe("a schema", () => {
  it("reports all problems, with their paths and suggestions", () => {
    expect(messagesFor({ nmae: "a", mode: "auto", ports: [1, "2"], weights: { A: 6 } })).toEqual([
      'nmae: unknown field; did you mean "name"?',
      'mode: must be Auto or Off, not "auto"; did you mean "Auto"?',
      "ports[1]: must be a whole number, not a string",
      'weights.A: must be a name, not "A"',
      "weights.A: must be from 0 to 5, not 6",
      ": name is missing",
    ]);
  });

  it("runs a rule only on a value of the right type", () => {
    expect(messagesFor({ name: "a", ports: [3, 3] })).toEqual(["ports[1]: is repeated"]);
    expect(messagesFor({ name: "a", ports: [] })).toEqual(["ports: must have 1 to 2 items, not 0"]);
  });

  it("takes null for an absent field", () => {
    expect(messagesFor({ name: "a", mode: null })).toEqual([]);
    expect(messagesFor({ name: null })).toEqual([": name is missing"]);
  });

  it("gives the type of its values", () => {
    expectTypeOf<Infer<typeof SERVER>>().branded.toEqualTypeOf<{
      readonly name: string;
      readonly mode?: "Auto" | "Off";
      readonly ports?: readonly number[] | boolean;
      readonly weights?: Readonly<Record<string, number>>;
    }>();
  });

  it("describes itself as JSON Schema", () => {
    const name = { type: "string", title: "a name", pattern: "^[a-z]+$", maxLength: 8 };
    const items = { type: "integer", minimum: 1, maximum: 9 };
    expect(SERVER.json).toEqual({
      type: "object",
      required: ["name"],
      additionalProperties: false,
      properties: {
        name: { ...name, description: "What it is called.", examples: ["web"] },
        mode: { enum: ["Auto", "Off"] },
        ports: { anyOf: [{ type: "array", minItems: 1, maxItems: 2, items }, { type: "boolean" }] },
        weights: {
          type: "object",
          propertyNames: name,
          additionalProperties: { type: "integer", minimum: 0, maximum: 5 },
        },
      },
    });
  });
});

it("suggests a word for likely typos only", () => {
  expect(closest("prot", ["port", "path"])).toBe("port");
  expect(closest("colour", ["port", "path"])).toBeUndefined();
  expect(closest("x".repeat(100_000), ["port"])).toBeUndefined();
});
