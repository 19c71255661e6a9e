/** Formats the errors in a policy, with a suggestion for misspelled words. */
import type { Problem } from "../../policies/documents/schema.ts";
import { closest } from "../registrations/closest.ts";

export function describeProblem({ message, word, known, isName }: Problem): string {
  const meant = word === undefined || known === undefined ? undefined : closest(word, known);
  if (meant === undefined) return message;
  return isName === true
    ? `unknown field; did you mean "${meant}"?`
    : `${message}; did you mean "${meant}"?`;
}

/** spec.rules[0].name */
export function pathText(path: Problem["path"]): string {
  return path.reduce<string>((text, step) => {
    if (typeof step === "number") return `${text}[${step}]`;
    return text === "" ? step : `${text}.${step}`;
  }, "");
}
