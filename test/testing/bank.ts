/** Actors and scenarios that use everything that the checkers judge. */
import { deepEqual, equal, ok } from "node:assert/strict";
import { defineActor } from "../../index.ts";
import type { TestMesh } from "../../testing/index.ts";

const KEYS = ["ada", "bob", "cy"];
const OPENING = 100;
const HOUR_MS = 3_600_000;

export function accountType(batch: boolean) {
  const Account = defineActor(
    "account",
    (ctx) => ({
      async pay(to: string, amount: number): Promise<boolean> {
        if (ctx.state.balance < amount) return false;
        ctx.state.balance -= amount;
        ctx.state.firstPaidAtMs ??= Date.now();
        ctx.send(Account, to).receive(amount);
        ctx.collection<number>("payments").set(ctx.call.id, amount);
        return true;
      },
      async receive(amount: number) {
        ctx.state.balance += amount;
      },
      balance: async () => ctx.state.balance,
    }),
    { state: () => ({ balance: OPENING, firstPaidAtMs: null as number | null }), batch },
  );
  return Account;
}

export type AccountType = ReturnType<typeof accountType>;

function anyKey(): string {
  return KEYS[Math.floor(Math.random() * KEYS.length)] as string;
}

/** Three clients pay and read for about twelve seconds, with idempotency keys and without. */
async function traffic(mesh: TestMesh, Account: AccountType): Promise<void> {
  const client = async () => {
    for (let step = 0; step < 10; step += 1) {
      const amount = Math.ceil(Math.random() * 40);
      await mesh.untilDone(Account, anyKey()).pay(anyKey(), amount);
      await Promise.allSettled([
        mesh.actor(Account, anyKey()).pay(anyKey(), amount),
        mesh.actor(Account, anyKey()).balance(),
        mesh.sleep(Math.random() * 2_400),
      ]);
    }
  };
  await Promise.all([client(), client(), client()]);
}

export async function transfers(mesh: TestMesh, Account: AccountType): Promise<void> {
  await traffic(mesh, Account);
  await mesh.settle();
  const stored = await Promise.all(KEYS.map((key) => mesh.stateOf(Account, key)));
  const balances = stored.map(({ balance }) => balance);
  equal(
    balances.reduce((sum, balance) => sum + balance),
    KEYS.length * OPENING,
  );
  deepEqual(await Promise.all(KEYS.map((key) => mesh.untilDone(Account, key).balance())), balances);
}

/** An operator erases an account while payments from it are under way, some of them late. */
export async function erasure(mesh: TestMesh, Account: AccountType): Promise<void> {
  const pay = () => mesh.actor(Account, "ada").pay("bob", 1);
  await mesh.untilDone(Account, "ada").pay("bob", 50);
  for (let step = 0; step < 3; step += 1) await Promise.allSettled([pay(), pay()]);
  const reads = Promise.allSettled([mesh.actor(Account, "ada").balance()]);
  const last = Promise.allSettled([pay(), pay()]);
  await mesh.sleep(Math.random() * 10);
  // The clocks of the nodes differ by far less.
  const erasedAtMs = Date.now() + HOUR_MS / 2;
  mesh.advanceDate(HOUR_MS);
  await mesh.erase(Account, "ada");
  await Promise.all([reads, last]);
  await mesh.settle();
  // Calls that were held up may have run after the erasure, but only on a new account.
  const { firstPaidAtMs } = await mesh.stateOf(Account, "ada");
  ok((firstPaidAtMs ?? Infinity) > erasedAtMs, "a payment from before the erasure is back");
}
