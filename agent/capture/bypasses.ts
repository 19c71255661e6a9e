/** Reports containers that have looked up names before they were captured, and may have kept the real addresses. */
import { CONCERNS_MAX, type Concern } from "../../observe/report.ts";
import type { NamespaceState } from "./wanted.ts";

const SHOWN_MS = 15 * 60_000;

export class Bypasses {
  readonly #agent: string;
  /** When each was captured, by the path of its namespace. */
  readonly #late = new Map<string, number>();

  constructor(agent: string) {
    this.#agent = agent;
  }

  notice(path: string, wallMs: number): void {
    this.#forgetOld(wallMs);
    this.#late.set(path, wallMs);
  }

  /** A container that has ended or restarted has another namespace, or none. */
  current(namespaces: readonly NamespaceState[], wallMs: number): Concern[] {
    this.#forgetOld(wallMs);
    const concerns = namespaces.flatMap(({ path, name }): Concern[] => {
      const sinceMs = this.#late.get(path);
      if (sinceMs === undefined) return [];
      return [
        {
          rule: "platform",
          subject: `${this.#agent} ${name} past the mesh`,
          title: `${name} may call past the mesh`,
          reason:
            "It has sent DNS queries or other UDP before it was captured. No policy applies to its calls to addresses that it got then.",
          remedy:
            "Start it again with this before its command: until grep -q grapevine-captured /proc/net/unix; do sleep 0.1; done",
          isCritical: false,
          sinceMs,
        },
      ];
    });
    return concerns.slice(0, CONCERNS_MAX);
  }

  #forgetOld(wallMs: number): void {
    for (const [path, sinceMs] of this.#late)
      if (sinceMs + SHOWN_MS <= wallMs) this.#late.delete(path);
  }
}
