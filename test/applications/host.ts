/**
 * A host that calls services on another agent in every way described in docs/guides/applications.md. Names
 * are set up with the real command. All other ways run without name resolution, to test them in
 * isolation.
 */
import { execFile } from "node:child_process";
import { mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { isMissing, type Program } from "../programs/programs.ts";
import { type AgentProcess, Fleet } from "../support/fleet.ts";
import { eventually } from "../support/polling.ts";
import type { Client, Way } from "./document.ts";
import { PrivateResolver } from "./private-resolver.ts";
import { startGreeter, startPostgres, startRedis, UNUSED } from "./services.ts";

const ROOT = fileURLToPath(new URL("../..", import.meta.url));
const CLI = join(ROOT, "cli/grapevine.js");
/** It requires grpc-go. */
export const GO_MODULE = join(ROOT, "test/conformance/gateway-api");
/** No program listens at this address, so every query fails immediately. */
const NO_SERVERS = "nameserver 127.255.255.253\n";
/** Go compiles its standard library for the first program. */
const CLIENT_TIMEOUT_MS = 300_000;
/** The service port. */
const PROTOCOLS: Readonly<Record<string, string>> = { orders: "http", greeter: "grpc" };
const SERVICE_PORTS = { orders: 80, db: 5_432, cache: 6_379, greeter: 50_051 } as const;
type ServiceName = keyof typeof SERVICE_PORTS;

/** The command that runs a file, by language. */
const PROGRAMS: Readonly<Record<string, readonly [file: string, ...command: string[]]>> = {
  sh: ["client.sh", "sh", "-e"],
  python: ["client.py", "python3"],
  js: ["client.mjs", process.execPath],
  go: ["main.go", "go", "run"],
  java: ["Main.java", "java"],
  csharp: ["main.cs", "sh", fileURLToPath(new URL("run-csharp.sh", import.meta.url))],
};
/** What a client calls, besides its language. */
const NEEDS: Readonly<Record<string, readonly Program[]>> = {
  curl: ["curl"],
  psql: ["psql", "postgres"],
  "redis-cli": ["redis-cli", "redis-server"],
};

/** For `skipIf`: whether the client or its service is missing here. */
export function lacksProgram({ name }: Client): boolean {
  return isMissing(...(NEEDS[name] ?? []));
}

/** The name for the file with a client's code, and the command that runs it. */
export function commandOf({ language, code }: Client): [file: string, ...command: string[]] {
  const [file, ...command] = PROGRAMS[language] ?? ["", "false"];
  if (code.includes("google.golang.org/grpc")) command.splice(1, 0, "-C", GO_MODULE);
  return [file, ...command];
}

/** "yes" or "no", as in the table. Under `grapevine run`, a service must also know who has called. */
export function outcomeOf(printed: string, way: Way): string {
  if (!/hello from (?:orders|db|cache|greeter)/.test(printed)) return "no";
  const isKnown = printed.includes("/ns/default/sa/caller");
  return way !== "grapevine run" || isKnown ? "yes" : "without its identity";
}

export class ApplicationHost implements AsyncDisposable {
  readonly #fleet = new Fleet();
  readonly #resources = new AsyncDisposableStack();
  /** No other process uses 127.OCTET.…; forwards use OCTET + 100. */
  readonly #octet = 50 + (process.pid % 100);
  #named: PrivateResolver | undefined;
  #nameless: PrivateResolver | undefined;
  #agent: AgentProcess | undefined;

  static async start(): Promise<ApplicationHost> {
    const host = new ApplicationHost();
    try {
      await host.#start();
      return host;
    } catch (error) {
      await host[Symbol.asyncDispose]();
      throw error;
    }
  }

  /** The client's output, including errors. */
  async run(client: Client, way: Way, env: NodeJS.ProcessEnv = {}): Promise<string> {
    const { language, code } = client;
    const agent = this.#agent as AgentProcess;
    const [file, ...command] = commandOf(client);
    const folder = join(this.#fleet.directory, "clients");
    const path = join(folder, file);
    writeFileSync(path, way === "forward" ? this.#throughForwards(code) : code);
    const resolver = (way === "name" ? this.#named : this.#nameless) as PrivateResolver;
    const asInstance = ["run", "caller", "--port", "1", "--socket", agent.socket, "--"];
    // The script that builds a C# program hides from `grapevine run` that it is one.
    if (language === "csharp") asInstance.splice(1, 0, "--relay");
    const within = way === "grapevine run" ? [process.execPath, CLI, ...asInstance] : [];
    const proxy = { http_proxy: `http://${agent.proxy}`, NODE_USE_ENV_PROXY: "1" };
    return await output([...resolver.within, ...within, ...command, path], {
      ...process.env,
      ...(way === "proxy variable" ? proxy : {}),
      ...env,
    });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#fleet[Symbol.asyncDispose]();
    await this.#resources.disposeAsync();
  }

  async #start(): Promise<void> {
    const { directory } = this.#fleet;
    mkdirSync(join(directory, "clients"));
    symlinkSync(join(ROOT, "node_modules"), join(directory, "node_modules"));
    const far = await this.#fleet.agent("far");
    await this.#offer(far);
    const resolvers = ["named", "nameless"].map((name) =>
      PrivateResolver.start(join(directory, name), NO_SERVERS),
    );
    [this.#named, this.#nameless] = await Promise.all(resolvers);
    for (const resolver of [this.#named, this.#nameless]) {
      if (resolver !== undefined) this.#resources.use(resolver);
    }
    this.#agent = await this.#fleet.agent("near", {
      join: far.bind,
      args: ["--dns", `127.${this.#octet}.0.255:53`, "--vip", `127.${this.#octet}.0.0/16`],
      within: this.#named?.within ?? [],
    });
    await this.#learn(this.#agent);
    for (const [service, port] of Object.entries(SERVICE_PORTS)) {
      const listen = `${this.#forwardHost}:${port}`;
      await this.#fleet.api(this.#agent, "PUT", "/v1/forwards", { service, listen });
    }
    await this.#setUpNames(this.#agent);
  }

  get #forwardHost(): string {
    return `127.${this.#octet + 100}.0.1`;
  }

  /** Starts the services and registers them with the agent. */
  async #offer(agent: AgentProcess): Promise<void> {
    const { directory } = this.#fleet;
    const http = await this.#fleet.server(({ headers }, response) =>
      response.end(`hello from orders to ${headers["grapevine-caller"]}`),
    );
    const [db, cache, greeter] = await Promise.all([
      isMissing("postgres") ? UNUSED : startPostgres(),
      isMissing("redis-server", "redis-cli") ? UNUSED : startRedis(directory),
      startGreeter(),
    ]);
    for (const service of [db, cache, greeter]) this.#resources.defer(() => service.stop());
    const ports: Record<ServiceName, number> = {
      orders: http,
      db: db.port,
      cache: cache.port,
      greeter: greeter.port,
    };
    for (const [name, port] of Object.entries(ports)) {
      await this.#fleet.api(agent, "PUT", `/v1/services/default/${name}/_`, {
        ports: [{ port, servicePort: SERVICE_PORTS[name as ServiceName] }],
        protocol: PROTOCOLS[name] ?? "tcp",
      });
    }
  }

  async #learn(agent: AgentProcess): Promise<void> {
    await eventually(
      "the agent knows all services",
      10_000,
      async () => (await this.#fleet.api(agent, "GET", "/v1/services")) as readonly unknown[],
      (services) => services.length === Object.keys(SERVICE_PORTS).length,
    );
  }

  async #setUpNames({ socket }: AgentProcess): Promise<void> {
    const command = [process.execPath, CLI, "dns", "setup", "--socket", socket];
    const text = await output([...(this.#named?.within ?? []), ...command], process.env);
    if (!text.startsWith("resolv.conf forwards .mesh")) throw new Error(text);
  }

  #throughForwards(code: string): string {
    const names = Object.keys(SERVICE_PORTS).join("|");
    return code.replaceAll(new RegExp(`\\b(?:${names})\\.mesh\\b`, "g"), this.#forwardHost);
  }
}

function output([file = "", ...args]: readonly string[], env: NodeJS.ProcessEnv): Promise<string> {
  return new Promise((resolve) => {
    const options = { env, timeout: CLIENT_TIMEOUT_MS };
    execFile(file, args, options, (error, stdout, stderr) =>
      resolve(`${stdout}${stderr}${error === null ? "" : `\n${error.message}`}`),
    );
  });
}
