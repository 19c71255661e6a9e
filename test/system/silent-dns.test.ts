/** Egress by name, on a host whose DNS server leaves some questions unanswered. */
import { createRequire } from "node:module";
import { expect, it } from "vitest";
import { Hosts } from "./hosts.ts";

const DNS_PACKET = JSON.stringify(createRequire(import.meta.url).resolve("dns-packet"));
/** DNS for one name, and a web server that tells which names have gone unanswered. */
const SERVERS = `const { decode, encode } = require(${DNS_PACKET});
  const unanswered = new Set();
  const dns = require("node:dgram").createSocket("udp4").on("message", (query, from) => {
    const { id, questions } = decode(query);
    const [{ name, type }] = questions;
    if (name.startsWith("silent")) return unanswered.add(name);
    const answers = type === "A" ? [{ name, type, data: "10.9.0.1" }] : [];
    dns.send(encode({ type: "response", id, questions, answers }), from.port, from.address);
  });
  const web = require("node:http").createServer(({ url }, response) =>
    response.end(url === "/unanswered" ? String(unanswered.size) : "hello"));
  dns.bind(53, "127.0.0.1", () => web.listen(8080, "10.9.0.1", () => console.log("ready")));`;

it.skipIf(process.getuid?.() !== 0)(
  "reaches a server by name while the lookups of other names hang",
  async () => {
    await using hosts = new Hosts("a");
    hosts.ip("a", "addr add 10.9.0.1/24 dev eth0");
    hosts.useDns("nameserver 127.0.0.1\noptions timeout:30 attempts:5\n");
    await hosts.evaluate("a", SERVERS);
    await hosts.start("a");
    const call = (name: string, seconds: string) => {
      const proxy = ["--noproxy", "", "-x", "127.0.0.1:15001"];
      return hosts.run("a", "curl", "-s", "-m", seconds, ...proxy, `http://${name}.test:8080/`);
    };
    expect(await call("first", "30")).toBe("hello");

    for (let at = 0; at < 8; at += 1) void call(`silent${at}`, "5");
    const unanswered = () => hosts.curl("a", "http://10.9.0.1:8080/unanswered");
    await hosts.until("lookups hang", 30_000, unanswered, (count) => Number(count) >= 2);
    expect(await call("second", "20")).toBe("hello");
  },
);
