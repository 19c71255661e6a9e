/** Runs commands and agents of any version in one directory, as a user who upgrades would. */
import { execFile } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { type AgentProcess, Fleet, get } from "../support/fleet.ts";
import { eventually } from "../support/polling.ts";
import { parsed } from "./facts.ts";
import type { Version } from "./releases.ts";

export interface Result {
  readonly code: number | null;
  readonly stdout: string;
  readonly stderr: string;
  /** Null unless the output is JSON. */
  readonly json: unknown;
}

export class User implements AsyncDisposable {
  /** For servers, requests to the API, and the directory. */
  readonly fleet = new Fleet();
  readonly #fleets = new Map<Version, Fleet>();

  path(name: string): string {
    return join(this.fleet.directory, name);
  }

  write(name: string, content: unknown): string {
    writeFileSync(this.path(name), typeof content === "string" ? content : JSON.stringify(content));
    return this.path(name);
  }

  /** An agent's data directory depends only on its name. */
  start(version: Version, name: string, ...args: readonly string[]): Promise<AgentProcess> {
    const fleet = this.#fleets.get(version) ?? new Fleet(version.command);
    this.#fleets.set(version, fleet);
    return fleet.agent(name, { dataDir: this.path(name), args });
  }

  /** Splits `line` at spaces, and runs it in the directory. */
  run(version: Version, line: string, agent?: AgentProcess): Promise<Result> {
    const GRAPEVINE_SOCKET = agent?.socket ?? this.path("agent.sock");
    return this.node([version.command, ...line.split(" ")], { GRAPEVINE_SOCKET });
  }

  /** Like `run`, but throws unless the command succeeds. */
  async must(version: Version, line: string, agent?: AgentProcess): Promise<Result> {
    const result = await this.run(version, line, agent);
    if (result.code === 0) return result;
    throw new Error(
      `${version.name}: ${line}: exit ${result.code}\n${result.stdout}${result.stderr}`,
    );
  }

  node(args: readonly string[], variables: Record<string, string> = {}): Promise<Result> {
    const env = { ...process.env, NO_COLOR: "1", GRAPEVINE_CA_PASSPHRASE: "", ...variables };
    const options = { cwd: this.fleet.directory, env, timeout: 120_000, maxBuffer: 2 ** 26 };
    return new Promise((resolve) => {
      const child = execFile(process.execPath, args, options, (_, stdout, stderr) =>
        resolve({ code: child.exitCode, stdout, stderr, json: parsed(stdout) }),
      );
    });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const fleet of [...this.#fleets.values(), this.fleet]) await fleet[Symbol.asyncDispose]();
  }
}

export async function stop(agent: AgentProcess): Promise<void> {
  agent.child.kill("SIGTERM");
  const code = await agent.exited;
  if (code !== 0) throw new Error(`${agent.name} ended with ${code}:\n${agent.log()}`);
}

/** Waits until a request through the agent gets this status. */
export async function answers(agent: AgentProcess, url: string, wanted = 200): Promise<void> {
  const ask = () => get(agent, url);
  await eventually(`${url} at ${agent.name}`, 20_000, ask, ({ status }) => status === wanted);
}
