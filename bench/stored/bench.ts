/**
 * What a large store costs: a million keys, items of one collection, and waiting reminders, on SQLite
 * and on PostgreSQL; and a move of those keys that is killed halfway. `--only` takes keys,
 * collection or reminders; `--nodes` replaces the million.
 */
import { join } from "node:path";
import { PostgresServer } from "../../test/system/postgres-server.ts";
import type { BenchOptions, Outcome } from "../harness/bench.ts";
import { ask, firstMessage, Workplace } from "../harness/processes.ts";
import { Measurements } from "../harness/report.ts";
import { interruptedMove } from "./move.ts";
import type { Figure } from "./parts.ts";

const PARTS = ["keys", "collection", "reminders"];
const NOTES = [
  "one embedded node for each part; stores are filled through calls",
  "keys: 64 calls at a time, each to an actor that is not active; CPU time of the host alone",
  "collection: one call at a time, which reads, writes and lists at a random place",
];

export async function run(options: BenchOptions): Promise<Outcome> {
  const { only, nodes: size = 1_000_000, progress } = options;
  if (only !== undefined && !PARTS.includes(only)) throw new Error(`--only takes ${PARTS}`);
  await using postgres = await PostgresServer.create();
  await using place = new Workplace();
  const measurements = new Measurements();
  const notes = [...NOTES];
  for (const part of only === undefined ? PARTS : [only]) {
    const stores = {
      SQLite: join(place.directory, `${part}.db`),
      PostgreSQL: await postgres.database(),
    };
    for (const [name, store] of Object.entries(stores)) {
      progress(`${part} on ${name}`);
      const env = { ...process.env, TMPDIR: place.directory };
      const host = place.fork(new URL("host.ts", import.meta.url), [store], {
        env,
        execArgv: ["--expose-gc"],
      });
      await firstMessage(host);
      const { figures } = await ask<{ figures: Figure[] }>(host, { part, size });
      for (const { at, what, unit, value } of figures) {
        measurements.add(at, { case: `${name}: ${what}`, unit, better: "lower" }, value);
      }
    }
    if (part !== "keys") continue;
    progress("moving the keys from SQLite to PostgreSQL");
    notes.push(await interruptedMove(place, stores.SQLite, postgres));
  }
  return { rows: measurements.rows(), skipped: [], versions: {}, notes };
}
