/**
 * Tests the Debian package on a clean host, from installation to removal. Programs on the host call
 * a service on another agent, from which a restarted agent must learn about it.
 */
import { type ChildProcess, execFile, execFileSync, spawn } from "node:child_process";
import {
  appendFileSync,
  copyFileSync,
  existsSync,
  readdirSync,
  readFileSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import manifest from "../../package.json" with { type: "json" };
import { brokenLinks } from "../packaging/links.ts";
import { type AgentProcess, Fleet } from "../support/fleet.ts";
import { eventually } from "../support/polling.ts";
import { DebianHost, obstacle } from "./debian-host.ts";
import type { LoadReport } from "./load.ts";

const why = obstacle();
if (why !== undefined) {
  process.stderr.write(`NOT TESTED: the Debian package on a booted host, because ${why}\n`);
}

const ARCHITECTURE = process.arch === "x64" ? "amd64" : process.arch;
const PROXY = "127.0.0.1:15001";
const GATEWAY = "127.0.0.1:8088";
const WAIT_MS_MAX = 3_000;
const SERVICE = `require("node:http")
  .createServer((request, response) => response.end("hello"))
  .listen(8080, "127.0.0.1", () => console.log("ready"))`;
const GATEWAY_POLICIES = `
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: { name: edge }
spec:
  gatewayClassName: grapevine
  listeners: [{ name: http, protocol: HTTP, port: 8088 }]
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: { name: all }
spec:
  parentRefs: [{ name: edge }]
  rules: [{ backendRefs: [{ name: elsewhere, port: 80 }] }]
`;

describe.skipIf(why !== undefined)("the Debian package", () => {
  const fleet = new Fleet();
  const children: ChildProcess[] = [];
  let host: DebianHost;
  let elsewhere: AgentProcess;

  beforeAll(async () => {
    const build = ["packaging/main.ts", `linux-${process.arch}`];
    const [, booted] = await Promise.all([
      promisify(execFile)(process.execPath, build),
      DebianHost.boot(),
    ]);
    host = booted;
  }, 600_000);
  afterAll(async () => {
    for (const child of children) child.kill("SIGKILL");
    await fleet[Symbol.asyncDispose]();
    await host?.[Symbol.asyncDispose]();
  });

  /** Starts Node in the host's network; resolves on its first output. */
  async function startBeside(...args: readonly string[]): Promise<ChildProcess> {
    const [command = "", ...rest] = [...host.within, process.execPath, ...args];
    const child = spawn(command, rest, { stdio: ["pipe", "pipe", "inherit"] });
    children.push(child);
    await new Promise((resolve) => child.stdout.once("readable", resolve));
    return child;
  }

  /** Calls the service through the host's agent, a hundred times per second, during `work`. */
  async function whileCalling(work: () => Promise<unknown>, at = PROXY): Promise<LoadReport> {
    const load = await startBeside("test/system/load.ts", at, "http://elsewhere.mesh/");
    try {
      await work();
    } finally {
      load.stdin?.end();
    }
    const output = await load.stdout?.toArray();
    return JSON.parse(
      Buffer.concat(output ?? [])
        .toString()
        .split("\n")[1] ?? "",
    ) as LoadReport;
  }

  function install(version: string): Promise<string> {
    const file = `grapevine_${version}_${ARCHITECTURE}.deb`;
    copyFileSync(join("build", file), host.path(`root/${file}`));
    return host.run("dpkg", "--install", `/root/${file}`);
  }

  it("installs, and does not start without an identity", async () => {
    await install(manifest.version);
    expect(await host.run("grapevine", "version")).toContain(manifest.version);
    expect(await host.run("systemctl", "is-enabled", "grapevine")).toBe("enabled");
    expect(await host.run("systemctl", "list-units", "--no-legend", "grapevine*")).toBe("");
  });

  it("has the manual and the alert rules, like the archive, and their links work", () => {
    const archive = `build/grapevine-${manifest.version}-linux-${process.arch}`;
    for (const folder of [archive, `build/debian-${ARCHITECTURE}/usr/share/doc/grapevine`]) {
      expect(existsSync(join(folder, "telemetry/alerts.yaml"))).toBe(true);
      expect(brokenLinks(folder)).toEqual([]);
    }
  });

  it("starts as its own user once it has an identity, and notifies systemd when ready", async () => {
    const file = (name: string) => join(fleet.directory, name);
    const pass = { GRAPEVINE_CA_PASSPHRASE: "" };
    const ca = (...args: readonly string[]) => fleet.command(undefined, ["ca", ...args], pass);
    await ca("init", file("ca"), "--trust-domain", "test.example");
    for (const name of ["here", "elsewhere"]) {
      const rights = ["--any-service", "--policies", "*/*", "--gateways", "*/*"];
      await ca("issue", "--ca", file("ca"), "--name", name, ...rights, "-o", file(`${name}.id`));
    }
    const args = ["--identity", file("elsewhere.id")];
    elsewhere = await fleet.agent("elsewhere", { args, within: host.within });
    await startBeside("--eval", SERVICE);
    const ports = [{ port: 8080 }];
    await fleet.api(elsewhere, "PUT", "/v1/services/default/elsewhere/_", { ports });

    copyFileSync(file("here.id"), host.path("root/here.id"));
    const owned = ["--owner=grapevine", "--group=grapevine", "--mode=600"];
    await host.run("install", ...owned, "/root/here.id", "/etc/grapevine/identity");
    const settings = [
      "bind: 127.0.0.1:7946",
      "linkBind: 127.0.0.1:7947",
      `join: ["${elsewhere.bind}"]`,
      "dns: 127.0.0.1:53",
      "",
    ];
    appendFileSync(host.path("etc/grapevine/agent.yaml"), settings.join("\n"));
    await host.run("systemctl", "start", "grapevine");
    const { failures } = await whileCalling(async () => {});
    expect(failures).toEqual({});
    const pid = await host.run("systemctl", "show", "--value", "--property=MainPID", "grapevine");
    expect(await host.run("stat", "--format=%U", `/proc/${pid}`)).toBe("grapevine");
  });

  /** Calls the service by name, with nothing but the shell of the base system. */
  function callByName(): Promise<string> {
    const request = "GET / HTTP/1.0\\r\\nHost: elsewhere.mesh\\r\\n\\r\\n";
    const script = `exec 3<>/dev/tcp/elsewhere.mesh/80; printf '${request}' >&3; cat <&3`;
    return host.run("bash", "-c", script);
  }

  it("lets programs reach services by name after `grapevine dns setup`", async () => {
    await host.run("grapevine", "dns", "setup");
    expect(await host.run("getent", "hosts", "elsewhere.mesh")).toMatch(/^127\.77\./);
    expect(await callByName()).toMatch(/^HTTP\/1\.1 200 .*\nhello$/s);
  });

  it("can be checked while the agent is stopped", async () => {
    const file = "/etc/grapevine/agent.yaml";
    const check = () => host.run("grapevine", "agent", "--config", file, "--check");
    await host.run("systemctl", "stop", "grapevine");
    expect(await check()).toBe("no problems found");
    await host.run("sed", "--in-place=.old", "s/^httpProxy:.*/httpProxy: off/", file);
    await expect(check()).rejects.toMatchObject({
      stdout: expect.stringMatching(/^httpProxy is off, but grapevine\.socket listens on .*\n$/),
    });
    await host.run("mv", `${file}.old`, file);
    await host.run("systemctl", "start", "grapevine");
  });

  it("can be upgraded without disturbing programs that call another host", async () => {
    const version = `${manifest.version}+next`;
    const tree = `build/debian-${ARCHITECTURE}`;
    const control = join(tree, "DEBIAN/control");
    writeFileSync(
      control,
      readFileSync(control, "utf8").replace(/^(Version: ).*/m, `$1${version}`),
    );
    // Its own agent.yaml changes, too, and the host's has been edited.
    appendFileSync(join(tree, "usr/lib/grapevine/agent.yaml"), "# A new setting\n");
    const edited = readFileSync(host.path("etc/grapevine/agent.yaml"), "utf8");
    const file = `build/grapevine_${version}_${ARCHITECTURE}.deb`;
    execFileSync("dpkg-deb", ["--root-owner-group", "-Znone", "--build", tree, file]);
    const report = await whileCalling(() => install(version));
    expect(report.failures).toEqual({});
    expect(report.requests).toBeGreaterThan(50);
    expect(report.slowestMs).toBeLessThan(WAIT_MS_MAX);
    expect(await host.run("dpkg-query", "--show", "grapevine")).toContain(version);
    expect(readFileSync(host.path("etc/grapevine/agent.yaml"), "utf8")).toBe(edited);
  });

  it("restarts after a crash", async () => {
    const { slowestMs } = await whileCalling(() =>
      host.run("systemctl", "kill", "--signal=KILL", "grapevine"),
    );
    expect(slowestMs).toBeLessThan(WAIT_MS_MAX);
    expect((await whileCalling(async () => {})).failures).toEqual({});
  });

  it("restarts after a reboot", async () => {
    expect(readdirSync(host.path("var/cache/grapevine"))).not.toEqual([]);
    await host.reboot();
    expect((await whileCalling(async () => {})).failures).toEqual({});
    expect(await callByName()).toContain("hello");
  });

  /** Each data thread opens a link of its own, with its first request. */
  async function countLinks(): Promise<number> {
    const port = Number(elsewhere.link.split(":")[1]).toString(16).toUpperCase().padStart(4, "0");
    const sockets = await host.run("cat", "/proc/net/tcp");
    return sockets.match(new RegExp(` 0100007F:${port} 01 `, "g"))?.length ?? 0;
  }

  it("serves its socket and a Gateway in both of two data threads", async () => {
    writeFileSync(host.path("root/edge.yaml"), GATEWAY_POLICIES);
    await host.run("grapevine", "policy", "apply", "-f", "/root/edge.yaml");
    const settings = 'dataThreads: 2\nlabels: { gateway: "true" }\n';
    appendFileSync(host.path("etc/grapevine/agent.yaml"), settings);
    for (const listener of [PROXY, GATEWAY]) {
      await host.run("systemctl", "restart", "grapevine");
      expect(await countLinks()).toBe(0);
      const bothServe = () => eventually("two links", 30_000, countLinks, (links) => links === 2);
      expect((await whileCalling(bothServe, listener)).failures).toEqual({});
    }
  });

  it("needs nothing but an invite", async () => {
    const file = (name: string) => join(fleet.directory, name);
    const must = async (agent: AgentProcess | undefined, line: string) => {
      const { code, stderr } = await fleet.command(agent, line.split(" "));
      expect(code, stderr).toBe(0);
    };
    const rights = `--ca ${file("ca")} --any-service`;
    await must(elsewhere, `identity request -o ${file("issuer.req")}`);
    await must(
      undefined,
      `ca sign ${file("issuer.req")} ${rights} --issuer new -o ${file("issuer.crt")}`,
    );
    await must(elsewhere, `identity install ${file("issuer.crt")}`);
    await must(
      undefined,
      `ca invite --name new ${rights} --join ${elsewhere.bind} -o ${file("invite")}`,
    );
    await host.run("systemctl", "stop", "grapevine.socket", "grapevine");
    await host.run("rm", "-r", "/etc/grapevine/identity", "/var/lib/grapevine");
    copyFileSync(file("invite"), host.path("root/invite"));
    await host.run(
      "install",
      "--owner=grapevine",
      "--mode=600",
      "/root/invite",
      "/etc/grapevine/invite",
    );
    await host.run("systemctl", "start", "grapevine");
    await host.run("rm", "/etc/grapevine/invite");
    await host.run("systemctl", "restart", "grapevine");
    expect(await host.run("grapevine", "status")).toContain("signed by the issuer elsewhere");
  });

  it("leaves nothing behind when it is purged", async () => {
    await host.run("dpkg", "--purge", "grapevine");
    const own = ["etc", "run", "usr/lib", "var/cache", "var/lib"];
    const places = own.map((folder) => `${folder}/grapevine`);
    expect(places.filter((place) => existsSync(host.path(place)))).toEqual([]);
    expect(await host.run("systemctl", "list-units", "--no-legend", "grapevine*")).toBe("");
  });
});
