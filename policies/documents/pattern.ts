/**
 * Regular expressions in RE2 syntax, as in Envoy and Go. They match in linear time; with
 * JavaScript's own, a single request could block an agent.
 */
import { RE2JS } from "re2js";

export interface Pattern {
  /** Whether the pattern matches the whole string. */
  fits(text: string): boolean;
}

/** Throws an error with the reason if the pattern is malformed. */
export function compilePattern(source: string): Pattern {
  const compiled = RE2JS.compile(source);
  return { fits: (text) => compiled.testExact(text) };
}

/** Returns what is wrong with the pattern, or undefined. */
export function validatePattern(source: string): string | undefined {
  try {
    compilePattern(source);
    return undefined;
  } catch (error) {
    const reason = (error as Error).message.replace(/^error parsing regexp: /, "");
    return `is no regular expression of RE2: ${reason}`;
  }
}
