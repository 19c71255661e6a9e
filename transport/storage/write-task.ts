/** What the thread that writes the state is asked, and what it answers. */
import type { DatabaseSync } from "node:sqlite";
import { type Change, change } from "./database.ts";

export interface Task {
  readonly id: number;
  readonly changes: readonly Change[];
  readonly isDurable: boolean;
}

export type Answer =
  | { readonly id: number; readonly rows: number }
  | { readonly id: number; readonly failure: string };

export function perform(database: DatabaseSync, { id, changes, isDurable }: Task): Answer {
  try {
    return { id, rows: change(database, changes, isDurable) };
  } catch (cause) {
    return { id, failure: cause instanceof Error ? cause.message : String(cause) };
  }
}
