/**
 * Tests names like programs on the host use them: with DNS queries and connections to the answers.
 */

import * as http from "node:http";
import { connect, createServer, type Server } from "node:net";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { CapturedTargets } from "../../../agent/listeners/captured-targets.ts";
import { GatewayListeners } from "../../../agent/listeners/gateway-listeners.ts";
import { openListener } from "../../../agent/listeners/service-listener.ts";
import { Names, type NamesOptions } from "../../../agent/names/names.ts";
import { PortSurvey } from "../../../agent/names/port-survey.ts";
import { parseAddressBlock } from "../../../core/dns/address-block.ts";
import type { InstanceView, MeshView } from "../../../core/view.ts";
import { freePort } from "../../support/ports.ts";
import { answerTo, askUdp, portIn, question } from "../../transport/dns/dns-fixture.ts";
import { portOf, Rig } from "../../transport/http/rig.ts";
import { instanceView, memberView, meshView } from "../views.ts";

/** Differs between processes, so that concurrent test runs do not collide. */
const BLOCK = `127.${100 + (process.pid % 100)}.0.0/16`;

let rig: Rig;
let names: Names;
let view: MeshView;
let stored: unknown;
let servers: Server[];

beforeEach(() => {
  rig = new Rig();
  servers = [];
  stored = undefined;
  view = meshView({});
});
afterEach(async () => {
  await names.close();
  for (const server of servers) server.close();
  await rig.close();
});

async function start(options: Partial<NamesOptions> = {}): Promise<void> {
  names = new Names({
    dns: { host: "127.0.0.1", port: 0, movable: false },
    forward: [],
    block: parseAddressBlock(BLOCK),
    state: {
      names: () => stored,
      putNames: async (document) => {
        stored = structuredClone(document);
      },
    },
    view: () => view,
    warn: (text) => expect(text).toBe("no warning"),
    openListener: (...port) =>
      openListener(
        {
          requests: rig.path.requests,
          report: () => undefined,
          opened: Promise.resolve(),
          isOwn: () => false,
          view: () => view,
          userOf: () => undefined,
          captured: new CapturedTargets(),
          gateways: new GatewayListeners({ id: view.self, secretKey: new Uint8Array() }),
        },
        ...port,
      ),
    opened: Promise.resolve(),
    ...options,
  });
  await names.open();
}

async function offer(...instances: readonly InstanceView[]): Promise<void> {
  rig.ports.push(...instances.flatMap(({ ports }) => ports));
  const members = [memberView("a", { self: true }), memberView("b")];
  view = meshView({ members, instances, version: view.version + 1 });
  await names.onView(view);
}

async function resolve(name: string): Promise<string | undefined> {
  const { answers } = await askUdp(portIn(names.address), question(name));
  return (answers?.[0] as { data: string } | undefined)?.data;
}

async function listen(host: string, port = 0): Promise<number> {
  const server = createServer((socket) => socket.end("program"));
  servers.push(server);
  await new Promise<void>((resolve) => server.listen(port, host, resolve));
  return portOf(server);
}

async function closeLast(): Promise<void> {
  const server = servers.pop();
  await new Promise((resolve) => server?.close(resolve));
}

/** Everything received, or the error code. */
function read(host: string, port: number): Promise<string> {
  return new Promise((resolve) => {
    const socket = connect({ host, port }).setEncoding("utf8");
    let text = "";
    socket.on("data", (part) => {
      text += part;
    });
    socket.on("error", (error: NodeJS.ErrnoException) => resolve(error.code ?? ""));
    socket.on("end", () => resolve(text));
  });
}

const tcp = (id: string, agent: string, port: number, changes: Partial<InstanceView> = {}) =>
  instanceView("db", id, agent, {
    protocol: "tcp",
    ports: [port],
    address: `127.0.0.1:${port}`,
    ...changes,
  });

describe("the address of a name", () => {
  it("speaks the service's protocol on the service's port", async () => {
    await start();
    const [webPort, dbPort] = [await freePort(), await freePort()];
    await rig.serve("web", (request, response) => response.end(`host ${request.headers.host}`));
    await rig.serveRaw("db", (socket) => socket.end("hello from db"), "tcp");
    await offer(instanceView("web", "one", "b", { ports: [webPort] }), tcp("one", "b", dbPort));
    const web = await resolve("web.mesh");
    const text = await new Promise<string>((done) => {
      http.get({ host: web, port: webPort, headers: { host: "web.mesh" } }, (response) =>
        response.setEncoding("utf8").once("data", done),
      );
    });
    expect(text).toBe("host web.mesh");
    expect(await read((await resolve("db.mesh")) ?? "", dbPort)).toBe("hello from db");
    expect(rig.seen).toMatchObject([
      { listener: "name:web.mesh", destination: { service: "default/web", port: webPort } },
      { listener: "name:db.mesh", destination: { service: "default/db", port: dbPort } },
    ]);
    expect(names.virtualAddress(view.services.keys().next().value as never)).toBe(web);
  });

  it("is returned to every program that asks while the agent starts to listen", async () => {
    await start();
    await offer(instanceView("web", "one", "b", { ports: [await freePort()] }));
    const address = names.virtualAddress("default/web" as never);
    const asked = Array.from({ length: 5 }, () => resolve("web.mesh"));
    expect(await Promise.all(asked)).toEqual(asked.map(() => address));
  });

  it("switches protocol with the service", async () => {
    await start();
    const port = await freePort();
    await rig.serveRaw("web", (socket) => socket.end("bytes"), "tcp");
    await offer(instanceView("web", "one", "b", { ports: [port] }));
    const address = (await resolve("web.mesh")) ?? "";
    await offer(instanceView("web", "one", "b", { ports: [port], protocol: "tcp" }));
    expect(await read(address, port)).toBe("bytes");
  });

  it("of an instance leads only to that instance", async () => {
    await start();
    const port = await freePort();
    await rig.serveRaw("db", (socket) => socket.end("hello"), "tcp");
    await offer(tcp("one", "b", port), tcp("two", "b", port));
    const address = (await resolve("two.db.default.mesh")) ?? "";
    expect(address).not.toBe(await resolve("db.mesh"));
    expect(await read(address, port)).toBe("hello");
    expect(rig.seen[0]?.destination).toMatchObject({ instance: "two" });
  });

  it("gets listeners once a program has resolved it, and again after a restart", async () => {
    await start();
    const port = await freePort();
    await rig.serveRaw("db", (socket) => socket.end("hello"), "tcp");
    await offer(tcp("one", "b", port));
    const address = names.virtualAddress("default/db" as never) ?? "";
    expect(await read(address, port)).toBe("ECONNREFUSED");
    expect(await resolve("db.mesh")).toBe(address);
    await names.close();
    await start();
    expect(await read(address, port)).toBe("hello");
  });

  it("is kept while the service has no instances, and released when it is gone", async () => {
    await start();
    const [port, next] = [await freePort(), await freePort()];
    await rig.serveRaw("db", (socket) => socket.end("hello"), "tcp");
    await offer(tcp("one", "b", port));
    const address = (await resolve("db.mesh")) ?? "";
    const service = [...view.services.values()].map((each) => ({ ...each, instances: [] }));
    view = { ...view, services: new Map(service.map((each) => [each.key, each])) };
    await names.onView(view);
    expect(await read(address, port)).toBe("hello");
    await offer(tcp("one", "b", next));
    expect(await read(address, next)).toBe("hello");
    expect(await read(address, port)).toBe("ECONNREFUSED");
    await offer();
    expect(await read(address, next)).toBe("ECONNREFUSED");
    expect(await resolve("db.mesh")).toBeUndefined();
  });
});

describe("a port that another program holds on all addresses", () => {
  it("is reported and avoided, without affecting other ports", async () => {
    await start();
    const [port, held] = [await freePort(), await listen("0.0.0.0")];
    await rig.serveRaw("web", (socket) => socket.end("hello"), "tcp");
    await offer(
      tcp("one", "b", held),
      instanceView("web", "one", "b", { protocol: "tcp", ports: [port] }),
    );
    expect(names.status().problems).toEqual([
      expect.stringMatching(`^db.mesh: port ${held} is reserved for a program on this host`),
    ]);
    expect(await resolve("db.mesh")).toBeUndefined();
    expect(await read((await resolve("web.mesh")) ?? "", port)).toBe("hello");
  });

  it("stays reserved across restarts of both until a reload", async () => {
    await start();
    const held = await listen("0.0.0.0");
    await rig.serveRaw("db", (socket) => socket.end("hello"), "tcp");
    await offer(tcp("one", "b", held));
    await resolve("db.mesh");
    await closeLast();
    await offer(tcp("one", "b", held), tcp("two", "b", held));
    expect(await resolve("db.mesh")).toBeUndefined();
    await names.close();
    await start();
    expect(await resolve("db.mesh")).toBeUndefined();
    expect(await listen("0.0.0.0", held)).toBe(held);
    await closeLast();
    await names.reload();
    expect(await read((await resolve("db.mesh")) ?? "", held)).toBe("hello");
    expect(names.status().problems).toEqual([]);
  });

  it("is reclaimed once it has been free for a minute without a break", async () => {
    await start();
    const held = await listen("0.0.0.0");
    const survey = new PortSurvey("127.0.0.2", [held]);
    const at = (...seconds: number[]) =>
      seconds.map((second) => () => survey.reclaim(view, second * 1_000));
    const steps = [
      ...at(0),
      closeLast,
      ...at(70),
      () => listen("0.0.0.0", held),
      ...at(80),
      closeLast,
      ...at(90, 140),
    ];
    for (const step of steps) await step();
    expect(survey.takenPorts()).toEqual([held]);
    expect([await survey.reclaim(view, 150_000), survey.takenPorts()]).toEqual([true, []]);
  });

  it("is reachable by name if the program is the service's own instance", async () => {
    await start();
    const held = await listen("0.0.0.0");
    await offer(tcp("one", "a", held), tcp("two", "b", held));
    expect(await read((await resolve("db.mesh")) ?? "", held)).toBe("program");
    expect(names.status().problems).toEqual([
      expect.stringMatching(`^db.mesh: port ${held} is used by an instance on this host`),
    ]);
  });
});

describe("an instance that starts on this host", () => {
  it("can bind its port on all addresses even if the agent was first", async () => {
    await start();
    const port = await freePort();
    await rig.serveRaw("db", (socket) => socket.end("mesh"), "tcp");
    await offer(tcp("far", "b", port));
    const address = (await resolve("db.mesh")) ?? "";
    expect(await read(address, port)).toBe("mesh");
    await offer(tcp("far", "b", port), tcp("near", "a", port, { health: "failing" }));
    expect(await listen("0.0.0.0", port)).toBe(port);
    await offer(tcp("far", "b", port), tcp("near", "a", port));
    expect(await read((await resolve("db.mesh")) ?? "", port)).toBe("program");
  });

  it("shares its port if it listens on 127.0.0.1, even while it fails", async () => {
    await start();
    const port = await freePort();
    await rig.serveRaw("db", (socket) => socket.end("mesh"), "tcp");
    await listen("127.0.0.1", port);
    await offer(tcp("far", "b", port), tcp("near", "a", port));
    const address = (await resolve("db.mesh")) ?? "";
    expect(await read(address, port)).toBe("mesh");
    await offer(tcp("far", "b", port), tcp("near", "a", port, { health: "failing" }));
    expect(await read(address, port)).toBe("mesh");
  });
});

describe("without virtual addresses", () => {
  it("names exist but have no address", async () => {
    await start({ block: undefined });
    await offer(instanceView("web", "one", "b"));
    const { answers, authorities } = await askUdp(portIn(names.address), question("web.mesh"));
    expect([answers, authorities]).toMatchObject([[], [{ type: "SOA" }]]);
    expect(names.status()).toEqual({ block: "off", problems: [] });
  });
});

describe("names outside the mesh", () => {
  const codeOf = (packet: object) => (packet as { rcode: string }).rcode;

  it("are refused or forwarded, but never to the agent itself", async () => {
    await start();
    const other = question("example.org");
    expect(codeOf(await askUdp(portIn(names.address), other))).toBe("REFUSED");
    await names.close();
    const { DnsServer } = await import("../../../transport/dns/dns-server.ts");
    const server = await DnsServer.open("127.0.0.1", 0, async (message) =>
      answerTo(message, "192.0.2.1"),
    );
    await start({ forward: [{ host: "127.0.0.1", port: portIn(server.address) }] });
    expect(await resolve("example.org")).toBe("192.0.2.1");
    await server.close();
    await names.close();
    const port = await freePort();
    const itself = { host: "127.0.0.1", port };
    await start({ dns: { ...itself, movable: false }, forward: [itself] });
    expect(codeOf(await askUdp(port, other))).toBe("SERVFAIL");
  });
});

it("does without DNS, with a warning, if nobody asked for it and its port is taken", async () => {
  const dns = { host: "127.0.0.1", port: await listen("127.0.0.1"), movable: false };
  const warnings: string[] = [];
  await expect(start({ dns })).rejects.toMatchObject({ short: "address_in_use" });
  await start({ dns: { ...dns, isOptional: true }, warn: (text) => warnings.push(text) });
  expect([names.address, warnings]).toEqual(["off", [expect.stringContaining("--dns")]]);
  await closeLast();
  await expect.poll(() => names.address).toBe(`127.0.0.1:${dns.port}`);
});
