/** What is wrong with a value that someone wrote, and where. */
import { closest } from "./closest.ts";

export type Path = readonly (string | number)[];

export interface Problem {
  readonly path: Path;
  readonly message: string;
  /** The name of the last field of the path is wrong, not its value. */
  readonly isName?: boolean;
  /** The given word, and the valid ones, to suggest a correction. */
  readonly word?: string;
  readonly known?: readonly string[];
  /** The required field that the object at `path` lacks. */
  readonly missing?: string;
}

/** The valid word that the author probably meant. */
function suggestionFor({ word, known }: Problem): string | undefined {
  return word === undefined || known === undefined ? undefined : closest(word, known);
}

/** The message, with a suggestion for a misspelled word. */
export function describeProblem(problem: Problem): string {
  const meant = suggestionFor(problem);
  if (meant === undefined) return problem.message;
  return `${problem.isName === true ? "unknown field" : problem.message}; did you mean "${meant}"?`;
}

/** spec.rules[0].name */
export function pathText(path: Path): string {
  return path.reduce<string>((text, step) => {
    if (typeof step === "number") return `${text}[${step}]`;
    return text === "" ? step : `${text}.${step}`;
  }, "");
}
