/** Accounts that pay each other. Their lists show any payment that is lost, doubled or out of order. */
import { defineActor } from "../../../index.ts";

export const Account = defineActor(
  "account",
  (ctx) => ({
    async pay(to: string, number: number): Promise<number> {
      ctx.send(Account, to).receive(number);
      return ctx.state.paid.push(number);
    },
    async receive(number: number) {
      ctx.state.received.push(number);
    },
    read: async () => ctx.state,
    async forget() {
      void Promise.reject(new Error("forgotten"));
      void ctx.actor(Unhosted, "k").ping();
    },
  }),
  { state: () => ({ paid: [] as number[], received: [] as number[] }) },
);

export const Unhosted = defineActor("unhosted", () => ({ ping: async () => "pong" }));
