/**
 * Fills some carts, each with one call at a time, and prints each outcome as a line of JSON.
 *
 * node shoppers.ts SOCKET CARTS PAUSE-MS
 */
import { setTimeout as sleep } from "node:timers/promises";
import { connect, withOptions } from "../../index.ts";
import { Cart } from "./cart.ts";
import type { CartOutcome } from "./ledger.ts";

const [socket = "", carts = "20", pauseMs = "50"] = process.argv.slice(2);
const node = await connect({ socket });
process.stdin.resume().on("end", () => process.exit(0));

async function shop(key: string): Promise<never> {
  for (let added = 0; ; ) {
    // With the same key, a call may be repeated even if nobody knows whether it was saved.
    const cart = node.actor(Cart, key)[withOptions]({ idempotencyKey: `item ${added}` });
    const outcome: CartOutcome = await cart.add("tea").then(
      (answer) => ({ key, added: ++added, ...answer }),
      (error: unknown) => ({ error: String(error) }),
    );
    process.stdout.write(`${JSON.stringify(outcome)}\n`);
    await sleep(Number(pauseMs));
  }
}

await Promise.all(Array.from({ length: Number(carts) }, (_, at) => shop(`shopper-${at}`)));
