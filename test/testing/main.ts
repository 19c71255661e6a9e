/**
 * Runs a scenario of bank.ts for many seeds, and prints the hash of each. Two outputs must be equal.
 * node test/testing/main.ts transfers|erasure FIRST_SEED SEEDS
 */
import { CheckFailure, check } from "../../testing/index.ts";
import { accountType, erasure, transfers } from "./bank.ts";

const [name, first = "1", count = "100"] = process.argv.slice(2);
const scenario = name === "erasure" ? erasure : transfers;

try {
  for (let seed = Number(first); seed < Number(first) + Number(count); seed += 1) {
    const Account = accountType(seed % 2 === 0);
    const options = { actors: [Account], firstSeed: seed, seeds: 1, nodes: 2 + (seed % 3) };
    const { runs } = await check({ ...options, shrink: false }, (mesh) => scenario(mesh, Account));
    for (const { hash, calls, faults } of runs) {
      process.stdout.write(`${seed} ${hash} ${calls} calls ${faults.length} faults\n`);
    }
  }
} catch (thrown) {
  if (!(thrown instanceof CheckFailure)) throw thrown;
  process.stderr.write(`${thrown.message}\n`);
  process.exitCode = 1;
}
