/**
 * The processes of the demo: real agents, services and a client, started as a user would start
 * them. A process is ready once it prints a line. All are killed at the end; reaper.ts does so if
 * the demo itself is killed.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { createWriteStream, mkdtempSync, rmSync } from "node:fs";
import * as http from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";

/** Allows for slow and busy machines. */
const START_TIMEOUT_MS = 60_000;
const here = (file: string) => fileURLToPath(new URL(file, import.meta.url));

export interface DemoAgent {
  readonly name: string;
  readonly process: ChildProcess;
  readonly socket: string;
  readonly bind: string;
  readonly proxy: string;
  /** The address of its dashboard. */
  readonly admin: string;
}

export interface Service {
  readonly label: string;
  readonly process: ChildProcess;
}

/** Optional properties of a service instance. */
export interface ServiceOptions {
  /** URLs of the services that it calls for each request. */
  readonly calls?: readonly string[];
  readonly version?: string;
}

export class Processes {
  readonly #directory = mkdtempSync(join(tmpdir(), "grapevine-demo-"));
  readonly #running = new Set<ChildProcess>();
  readonly #reaper = spawn(process.execPath, [here("reaper.ts"), this.#directory], {
    stdio: ["pipe", "ignore", "ignore"],
    detached: true,
  });

  async agent(name: string, seed: DemoAgent | undefined, zone?: string): Promise<DemoAgent> {
    const socket = join(this.#directory, `${name}.sock`);
    const child = this.#spawn(name, here("../../cli/grapevine.js"), [
      "agent",
      "--dev",
      ...["--name", name, "--data-dir", join(this.#directory, name), "--socket", socket],
      ...["--bind", "127.0.0.1:0", "--link-bind", "127.0.0.1:0", "--http-proxy", "127.0.0.1:0"],
      ...["--admin", "127.0.0.1:0", "--dns", "off"],
      ...(zone === undefined ? [] : ["--zone", zone]),
      ...(seed === undefined ? [] : ["--join", seed.bind]),
    ]);
    const ready = await this.#firstLine(name, child);
    const field = (key: string) => new RegExp(`\\b${key}=(\\S+)`).exec(ready)?.[1] ?? "";
    return {
      name,
      process: child,
      socket,
      bind: field("bind"),
      proxy: `http://${field("proxy")}`,
      admin: `http://${field("admin")}`,
    };
  }

  /** Starts an instance of a service and registers it with the agent. */
  async service(
    name: string,
    agent: DemoAgent,
    { calls = [], version = "" }: ServiceOptions = {},
  ): Promise<Service> {
    const label = `${name}-${agent.name}`;
    const env = { http_proxy: agent.proxy };
    const child = this.#spawn(label, here("service.ts"), [label, ...calls], env);
    const port = Number(/port=(\d+)/.exec(await this.#firstLine(label, child))?.[1]);
    await local(agent, "PUT", `/v1/services/default/${name}/${label}`, {
      ports: [{ port }],
      protocol: "http",
      version,
    });
    return { label, process: child };
  }

  /** Starts a process that hosts carts on the agent. All share one SQLite file. */
  async cartHost(agent: DemoAgent): Promise<ChildProcess> {
    const name = `carts-${agent.name}`;
    const store = join(this.#directory, "actors.db");
    const child = this.#spawn(name, here("cart-host.ts"), [agent.socket, store]);
    await this.#firstLine(name, child);
    return child;
  }

  shoppers(agent: DemoAgent, carts: number, pauseMs: number, onLine: (line: string) => void): void {
    const args = [agent.socket, String(carts), String(pauseMs)];
    const child = this.#spawn("shoppers", here("shoppers.ts"), args);
    createInterface({ input: child.stdout as NodeJS.ReadableStream }).on("line", onLine);
  }

  client(
    agent: DemoAgent,
    url: string,
    rate: number,
    onLine: (line: string) => void,
  ): ChildProcess {
    const child = this.#spawn("client", here("client.ts"), [agent.proxy, url, String(rate)]);
    createInterface({ input: child.stdout as NodeJS.ReadableStream }).on("line", onLine);
    return child;
  }

  /** Kills remaining processes and removes all files. Idempotent. */
  stop(): void {
    for (const child of this.#running) child.kill("SIGKILL");
    rmSync(this.#directory, { recursive: true, force: true, maxRetries: 3 });
  }

  #spawn(
    name: string,
    file: string,
    args: readonly string[],
    env: Record<string, string> = {},
  ): ChildProcess {
    const child = spawn(process.execPath, [file, ...args], {
      stdio: ["pipe", "pipe", "pipe"],
      env: { ...process.env, ...env },
    });
    child.stderr?.pipe(createWriteStream(join(this.#directory, `${name}.log`)));
    this.#running.add(child);
    this.#reaper.stdin.write(`${child.pid}\n`);
    child.on("exit", () => {
      this.#running.delete(child);
      this.#reaper.stdin.write(`${child.pid} gone\n`);
    });
    return child;
  }

  #firstLine(name: string, child: ChildProcess): Promise<string> {
    return new Promise((resolve, reject) => {
      const errors: string[] = [];
      child.stderr?.on("data", (text) => errors.push(String(text)));
      const timer = setTimeout(
        () => reject(new Error(`${name} was not ready within ${START_TIMEOUT_MS} ms`)),
        START_TIMEOUT_MS,
      );
      child.once("exit", (code) => {
        clearTimeout(timer);
        reject(new Error(`${name} exited with ${code} before it was ready: ${errors.join("")}`));
      });
      createInterface({ input: child.stdout as NodeJS.ReadableStream }).once("line", (line) => {
        clearTimeout(timer);
        resolve(line);
      });
    });
  }
}

/** Sends a request to an agent's local API; rejects with the agent's error message. */
export function local(
  agent: DemoAgent,
  method: string,
  path: string,
  body?: object,
): Promise<unknown> {
  return new Promise((resolve, reject) => {
    const request = http.request(
      { socketPath: agent.socket, method, path, headers: { "content-type": "application/json" } },
      (response) => {
        let text = "";
        response.setEncoding("utf8").on("data", (part) => {
          text += part;
        });
        response.on("end", () => {
          if ((response.statusCode ?? 500) < 300)
            resolve(text === "" ? undefined : JSON.parse(text));
          else reject(new Error(`${method} ${path} at ${agent.name}: ${text}`));
        });
      },
    );
    request.on("error", reject);
    request.end(body === undefined ? undefined : JSON.stringify(body));
  });
}
