/** `grapevine store move`, killed while it copies, and run again. */
import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { CHECKOUT } from "../../test/support/fleet.ts";
import type { PostgresServer } from "../../test/system/postgres-server.ts";
import type { Workplace } from "../harness/processes.ts";

/** Returns a line for the report. The command itself compares the digests of both stores. */
export async function interruptedMove(
  place: Workplace,
  from: string,
  postgres: PostgresServer,
): Promise<string> {
  const to = await postgres.database();
  const move = () => place.start(process.execPath, [CHECKOUT, "store", "move", from, to]);
  const moved = async () => {
    const rows = await postgres.sql("SELECT count(*) FROM grapevine.actors", to).catch(() => []);
    return Number(rows[0]?.["count"] ?? 0);
  };
  const first = move();
  const ended = once(first.child, "exit");
  while (first.child.exitCode === null && (await moved()) === 0) await sleep(100);
  first.child.kill("SIGKILL");
  await ended;
  const [before, startedAt] = [await moved(), performance.now()];
  const second = move();
  const [code] = await once(second.child, "exit");
  if (code !== 0) throw new Error(`the move has failed:\n${second.log()}`);
  const seconds = Math.round((performance.now() - startedAt) / 1_000);
  return `move: killed after ${before} keys; run again, it moved ${await moved()} in ${seconds} s`;
}
