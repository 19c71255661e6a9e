/**
 * Sockets with which the agent dials a pod from the address of the pod that calls. They lie in the
 * server's own namespace, so no packet with that address reaches the network. The server's replies
 * would leave for the real caller; a mark on the connection routes them back through loopback.
 */
import { closeSync, statSync } from "node:fs";
import { isIPv6 } from "node:net";
import { CALLER_MARK } from "./contract.ts";
import { withinPath } from "./namespaces.ts";
import { routeMarkToLoopback } from "./netlink.ts";
import { NftablesSession } from "./nftables.ts";
import { callerTable, isAddress } from "./rules.ts";
import { bindForeign } from "./sockets.ts";

/** Another program in the pod may remove the rules. */
const REFRESH_MS = 15_000;
/** Servers trust these, and no pod has one. */
const NOT_OF_PODS = /^(?:127\.|0\.|169\.254\.|0*:|fe[89ab])/i;

export class CallerSockets {
  /** The namespaces and families whose replies are routed. */
  readonly #routed = new Set<string>();
  #refreshedAt = 0;

  /** Returns a socket that is bound, but not connected. */
  open(path: string, address: string): number {
    if (!isAddress(address) || NOT_OF_PODS.test(address)) {
      throw new Error(`${JSON.stringify(address)} is not the address of a pod`);
    }
    if (performance.now() - this.#refreshedAt > REFRESH_MS) {
      this.#refreshedAt = performance.now();
      this.#routed.clear();
    }
    const key = `${path} ${statSync(path).ino} ${isIPv6(address)}`;
    return withinPath(path, () => {
      const descriptor = bindForeign(address, CALLER_MARK);
      try {
        if (!this.#routed.has(key)) routeReplies(isIPv6(address));
      } catch (error) {
        closeSync(descriptor);
        throw error;
      }
      this.#routed.add(key);
      return descriptor;
    });
  }
}

/** These rules outlive the agent, so that a successor does not cut the connections of its predecessor. */
function routeReplies(isSix: boolean): void {
  routeMarkToLoopback(CALLER_MARK, isSix);
  const session = new NftablesSession();
  try {
    session.run(callerTable());
  } finally {
    session.closeSoon();
  }
}
