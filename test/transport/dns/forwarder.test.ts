import { setTimeout as sleep } from "node:timers/promises";
import * as dnsPacket from "dns-packet";
import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import type { HostPort } from "../../../transport/addresses.ts";
import { type AnswerDns, DnsServer } from "../../../transport/dns/dns-server.ts";
import { Forwarder } from "../../../transport/dns/forwarder.ts";
import { until } from "../../support/polling.ts";
import { answerTo, portIn, question } from "./dns-fixture.ts";

const TIMEOUT_MS = 50;
const servers: DnsServer[] = [];
beforeEach(() => void vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] }));
afterEach(async () => {
  vi.useRealTimers();
  await Promise.all(servers.splice(0).map((server) => server.close()));
});

async function upstream(answer: AnswerDns): Promise<HostPort> {
  const server = await DnsServer.open("127.0.0.1", 0, answer);
  servers.push(server);
  return { host: "127.0.0.1", port: portIn(server.address) };
}

/** Time passes only once it has been asked, so that no other server can be too slow. */
function unanswering(reply: (message: Uint8Array) => Uint8Array | undefined = () => undefined) {
  return upstream(async (message) => {
    void sleep(20).then(() => vi.advanceTimersByTime(TIMEOUT_MS));
    return reply(message);
  });
}

async function addressFrom(forwarder: Forwarder, transport: "udp" | "tcp" = "udp") {
  const answer = await forwarder.ask(question("example.org"), transport);
  if (answer === undefined) return undefined;
  const { id, rcode, answers } = dnsPacket.decode(Buffer.from(answer)) as ReturnType<
    typeof dnsPacket.decode
  > & { rcode: string };
  expect(id).toBe(7);
  return (answers?.[0] as { data: string } | undefined)?.data ?? rcode;
}

describe.each(["udp", "tcp"] as const)("a question over %s", (transport) => {
  it("is answered by the first conclusive server, with a new id each time", async () => {
    const ids = new Set<number | undefined>();
    const good = await upstream(async (message) => {
      ids.add(dnsPacket.decode(Buffer.from(message)).id);
      return answerTo(message, "192.0.2.1");
    });
    const refusing = await upstream(async (message) => answerTo(message, "", 5));
    const forwarder = new Forwarder(() => [refusing, good]);
    for (let time = 0; time < 4; time += 1) {
      expect(await addressFrom(forwarder, transport)).toBe("192.0.2.1");
    }
    expect(ids.size).toBeGreaterThan(2);
  });

  it("returns the refusal if no response is conclusive, and nothing if no server answers", async () => {
    const refusing = await upstream(async (message) => answerTo(message, "", 5));
    const silent = await unanswering();
    const closed = { host: "127.0.0.1", port: 1 };
    const ask = (...listed: HostPort[]) =>
      addressFrom(new Forwarder(() => listed, TIMEOUT_MS), transport);
    expect(await ask(closed, silent, refusing)).toBe("REFUSED");
    expect(await ask(closed, silent)).toBeUndefined();
    expect(await ask()).toBeUndefined();
  });
});

describe("a server that is silent", () => {
  it("causes only one timeout, because the server that answered is asked first afterwards", async () => {
    let asked = 0;
    const silent = await unanswering(() => {
      asked += 1;
      return undefined;
    });
    const good = await upstream(async (message) => answerTo(message, "192.0.2.1"));
    const forwarder = new Forwarder(() => [silent, good], TIMEOUT_MS);
    for (let time = 0; time < 3; time += 1) await addressFrom(forwarder);
    expect(asked).toBe(1);
  });
});

describe("forged answers", () => {
  it("with another id are ignored", async () => {
    const server = await unanswering((message) => {
      const forged = answerTo(message, "192.0.2.66");
      forged[0] = (forged[0] as number) ^ 255;
      return forged;
    });
    expect(await addressFrom(new Forwarder(() => [server], TIMEOUT_MS))).toBeUndefined();
  });
});

it("limits the number of pending queries", async () => {
  const silent = await upstream(async () => undefined);
  const forwarder = new Forwarder(() => [silent], TIMEOUT_MS);
  const asked = Array.from({ length: 512 }, () => addressFrom(forwarder));
  expect(await addressFrom(forwarder)).toBeUndefined();
  await until(() => vi.getTimerCount() >= asked.length);
  vi.advanceTimersByTime(TIMEOUT_MS);
  await Promise.all(asked);
});
