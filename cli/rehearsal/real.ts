/** `sim try --real`. It is loaded on demand, because it needs much of the agent. */
import type { Scenario } from "../../rehearsal/files/scenario-file.ts";
import type { Mesh } from "../../rehearsal/mesh.ts";
import { playForReal, warmUp } from "../../rehearsal/real/play.ts";
import { RealMesh } from "../../rehearsal/real/real-mesh.ts";
import { clientsOf } from "../../rehearsal/summary.ts";
import type { Call } from "../command.ts";
import { formatClients } from "./output.ts";

export { checkReal } from "../../rehearsal/real/play.ts";

const SIGNALS = ["SIGINT", "SIGTERM", "SIGHUP"] as const;
const INTERRUPTED = 130;

export async function runForReal(
  { terminal, json }: Call,
  mesh: Mesh,
  scenario: Scenario,
  seed: number,
) {
  const seconds = Math.ceil((scenario.beforeMs + scenario.forMs + scenario.afterMs) / 1_000);
  terminal.err(`starting ${mesh.hosts.length} agents; the real run then takes ${seconds} s\n`);
  // The agents are not in the terminal's process group; exiting ends them.
  const exit = () => process.exit(INTERRUPTED);
  await using cleanup = new AsyncDisposableStack();
  for (const signal of SIGNALS) {
    process.once(signal, exit);
    cleanup.defer(() => void process.off(signal, exit));
  }
  const real = cleanup.use(new RealMesh(mesh));
  await real.start();
  await warmUp(real);
  const result = { seed, clients: clientsOf([await playForReal(real, scenario, seed)]) };
  const title = terminal.style(
    "bold",
    `Real agents and stand-ins, with the arrivals of seed ${seed}`,
  );
  if (!json) terminal.out(`\n${title}\n${formatClients(result, terminal)}`);
  return result;
}
