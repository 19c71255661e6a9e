/** The processes of one scenario: agents, hosts of accounts, and database servers. */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { fileURLToPath } from "node:url";
import { type ActorConnection, connect } from "../../index.ts";
import type { Rule, Verdict } from "../../observe/contract.ts";
import { type AgentProcess, Fleet } from "../support/fleet.ts";
import { eventually } from "../support/polling.ts";
import { PostgresServer } from "../system/postgres-server.ts";
import { ServerAddress } from "../system/server-address.ts";
import { Ledger } from "./ledger.ts";

const HOST = fileURLToPath(new URL("host/main.ts", import.meta.url));

export class Stage implements AsyncDisposable {
  readonly #resources = new AsyncDisposableStack();
  readonly fleet = this.#resources.use(new Fleet());
  readonly ledger = new Ledger();
  /** What the hosts have reported. */
  problems = "";

  async postgres(...origin: Parameters<typeof PostgresServer.create>): Promise<PostgresServer> {
    return this.#resources.use(await PostgresServer.create(...origin));
  }

  async addressOf(server: PostgresServer): Promise<ServerAddress> {
    return this.#resources.use(await ServerAddress.of(server));
  }

  /** Resolves once the verdict has a finding of this rule. */
  async finding(agent: AgentProcess, rule: Rule): Promise<void> {
    const verdict = () => this.fleet.api(agent, "GET", "/v1/mesh/verdict") as Promise<Verdict>;
    await eventually(`the finding ${rule}`, 30_000, verdict, ({ findings }) =>
      findings.some((each) => each.rule === rule),
    );
  }

  /** `until` is what the host prints once it has started, or has failed to. */
  async host({ socket }: AgentProcess, store: string, until = "hosting\n"): Promise<ChildProcess> {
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
    await eventually("the host", 60_000, printed, (text) => text.includes(until));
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
