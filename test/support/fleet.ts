/**
 * Real agents for integration tests: each is a process with its own data directory, socket and free
 * ports, driven through the command line and the local socket as a user would, and killed at the
 * end of the test whatever happened.
 */
import type { ChildProcess, SpawnOptions } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import * as http from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { Launched } from "./launched.ts";

export const CHECKOUT = fileURLToPath(new URL("../../cli/grapevine.js", import.meta.url));
/** Set by packaged-command.ts where vitest runs. */
export const CLI = process.env["GRAPEVINE_TEST_COMMAND"] ?? CHECKOUT;

export interface AgentProcess {
  readonly name: string;
  readonly child: ChildProcess;
  readonly pid: number;
  readonly id: string;
  readonly socket: string;
  readonly dataDir: string;
  readonly bind: string;
  readonly link: string;
  readonly proxy: string;
  readonly admin: string;
  readonly dns: string;
  /** Milliseconds from the start of the process to its ready line. */
  readonly readyMs: number;
  /** Everything it wrote to standard error so far. */
  log(): string;
  exited: Promise<number | null>;
}

export interface CommandResult {
  readonly code: number | null;
  readonly stdout: string;
  readonly stderr: string;
}

export class Fleet implements AsyncDisposable {
  readonly directory = mkdtempSync(join(tmpdir(), "grapevine-test-"));
  readonly #running = new Set<Launched>();
  readonly #servers = new Set<http.Server>();
  readonly #command: string;

  /** `command`: the file to run as `grapevine`, by default the packaged one in tests. */
  constructor(command = CLI) {
    this.#command = command;
  }

  async agent(
    name: string,
    options: {
      join?: string;
      args?: readonly string[];
      env?: Record<string, string>;
      dataDir?: string;
      /** `ulimit -n` for it. */
      descriptorsMax?: number;
      /** The address to listen on for other agents. */
      host?: string;
      /** Where its proxy listens; any free port by default. */
      proxy?: string;
      /** A prefix for the command, such as `ip netns exec NAME`. */
      within?: readonly string[];
    } = {},
  ): Promise<AgentProcess> {
    const socket = join(this.directory, `${name}.sock`);
    const dataDir = options.dataDir ?? join(this.directory, name);
    const startedAt = performance.now();
    const { host = "127.0.0.1", proxy = "127.0.0.1:0" } = options;
    const { descriptorsMax, within = [] } = options;
    const limited = ["sh", "-c", `ulimit -n ${descriptorsMax} && exec "$0" "$@"`];
    const launched = this.#run(
      [
        ...["agent", "--data-dir", dataDir, "--socket", socket, "--name", name],
        ...["--bind", `${host}:0`, "--link-bind", `${host}:0`, "--http-proxy", proxy],
        ...["--admin", "127.0.0.1:0"],
        ...(options.args?.includes("--dns") === true ? [] : ["--dns", "off"]),
        // No query may reach this machine's resolver, even if the agent mistakes a name for a foreign one.
        ...(options.args?.includes("--dns") === true && !options.args.includes("--dns-forward")
          ? ["--dns-forward", "off"]
          : []),
        ...(options.args?.includes("--identity") === true ? [] : ["--dev"]),
        ...(options.join === undefined ? [] : ["--join", options.join]),
        ...(options.args ?? []),
      ],
      options.env,
      descriptorsMax === undefined ? within : [...limited, ...within],
    );
    const { child, exited } = launched;
    const ready = await launched.ready();
    const field = (key: string) => new RegExp(`\\b${key}=(\\S+)`).exec(ready)?.[1] ?? "";
    return {
      name: field("name"),
      child,
      pid: Number(field("pid")),
      id: field("id"),
      socket,
      dataDir,
      bind: field("bind"),
      link: field("link"),
      proxy: field("proxy"),
      admin: field("admin"),
      dns: field("dns"),
      readyMs: performance.now() - startedAt,
      log: () => launched.stderr,
      exited,
    };
  }

  /** Starts any program, which ends with the fleet. */
  launch(program: readonly string[], options: SpawnOptions = {}): Launched {
    const launched = new Launched(program, options);
    this.#running.add(launched);
    void launched.exited.then(() => this.#running.delete(launched));
    return launched;
  }

  /** Runs one command against an agent and waits for its end. */
  async command(
    agent: AgentProcess | undefined,
    args: readonly string[],
    env: Record<string, string> = {},
  ): Promise<CommandResult> {
    const launched = this.#run(args, {
      ...(agent === undefined ? {} : { GRAPEVINE_SOCKET: agent.socket }),
      ...env,
    });
    const code = await launched.closed;
    const { stdout, stderr } = launched;
    return { code, stdout, stderr };
  }

  /** GET (or another method) on an agent's local API; the parsed body. */
  async api(agent: AgentProcess, method: string, path: string, body?: object): Promise<unknown> {
    const { text } = await request({
      socketPath: agent.socket,
      method,
      path,
      headers: { "content-type": "application/json" },
      ...(body === undefined ? {} : { body: JSON.stringify(body) }),
    });
    return text === "" ? undefined : JSON.parse(text);
  }

  /** An ordinary HTTP server on a free loopback port. */
  async server(handler: http.RequestListener): Promise<number> {
    const server = http.createServer(handler);
    this.#servers.add(server);
    await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
    const address = server.address();
    if (address === null || typeof address === "string") throw new Error("no port");
    return address.port;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const exits = [...this.#running].map(({ exited }) => exited);
    for (const { child } of this.#running) child.kill("SIGKILL");
    for (const server of this.#servers) server.closeAllConnections();
    for (const server of this.#servers) server.close();
    await Promise.all(exits);
    rmSync(this.directory, { recursive: true, force: true, maxRetries: 3 });
  }

  #run(
    args: readonly string[],
    env: Record<string, string> = {},
    within: readonly string[] = [],
  ): Launched {
    return this.launch([...within, process.execPath, this.#command, ...args], { env });
  }
}

export interface Answer {
  readonly status: number;
  readonly headers: http.IncomingHttpHeaders;
  readonly text: string;
}

/** One plain request, never retried. */
export function request(
  options: http.RequestOptions & { readonly body?: string },
): Promise<Answer> {
  return new Promise((resolve, reject) => {
    const outgoing = http.request(options, (response) => {
      let text = "";
      response.setEncoding("utf8").on("data", (part: string) => {
        text += part;
      });
      response.on("error", reject);
      response.on("end", () =>
        resolve({ status: response.statusCode ?? 0, headers: response.headers, text }),
      );
    });
    outgoing.on("error", reject);
    outgoing.end(options.body);
  });
}

/** A GET through an agent's proxy, as http_proxy makes programs send it. */
export function get(
  agent: AgentProcess,
  url: string,
  headers: Record<string, string> = {},
  connection?: http.Agent,
): Promise<Answer> {
  const [host, port] = agent.proxy.split(":");
  return request({
    host,
    port,
    path: url,
    headers: { host: new URL(url).host, ...headers },
    ...(connection === undefined ? {} : { agent: connection }),
  });
}
