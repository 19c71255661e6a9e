import { createSocket } from "node:dgram";
import { once } from "node:events";
import * as http from "node:http";
import * as http2 from "node:http2";
import type { AddressInfo, Server } from "node:net";
import { decode, encode } from "dns-packet";
import { it, onTestFinished } from "vitest";
import { HostLookup } from "../../../transport/dns/host-lookup.ts";
import { createHttpListener } from "../../../transport/http/listener.ts";
import { request } from "../../support/fleet.ts";
import { eventually } from "../../support/polling.ts";
import { LocalPath } from "../http/local-path.ts";
import { LoopbackNetwork } from "../http/loopback-network.ts";

/** A network whose DNS server gives the present address for every name, for one second. */
async function networkWith(address: () => string): Promise<LoopbackNetwork> {
  const server = createSocket("udp4").on("message", (message, from) => {
    const { id, questions = [] } = decode(message);
    const answers = questions
      .filter(({ type }) => type === "A")
      .map(({ name }) => ({ type: "A" as const, name, ttl: 1, data: address() }));
    server.send(encode({ type: "response", id, questions, answers }), from.port, from.address);
  });
  await once(server.bind(0, "127.0.0.1"), "listening");
  onTestFinished(() => void server.close());
  const lookup = new HostLookup({
    hostsFile: "/dev/null",
    resolvConf: "/dev/null",
    servers: [`127.0.0.1:${server.address().port}`],
    system: async () => [],
    timeoutMs: 5_000,
  });
  return Object.assign(new LoopbackNetwork(), { lookup: (host: string) => lookup.find(host) });
}

it.each(["http", "h2c"] as const)("moves a busy %s pool with its DNS record", async (protocol) => {
  let port = 0;
  for (const address of ["127.0.0.2", "127.0.0.3"]) {
    const server: Server = protocol === "http" ? http.createServer() : http2.createServer();
    server.on("request", (_, response) => response.end(address));
    await once(server.listen(port, address), "listening");
    onTestFinished(() => void server.close());
    ({ port } = server.address() as AddressInfo);
  }
  let record = "127.0.0.2";
  const targets = new Map([["default/api", { host: "api.test", port }]]);
  const offered = { targets, protocols: new Map([["default/api", protocol]]), ports: [80] };
  const path = new LocalPath(offered, {}, undefined, await networkWith(() => record));
  const listener = await createHttpListener({
    host: "127.0.0.1",
    port: 0,
    mode: { kind: "proxy" },
    requests: path.requests,
    name: "proxy",
    report: () => {},
  });
  onTestFinished(() => listener.close().then(() => path.close()));
  const ask = async () => {
    const answer = await request({
      host: "127.0.0.1",
      port: listener.port,
      path: "http://api.mesh/",
    });
    if (answer.status !== 200) throw new Error(answer.text);
    return answer.text;
  };
  await eventually("the first address", 0, ask, (text) => text === record);
  record = "127.0.0.3";
  await eventually("the second address", 15_000, ask, (text) => text === record);
});
