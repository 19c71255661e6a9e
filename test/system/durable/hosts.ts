/** Processes that host durable actors, and a load that shows whether faults have done harm. */
import { type ChildProcessWithoutNullStreams, spawn } from "node:child_process";
import { fileURLToPath } from "node:url";
import { expect } from "vitest";
import { type ActorReferences, withOptions } from "../../../index.ts";
import { Account } from "./account.ts";

const KILLS = Number(process.env["GRAPEVINE_TEST_KILLS"] ?? 3);
export const PATIENTLY = { timeout: 60_000 };
const KEYS = [..."abcdefgh"];
export const TIMEOUT_MS = 120_000 + 10_000 * KILLS;

interface Host {
  readonly child: ChildProcessWithoutNullStreams;
  output: string;
}

export class Hosts implements Disposable {
  readonly running: Host[] = [];

  /** `modules` replace account.ts. */
  async start(socket: string, store: string, ...modules: string[]): Promise<Host> {
    const child = spawn(process.execPath, [
      fileURLToPath(new URL("main.ts", import.meta.url)),
      socket,
      store,
      ...modules,
    ]);
    const host = { child, output: "" };
    this.running.push(host);
    for (const stream of [child.stdout, child.stderr]) {
      stream.on("data", (text) => {
        host.output += text;
      });
    }
    await expect.poll(() => host.output, PATIENTLY).toContain("hosting\n");
    return host;
  }

  [Symbol.dispose](): void {
    for (const { child } of this.running) child.kill("SIGKILL");
  }
}

/** Each account pays the next without a pause while the faults happen. */
export async function payDuring(
  node: ActorReferences,
  faults: (progress: () => Promise<void>) => Promise<void>,
) {
  const paid = KEYS.map((): number[] => []);
  let isOver = false;
  const paying = Promise.all(
    paid.map(async (numbers, at) => {
      const account = node.actor(Account, KEYS[at] as string);
      for (let number = 1; !isOver; number += 1) {
        const options = { idempotencyKey: `${number}`, timeoutMs: 60_000 };
        expect(await account[withOptions](options).pay(KEYS.at(at - 1) as string, number)).toBe(
          number,
        );
        numbers.push(number);
      }
    }),
  );
  const progress = async () => {
    const before = paid.map(({ length }) => length);
    const hasMoved = () => paid.every(({ length }, at) => length > Number(before[at]) + 2);
    await Promise.race([paying, expect.poll(hasMoved, PATIENTLY).toBe(true)]);
  };
  try {
    await progress();
    await faults(progress);
  } finally {
    isOver = true;
    await paying;
  }
  for (const [at, key] of KEYS.entries()) {
    const expected = { paid: paid[at], received: paid[(at + 1) % KEYS.length] };
    await expect.poll(() => node.actor(Account, key).read(), PATIENTLY).toEqual(expected);
  }
}

export async function killHosts(
  hosts: Hosts,
  socket: string,
  store: string,
  progress: () => Promise<void>,
) {
  for (let kill = 0; kill < KILLS; kill += 1) {
    hosts.running.shift()?.child.kill("SIGKILL");
    await hosts.start(socket, store);
    await progress();
  }
}
