/**
 * Stores the agent's epoch outside the database, so that it survives the loss of the database. The
 * epoch must increase with every start, because peers consider the larger one newer.
 */
import { closeSync, fsyncSync, openSync, readFileSync, renameSync, writeSync } from "node:fs";
import { dirname } from "node:path";
import { orUndefined } from "../../core/errors.ts";

/** 0 if it is missing or invalid. */
export function readEpoch(path: string): number {
  const epoch = Number(orUndefined(() => readFileSync(path, "utf8")));
  return Number.isSafeInteger(epoch) && epoch > 0 ? epoch : 0;
}

/** Writes the epoch atomically and durably. */
export function writeEpoch(path: string, epoch: number): void {
  const temporary = `${path}.tmp`;
  const file = openSync(temporary, "w", 0o600);
  try {
    writeSync(file, `${epoch}\n`);
    fsyncSync(file);
  } finally {
    closeSync(file);
  }
  renameSync(temporary, path);
  const folder = openSync(dirname(path), "r");
  try {
    fsyncSync(folder);
  } finally {
    closeSync(folder);
  }
}
