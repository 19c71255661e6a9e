/** The processes of one scenario: agents, hosts of accounts, and database servers. */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { fileURLToPath } from "node:url";
import { type ActorConnection, connect } from "../../index.ts";
import { type AgentProcess, eventually, Fleet } from "../integration/fleet.ts";
import { PostgresServer } from "../system/postgres-server.ts";
import { Ledger } from "./ledger.ts";

const HOST = fileURLToPath(new URL("host/main.ts", import.meta.url));

export class Stage implements AsyncDisposable {
  readonly #resources = new AsyncDisposableStack();
  readonly fleet = this.#resources.use(new Fleet());
  readonly ledger = new Ledger();
  /** What the hosts have reported. */
  problems = "";

  async postgres(primary?: PostgresServer): Promise<PostgresServer> {
    return this.#resources.use(await PostgresServer.create(primary));
  }

  async host({ socket }: AgentProcess, store: string): Promise<ChildProcess> {
    const child = spawn(process.execPath, [HOST, socket, store]);
    this.#resources.defer(() => void child.kill("SIGKILL"));
    let output = "";
    for (const stream of [child.stdout, child.stderr]) {
      stream.on("data", (text) => {
        output += text;
        this.problems += text;
      });
    }
    const printed = async () => output;
    await eventually("the host", 60_000, printed, (text) => text.includes("hosting\n"));
    return child;
  }

  /** Starts payments through an agent, and resolves once they flow. */
  async caller({ socket }: AgentProcess): Promise<ActorConnection> {
    const node = this.#resources.use(await connect({ socket }));
    this.#resources.defer(() => this.ledger.stop());
    this.ledger.payThrough(node);
    await this.ledger.progress();
    return node;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#resources.disposeAsync();
  }
}

export async function end(child: ChildProcess, signal: NodeJS.Signals): Promise<void> {
  const exited = once(child, "exit");
  child.kill(signal);
  await exited;
}
