/**
 * Agents with the default addresses, each on a host of its own: a network namespace with its own
 * /etc/hosts, joined to the others by a bridge. The hosts start without an address.
 */
import { type ChildProcess, execFile, execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { type AgentProcess, CLI, Fleet } from "../support/fleet.ts";
import { eventually } from "../support/polling.ts";

const PASSPHRASE = { GRAPEVINE_CA_PASSPHRASE: "" };
const SERVICE = `require("node:http").createServer(({ url, headers }, response) =>
  response.end(url === "/caller" ? headers["x-forwarded-for"] : "hello"))
  .listen(8080, "127.0.0.1", () => console.log("ready"))`;
/** Names are looked up in the hosts file alone, unless a test has a DNS server of its own. */
const MOUNT = `mount --bind "$0/hosts" /etc/hosts && mount --bind "$0/nsswitch" /etc/nsswitch.conf &&
  { [ ! -e "$0/resolv" ] || mount --bind "$0/resolv" /etc/resolv.conf; }`;
const nsswitch = (sources: string) => `passwd: files\ngroup: files\nhosts: ${sources}\n`;

let networks = 0;

export class Hosts implements AsyncDisposable {
  readonly fleet = new Fleet();
  readonly #prefix = `gvhosts${process.pid}-${++networks}`;
  readonly #made: string[] = [];
  #authority: Promise<unknown> | undefined;

  constructor(...names: readonly string[]) {
    writeFileSync(this.#file("nsswitch"), nsswitch("files"));
    this.resolve({});
    for (const name of ["hub", ...names]) {
      execFileSync("ip", ["netns", "add", this.#network(name)]);
      this.#made.push(this.#network(name));
      this.ip(name, "link set lo up");
    }
    this.ip("hub", "link add name hub up type bridge");
    for (const name of names) {
      this.ip(
        "hub",
        `link add name to-${name} type veth peer name eth0 netns ${this.#network(name)}`,
      );
      this.ip("hub", `link set to-${name} master hub up`);
      this.ip(name, "link set eth0 up");
    }
  }

  ip(host: string, ...commands: readonly string[]): void {
    execFileSync("ip", ["-n", this.#network(host), "-batch", "-"], { input: commands.join("\n") });
  }

  /** Sets the addresses of names for all hosts. */
  resolve(names: Readonly<Record<string, readonly string[]>>): void {
    const lines = Object.entries(names).flatMap(([name, all]) =>
      all.map((ip) => `${ip} ${name}\n`),
    );
    writeFileSync(this.#file("hosts"), `127.0.0.1 localhost\n${lines.join("")}`);
  }

  /** Programs that start from now on use DNS, with this resolv.conf. */
  useDns(resolvConf: string): void {
    writeFileSync(this.#file("nsswitch"), nsswitch("files dns"));
    writeFileSync(this.#file("resolv"), resolvConf);
  }

  /** Runs a script on a host; resolves on its first output. */
  async evaluate(host: string, script: string): Promise<void> {
    await this.#spawn(host, "--eval", script);
  }

  /** `as` is the host whose identity the agent uses, if not its own. */
  async start(host: string, flags: readonly string[] = [], as = host): Promise<AgentProcess> {
    const [ca, identity] = [this.#file("ca"), this.#file(`${as}.id`)];
    const run = (...args: string[]) => this.fleet.command(undefined, ["ca", ...args], PASSPHRASE);
    this.#authority ??= run("init", ca, "--trust-domain", "test.example");
    await this.#authority;
    if (as === host)
      await run("issue", "--ca", ca, "--name", host, "--any-service", "-o", identity);
    const socket = this.#file(`${host}.sock`);
    const places = ["--identity", identity, "--data-dir", this.#file(host), "--socket", socket];
    const child = await this.#spawn(host, CLI, "agent", ...places, ...flags);
    return { name: host, child, socket } as AgentProcess;
  }

  /** Offers a service that is named after the host. */
  async serve(agent: AgentProcess): Promise<void> {
    await this.evaluate(agent.name, SERVICE);
    const ports = [{ port: 8080 }];
    await this.fleet.api(agent, "PUT", `/v1/services/default/${agent.name}/one`, { ports });
  }

  /** The body that a program on the host gets for a URL, through the proxy if it is in the mesh. */
  async curl(host: string, url: string): Promise<string> {
    const proxy = url.includes(".mesh") ? "127.0.0.1:15001" : "";
    const curl = ["curl", "-s", "-m", "2", "--noproxy", "", "-x", proxy, url];
    const command = ["netns", "exec", this.#network(host), ...curl];
    return (await promisify(execFile)("ip", command).catch(() => ({ stdout: "" }))).stdout;
  }

  /** Runs a command on a host, and returns its output. */
  async run(host: string, ...command: readonly string[]): Promise<string> {
    const within = ["netns", "exec", this.#network(host), ...command];
    return (await promisify(execFile)("ip", within).catch(() => ({ stdout: "" }))).stdout;
  }

  async calls(from: string, to: string, withinMs: number): Promise<void> {
    const call = () => this.curl(from, `http://${to}.mesh/`);
    await this.until(`${from} calls ${to}`, withinMs, call, (text) => text === "hello");
  }

  /** Waits until the agent lists exactly these members, each as "NAME STATE ADDRESS". */
  async lists(agent: AgentProcess, withinMs: number, ...expected: string[]): Promise<void> {
    const read = async () => {
      const members = await this.fleet.api(agent, "GET", "/v1/members");
      const rows = members as { name: string; status: string; bind: string }[];
      return rows
        .map(({ name, status, bind }) => `${name} ${status} ${bind}`)
        .sort()
        .join();
    };
    await this.until(`${agent.name} lists them`, withinMs, read, (all) => all === expected.join());
  }

  /** Polls at a pace that leaves the processors to the agents. */
  async until(
    what: string,
    ms: number,
    read: () => Promise<string>,
    holds: (text: string) => boolean,
  ) {
    return (await eventually(what, ms, read, holds, 250)).value;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.fleet[Symbol.asyncDispose]();
    for (const network of this.#made) execFileSync("ip", ["netns", "del", network]);
  }

  /** Starts Node on a host; resolves on its first output. */
  async #spawn(host: string, ...args: readonly string[]): Promise<ChildProcess> {
    const shell = ["sh", "-c", `${MOUNT} && exec "$@"`, this.fleet.directory];
    const within = ["ip", "netns", "exec", this.#network(host), ...shell];
    const launched = this.fleet.launch([...within, process.execPath, ...args]);
    await launched.printed(/^.|\n/);
    return launched.child;
  }

  #network(host: string): string {
    return `${this.#prefix}-${host}`;
  }

  #file(name: string): string {
    return join(this.fleet.directory, name);
  }
}
