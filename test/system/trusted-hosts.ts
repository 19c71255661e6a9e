import { randomInt } from "node:crypto";
import { cpSync, rmSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { NodeStatus } from "../../agent/api/status.ts";
import type { Verdict } from "../../observe/contract.ts";
import { grapevine } from "../cli/terminal.ts";
import { CLI, Fleet, request } from "../support/fleet.ts";
import type { Launched } from "../support/launched.ts";
import { eventually } from "../support/polling.ts";

/** For conditions that hold within seconds on an idle machine. */
const PATIENCE_MS = 120_000;
export const OPERATOR = "operator";
const PORTS = { bind: 17_946, link: 17_947, proxy: 17_948 };

export interface Output {
  readonly code: number | null;
  /** Standard output, and then standard error. */
  readonly text: string;
  readonly stdout: string;
}

export interface Member {
  readonly name: string;
  readonly id: string;
  readonly status: string;
  readonly region: string;
  readonly certificateExpiresAt: string | null;
}

export class TrustedHosts implements AsyncDisposable {
  readonly #fleet = new Fleet();
  readonly #network = `127.${randomInt(80, 250)}.${randomInt(256)}`;
  readonly #numbers = new Map<string, number>();
  readonly #agents = new Map<string, Launched>();
  #isDisposed = false;

  pathOf(name: string): string {
    return join(this.#fleet.directory, name);
  }

  /** Replaces a file or a folder with a copy of another, as a backup or its restore does. */
  copy(from: string, to: string): void {
    rmSync(this.pathOf(to), { recursive: true, force: true });
    cpSync(this.pathOf(from), this.pathOf(to), { recursive: true });
  }

  /** HOST:PORT of its control plane. */
  addressOf(host: string): string {
    return `${this.#ipOf(host)}:${PORTS.bind}`;
  }

  /** Runs `grapevine LINE` to its end, in this process. */
  async attempt(host: string, line: string): Promise<Output> {
    const options = { env: this.#settingsOf(host), folder: this.#fleet.directory, columns: 200 };
    const { code, out, err } = await grapevine(wordsOf(line), options);
    return { code, text: out + err, stdout: out };
  }

  /** Like attempt, but throws unless it succeeds. Returns its standard output. */
  async run(host: string, line: string): Promise<string> {
    const { code, text, stdout } = await this.attempt(host, line);
    if (code !== 0) throw new Error(`${host}: grapevine ${line} ended with ${code}:\n${text}`);
    return stdout;
  }

  /** Resolves with undefined once the agent is ready, or with its output if it ends before. */
  async launch(
    host: string,
    args = "",
    env: Record<string, string> = {},
    cli = CLI,
  ): Promise<Output | undefined> {
    const agent = this.#fleet.launch([process.execPath, cli, "agent", ...wordsOf(args)], {
      cwd: this.#fleet.directory,
      env: { ...this.#settingsOf(host), ...env },
    });
    this.#agents.set(host, agent);
    return await agent.ready().then(
      () => undefined,
      () => ({
        code: agent.child.exitCode,
        text: agent.stdout + agent.stderr,
        stdout: agent.stdout,
      }),
    );
  }

  async start(...launch: Parameters<TrustedHosts["launch"]>): Promise<void> {
    const failure = await this.launch(...launch);
    if (failure !== undefined) throw new Error(`${launch[0]} did not start:\n${failure.text}`);
  }

  async stop(host: string, signal: NodeJS.Signals = "SIGTERM"): Promise<void> {
    this.#agents.get(host)?.child.kill(signal);
    await this.exitOf(host);
  }

  async exitOf(host: string): Promise<void> {
    await this.#agents.get(host)?.closed;
  }

  /** Of the agent's latest start. */
  logOf(host: string): string {
    return this.#agents.get(host)?.stderr ?? "";
  }

  /** Signs the host's request with these flags, and starts its agent. */
  async certify(host: string, flags: string, args = ""): Promise<void> {
    await this.run(host, `identity request --name ${host} -o ${host}.req`);
    await this.run(OPERATOR, `ca sign ${host}.req ${flags} -o ${host}.crt`);
    await this.run(host, `identity install ${host}.crt`);
    await this.start(host, args);
  }

  async get<Body>(host: string, path: string): Promise<Body> {
    return JSON.parse(
      (await request({ socketPath: this.pathOf(`${host}.sock`), path })).text,
    ) as Body;
  }

  status(host: string): Promise<NodeStatus> {
    return this.get(host, "/v1/status");
  }

  members(host: string): Promise<readonly Member[]> {
    return this.get(host, "/v1/members");
  }

  async alive(host: string): Promise<string[]> {
    const members = await this.members(host);
    return members
      .filter(({ status }) => status === "alive")
      .map(({ name }) => name)
      .sort();
  }

  /** Title, reason and remedy of each finding. */
  async findings(host: string): Promise<string> {
    const { findings } = await this.get<Verdict>(host, "/v1/mesh/verdict");
    return findings.map(({ title, reason, remedy }) => `${title}. ${reason} ${remedy}`).join("\n");
  }

  /** Registers an instance of shop/web, which answers with the host's name. */
  async serve(host: string): Promise<void> {
    const port = await this.#fleet.server((_request, response) => response.end(host));
    await this.run(host, `register shop/web --port ${port}`);
  }

  /** Asks shop/web through the host's proxy; returns the status and the body, or the error. */
  async call(host: string): Promise<string> {
    const target = { host: this.#ipOf(host), port: PORTS.proxy, path: "http://web.shop.mesh/" };
    try {
      // A POST is not repeated once it was sent, so a broken link shows.
      const { status, text } = await request({
        ...target,
        method: "POST",
        headers: { host: "web.shop.mesh" },
        agent: false,
      });
      return `${status} ${text.trim()}`;
    } catch (error) {
      return String(error);
    }
  }

  /** Calls without a pause. The function that it returns stops, and resolves with the count of each result. */
  load(host: string): () => Promise<Record<string, number>> {
    const results: Record<string, number> = {};
    let isOver = false;
    const callers = [1, 2].map(async () => {
      do {
        const result = await this.call(host);
        results[result] = (results[result] ?? 0) + 1;
        await sleep(10);
      } while (!isOver && !this.#isDisposed);
    });
    return async () => {
      isOver = true;
      await Promise.all(callers);
      return results;
    };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isDisposed = true;
    await this.#fleet[Symbol.asyncDispose]();
  }

  #ipOf(host: string): string {
    const number = this.#numbers.get(host) ?? this.#numbers.size + 1;
    this.#numbers.set(host, number);
    return `${this.#network}.${number}`;
  }

  #settingsOf(host: string): Record<string, string> {
    const ip = this.#ipOf(host);
    return {
      GRAPEVINE_DATA_DIR: this.pathOf(`${host}.data`),
      GRAPEVINE_SOCKET: this.pathOf(`${host}.sock`),
      GRAPEVINE_BIND: this.addressOf(host),
      GRAPEVINE_LINK_BIND: `${ip}:${PORTS.link}`,
      GRAPEVINE_HTTP_PROXY: `${ip}:${PORTS.proxy}`,
      GRAPEVINE_ADMIN: "off",
      GRAPEVINE_DNS: "off",
      GRAPEVINE_DATA_THREADS: process.env["GRAPEVINE_DATA_THREADS"] ?? "0",
      XDG_CONFIG_HOME: this.pathOf("config"),
      NO_COLOR: "1",
    };
  }
}

/** Single quotes are removed, as by a shell. */
function wordsOf(line: string): string[] {
  return line.replaceAll("'", "").match(/\S+/g) ?? [];
}

export async function until<Value>(
  what: string,
  ask: () => Promise<Value> | Value,
  isRight: (value: Value) => boolean,
): Promise<Value> {
  return (await eventually(what, PATIENCE_MS, ask, isRight, 100)).value;
}
