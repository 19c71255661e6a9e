/** Sums up refused requests per minute, so that a flood of them cannot fill the audit log. */
import type { AccessReport } from "../../policies/access/access-control.ts";
import type { RecordEntry } from "./entry.ts";

/** Further combinations in a minute are counted together. */
const DENIALS_MAX = 64;
const OTHER = { service: "other", caller: "other", rule: "other" };

type Denial = { service: string; caller: string; rule: string; count: number };

export class Denials {
  readonly #counts = new Map<string, Denial>();

  onVerdict({ service, caller, verdict, isDryRun }: AccessReport): void {
    if (verdict.isAdmitted || isDryRun) return;
    const { rule } = verdict;
    const own = `${service} ${caller} ${rule}`;
    const key = this.#counts.has(own) || this.#counts.size < DENIALS_MAX ? own : "";
    const denial = this.#counts.get(key) ?? {
      ...(key ? { service, caller, rule } : OTHER),
      count: 0,
    };
    denial.count += 1;
    this.#counts.set(key, denial);
  }

  /** Records those since the last call. */
  drain(record: RecordEntry): void {
    for (const denial of this.#counts.values()) record("access.denied", denial);
    this.#counts.clear();
  }
}
