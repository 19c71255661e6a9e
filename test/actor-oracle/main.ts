/**
 * Compares generated actor programs with a sequential model, for many seeds.
 * node test/actor-oracle/main.ts sqlite|postgres FIRST_SEED SEEDS
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { newStore, openStore } from "../../transport/actor-store/open.ts";
import { runSeeds } from "./trial.ts";

const [kind = "sqlite", first = "1", count = "100"] = process.argv.slice(2);

async function locationOf(cleanUp: AsyncDisposableStack): Promise<string> {
  if (kind === "postgres") {
    const { PostgresServer } = await import("../system/postgres-server.ts");
    return await cleanUp.use(await PostgresServer.create()).database();
  }
  const folder = mkdtempSync(join(tmpdir(), "grapevine-oracle-"));
  cleanUp.defer(() => rmSync(folder, { recursive: true }));
  return join(folder, "actors.db");
}

try {
  await using cleanUp = new AsyncDisposableStack();
  const store = cleanUp.use(await openStore(await locationOf(cleanUp), newStore()));
  const seeds = Array.from({ length: Number(count) }, (_, at) => Number(first) + at);
  await runSeeds(store, seeds, (seed, turns) => process.stdout.write(`${seed}: ${turns} turns\n`));
} catch (thrown) {
  process.stderr.write(`${(thrown as Error).message}\n`);
  process.exitCode = 1;
}
