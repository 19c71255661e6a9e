/** When two nodes may each take itself for the owner of an actor (docs/guides/actors.md). */
import type { Excuses } from "../excuses.ts";

/** None of these lets a process keep running that others believe gone. */
const HARMLESS: ReadonlySet<string> = new Set([
  "leave",
  "crash kill",
  "crash power",
  "overload",
  "application errors",
  "application slow",
  "application hangs",
  "disk full",
  "disk slow",
  "disk torn",
]);

/** True if a fault since `since` may have made one believe the other dead. */
export function mayDisagree(excuses: Excuses, one: number, other: number, since: number): boolean {
  return (
    excuses.isStruck(one, since, HARMLESS) ||
    excuses.isStruck(other, since, HARMLESS) ||
    !excuses.areConnected(one, other, since)
  );
}
