/** `dns setup` on a booted host with systemd-resolved: which server is asked for which name. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { expect, it } from "vitest";
import { type HostFiles, planSetup, planUndo } from "../../cli/dns/resolvers.ts";
import { shellScript } from "../../cli/dns/steps.ts";
import { DebianHost, obstacle } from "./debian-host.ts";

/** Two servers that print each question, and answer that the name does not exist. */
const SERVERS = `for (const [who, host, port] of [["agent", "127.0.0.1", 15053], ["lan", "10.9.0.53", 53]]) {
  const socket = require("node:dgram").createSocket("udp4").bind(port, host, () => console.log());
  socket.on("message", (query, from) => {
    const labels = [];
    let at = 12;
    for (; query[at] > 0; at += query[at] + 1) labels.push(query.subarray(at + 1, at + 1 + query[at]));
    console.log(who, labels.join("."));
    const answer = Buffer.from(query.subarray(0, at + 5));
    [answer[2], answer[3], answer[11]] = [0x81, 0x83, 0];
    socket.send(answer, from.port, from.address);
  });
}`;
const LAN = `ip link add name eth0 up type veth peer name eth1 && ip link set eth1 up &&
  ip address add 10.9.0.53/24 dev eth0`;
const NAMES = { dns: { host: "127.0.0.1", port: 15_053 }, block: undefined, addresses: [] };

it.skipIf(obstacle() !== undefined)(
  "sends .mesh names, and no others, to the agent until it is undone",
  { timeout: 600_000 },
  async () => {
    await using host = await DebianHost.boot("systemd-resolved", "iproute2");
    const exists = (path: string) => existsSync(host.path(path));
    const files: HostFiles = {
      platform: "linux",
      exists,
      read: (path) => (exists(path) ? "" : undefined),
    };
    await host.run("sh", "-c", LAN);
    const [command = "", ...args] = [...host.within, process.execPath, "--eval", SERVERS];
    using servers = spawn(command, args, { stdio: ["ignore", "pipe", "inherit"] });
    let log = "";
    servers.stdout.on("data", (text: Buffer) => {
      log += text;
    });
    await once(servers.stdout, "data");
    const asked = async () => {
      log = "";
      const lookups = "getent hosts web.mesh.; getent hosts www.outside.test.; sleep 0.5";
      await host.run(
        "sh",
        "-c",
        `resolvectl dns eth0 10.9.0.53; resolvectl flush-caches; ${lookups}`,
      );
      return [...new Set(log.trim().split("\n"))].sort();
    };
    const routed = ["agent web.mesh", "lan www.outside.test"];
    const setup = shellScript(planSetup("systemd-resolved", NAMES, files).steps);
    for (const script of [setup, setup, "systemctl restart systemd-resolved; sleep 2"]) {
      await host.run("sh", "-ec", script);
      expect(await asked()).toEqual(routed);
    }
    await host.reboot();
    expect(await asked()).toEqual(routed);
    await host.run("sh", "-ec", shellScript(planUndo("systemd-resolved", files).steps));
    expect(await asked()).toEqual(["lan web.mesh", "lan www.outside.test"]);
    expect(await host.run("ip", "-brief", "link")).not.toContain("grapevine");
  },
);
