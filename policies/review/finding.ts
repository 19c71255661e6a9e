/** What a review finds in an object. */
import type { Path, Problem } from "../../core/schema/problem.ts";

export interface Finding extends Problem {
  /** An error refuses a new object. Stored objects stay in force, and their status shows both. */
  readonly severity: "error" | "warning";
}

export function warning(path: Path, message: string): Finding {
  return { severity: "warning", path, message };
}

export function error(path: Path, message: string): Finding {
  return { severity: "error", path, message };
}
