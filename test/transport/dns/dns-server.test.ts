import { createSocket } from "node:dgram";
import { connect } from "node:net";
import { afterEach, describe, expect, it } from "vitest";
import { type AnswerDns, DnsServer } from "../../../transport/dns/dns-server.ts";
import { answerTo, askTcp, askUdp, portIn, question } from "./dns-fixture.ts";

const servers: DnsServer[] = [];
afterEach(async () => {
  await Promise.all(servers.splice(0).map((server) => server.close()));
});

async function open(answer: AnswerDns, host = "127.0.0.1", port = 0): Promise<DnsServer> {
  const server = await DnsServer.open(host, port, answer);
  servers.push(server);
  return server;
}

describe("a DNS server", () => {
  it("answers over UDP and TCP on one port, and several queries of a connection in order", async () => {
    const ways: string[] = [];
    const server = await open(async (message, transport) => {
      ways.push(transport);
      return answerTo(message, "127.77.0.1");
    });
    const port = portIn(server.address);
    expect((await askUdp(port, question("a.mesh"))).answers).toMatchObject([{ name: "a.mesh" }]);
    const answers = await askTcp(port, [question("b.mesh"), question("c.mesh")]);
    expect(answers.map(({ questions }) => questions?.[0]?.name)).toEqual(["b.mesh", "c.mesh"]);
    expect(ways).toEqual(["udp", "tcp", "tcp"]);
  });

  it("survives a client that disconnects in the middle of a message", async () => {
    const server = await open(async (message) => answerTo(message, "127.77.0.1"));
    const port = portIn(server.address);
    const client = connect({ port, host: "127.0.0.1" });
    await new Promise((resolve) => client.write(Buffer.from([0, 40, 1, 2]), resolve));
    client.resetAndDestroy();
    expect(await askTcp(port, [question("a.mesh")])).toHaveLength(1);
  });

  it("reports an address that is taken, even if only for UDP", async () => {
    const holder = createSocket("udp4");
    await new Promise<void>((resolve) => holder.bind(0, "127.0.0.1", resolve));
    const { port } = holder.address();
    await expect(open(async () => undefined, "127.0.0.1", port)).rejects.toMatchObject({
      short: "address_in_use",
      message: expect.stringContaining(`127.0.0.1:${port}`),
    });
    holder.close();
  });

  it.runIf(process.platform === "linux")("serves only programs on this host", async () => {
    let asked = 0;
    const answer: AnswerDns = async (message) => {
      asked += 1;
      return answerTo(message, "127.77.0.1");
    };
    // Another loopback address plays the other host.
    const address = "127.0.0.2";
    const server = await DnsServer.open("127.0.0.1", 0, answer, (client) => client !== address);
    servers.push(server);
    const port = portIn(server.address);
    const outsider = createSocket("udp4");
    await new Promise<void>((resolve) => outsider.bind(0, address, resolve));
    await new Promise((resolve) => outsider.send(question("a.mesh"), port, "127.0.0.1", resolve));
    const refused = connect({ port, host: "127.0.0.1", localAddress: address });
    await new Promise((resolve) => refused.once("close", resolve));
    expect((await askUdp(port, question("b.mesh"))).answers).toHaveLength(1);
    expect(asked).toBe(1);
    outsider.close();
  });
});
