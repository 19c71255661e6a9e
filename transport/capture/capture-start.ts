/**
 * An engine starts a container before it reports it, so its program may run before its rules are loaded. This tells
 * when they are, also to the program, and finds out whether it has looked up names without.
 */
import { randomUUID } from "node:crypto";
import { closeSync, readFileSync } from "node:fs";
import { unlessGone, within } from "./namespaces.ts";
import { bindAbstract } from "./sockets.ts";

/** Begins the name of a socket in the container's /proc/net/unix, which any shell can read without sending a packet. */
const SIGN = "grapevine-captured";

export class CaptureStart {
  readonly #namespace: number;
  #hasHadRules: boolean;
  #sign: number | undefined;
  readonly #captured = Promise.withResolvers<void>();

  /** `hasRules`: from an earlier agent. */
  constructor(namespace: number, hasRules: boolean) {
    this.#namespace = namespace;
    this.#hasHadRules = hasRules;
    if (hasRules) this.#captured.resolve();
  }

  /** Resolves once no lookup can get past the mesh. */
  get captured(): Promise<void> {
    return this.#captured.promise;
  }

  /** For when all rules are loaded. Returns true, once, if the container may have looked up names before. */
  announce(): boolean {
    if (this.#sign !== undefined) return false;
    return within(this.#namespace, () => {
      const isLate = !this.#hasHadRules && sentDatagrams() > 0;
      // The socket of an agent that is leaving may still be there.
      this.#sign = bindAbstract(`${SIGN}-${randomUUID()}`);
      this.#hasHadRules = true;
      this.#captured.resolve();
      return isLate;
    });
  }

  /** The socket would keep the namespace alive. */
  withdraw(): void {
    if (this.#sign !== undefined) closeSync(this.#sign);
    this.#sign = undefined;
  }
}

/** Over UDP, in the whole life of the namespace in which the thread is. */
function sentDatagrams(): number {
  const read = (name: string) =>
    unlessGone(() => readFileSync(`/proc/thread-self/net/${name}`, "utf8")) ?? "";
  // The columns are InDatagrams, NoPorts, InErrors and OutDatagrams.
  const [, four = 0] = /^Udp: \d+ \d+ \d+ (\d+)/m.exec(read("snmp")) ?? [];
  const [, six = 0] = /^Udp6OutDatagrams\s+(\d+)/m.exec(read("snmp6")) ?? [];
  return Number(four) + Number(six);
}
