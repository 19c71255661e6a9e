/** The demo's actor. Its state is durable, so it outlives the process that hosts it. */
import { defineActor } from "../../index.ts";

export const Cart = defineActor(
  "cart",
  (ctx) => ({
    /** Returns how many of that article the cart holds now, and which process says so. */
    async add(sku: string) {
      const quantity = (ctx.state.quantities[sku] ?? 0) + 1;
      ctx.state.quantities[sku] = quantity;
      return { quantity, pid: process.pid };
    },
  }),
  { state: () => ({ quantities: {} as Record<string, number> }) },
);
