import net from "node:net";
import { afterEach, describe, expect, it, vi } from "vitest";
import { issueCertificate } from "../../../core/trust/certificate.ts";
import { isOwnAddress, parseHostPort } from "../../../transport/addresses.ts";
import { KeySigner, newSeed } from "../../../transport/identity/signing.ts";
import { until } from "../../support/polling.ts";
import { authority, bytes, connect, startNode, stopNodes, testIdentity } from "./cluster.ts";

afterEach(stopNodes);

const pause = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms));
const portOf = (address: string) => Number(address.slice(address.lastIndexOf(":") + 1));

describe("two agents", () => {
  it("connect, and send packets in order in both directions", async () => {
    const [a, b] = [await startNode("a"), await startNode("b")];
    a.transport.dial(b.transport.address, b.id);
    await until(() => a.transport.isConnected(b.id) && b.transport.isConnected(a.id));
    expect(a.events.connected).toEqual([{ peer: b.id, address: b.transport.address }]);
    expect(b.events.connected).toEqual([{ peer: a.id, address: undefined }]);
    for (let index = 0; index < 200; index += 1) {
      a.transport.send(b.id, bytes(`a${index}`));
      b.transport.send(a.id, bytes(`b${index}`));
    }
    await until(() => a.events.packets.length === 200 && b.events.packets.length === 200);
    expect(b.events.packets.map((packet) => packet.text)).toEqual(
      Array.from({ length: 200 }, (_, i) => `a${i}`),
    );
    expect(a.events.packets.map((packet) => packet.text)).toEqual(
      Array.from({ length: 200 }, (_, i) => `b${i}`),
    );
  });

  it("send packets of the maximum size, and drop none while the peer reads", async () => {
    const [a, b] = [await startNode("a"), await startNode("b")];
    await connect(a, b);
    const big = new Uint8Array(1024 * 1024).fill(65);
    for (let index = 0; index < 3; index += 1) a.transport.send(b.id, big);
    await until(() => b.events.packets.length === 3);
    expect(b.events.packets.map((packet) => packet.bytes)).toEqual([
      big.length,
      big.length,
      big.length,
    ]);
  });

  it("limit the queue for a peer by dropping the oldest packets", async () => {
    const [a, b] = [await startNode("a", { upkeepMs: 50 }), await startNode("b")];
    await connect(a, b);
    for (let index = 0; index < 12; index += 1)
      a.transport.send(b.id, new Uint8Array(1024 * 1024).fill(65 + index));
    expect(a.transport.snapshot().connections[0]?.queuedBytes).toBeLessThanOrEqual(4 * 1024 * 1024);
    await until(() => b.events.packets.at(-1)?.text.startsWith("L") === true);
    expect(b.events.packets.length).toBeLessThan(12);
    await until(() => a.events.reports.some((event) => event.kind === "packets_dropped"));
  });

  it("never call the listener re-entrantly", async () => {
    const [a, b] = [await startNode("a"), await startNode("b")];
    await connect(a, b);
    a.transport.hangUp(b.id);
    expect(a.events.disconnected).toEqual([]);
    await until(() => a.events.disconnected.length === 1 && b.events.disconnected.length === 1);
    expect(a.events.disconnected[0]?.reason.kind).toBe("closed");
    expect(b.events.disconnected[0]?.reason).toEqual({
      kind: "closed",
      detail: "the peer closed: hung up",
    });
    a.transport.send(b.id, bytes("lost"));
  });

  it("distinguish a graceful stop from a crash", async () => {
    const [a, b, c] = [await startNode("a"), await startNode("b"), await startNode("c")];
    await connect(a, b);
    await connect(c, a);
    await b.transport.stop();
    await c.transport.stop();
    await until(() => a.events.disconnected.length === 2);
    expect(a.events.disconnected.map((event) => event.reason.kind)).toEqual(["closed", "closed"]);
    expect(b.events.disconnected).toEqual([]);
  });

  it("that dial each other simultaneously are reported as connected once", async () => {
    const [a, b] = [await startNode("a"), await startNode("b")];
    a.transport.dial(b.transport.address, b.id);
    b.transport.dial(a.transport.address, a.id);
    await until(() => a.transport.snapshot().dialing + b.transport.snapshot().dialing === 0);
    await until(() => a.transport.isConnected(b.id) && b.transport.isConnected(a.id));
    a.transport.send(b.id, bytes("one"));
    b.transport.send(a.id, bytes("two"));
    await until(() => a.events.packets.length === 1 && b.events.packets.length === 1);
    expect(
      a.events.connected.filter((event) => event.address === undefined).length,
    ).toBeLessThanOrEqual(1);
    a.transport.hangUp(b.id);
    await until(() => a.events.disconnected.length === 1 && b.events.disconnected.length === 1);
    await pause(50);
    expect(a.events.disconnected.length + b.events.disconnected.length).toBe(2);
  });

  it("report the result of every dial once, even to a connected peer", async () => {
    const [a, b] = [await startNode("a"), await startNode("b")];
    await connect(a, b);
    a.transport.dial(b.transport.address, b.id);
    a.transport.dial(b.transport.address, undefined);
    await until(() => a.events.connected.length === 3);
    expect(b.events.connected.length).toBe(1);
    for (let index = 0; index < 6; index += 1) a.transport.dial(b.transport.address, undefined);
    await until(() => a.events.connected.length === 9);
    await until(() => a.transport.snapshot().connections.length <= 3);
    await until(() => b.transport.snapshot().connections.length <= 3);
    expect(a.events.disconnected).toEqual([]);
  });

  it("support IPv6 and resolve names at each dial", async () => {
    const b = await startNode("b", { bind: "[::1]:0" });
    const a = await startNode("a", { bind: "127.0.0.1:0" });
    expect(b.transport.address).toMatch(/^\[::1\]:\d+$/);
    await connect(a, b);
    const c = await startNode("c");
    c.transport.dial(`localhost:${portOf(a.transport.address)}`, a.id);
    await until(() => c.transport.isConnected(a.id));
  });
});

describe("a peer that is gone", () => {
  it("is detected when its sockets break, long before a probe would be missed", async () => {
    const a = await startNode("a");
    const b = await startNode("b");
    // A relay can be cut off without a goodbye, like the peer's machine.
    const sockets: net.Socket[] = [];
    const relay = net.createServer((inbound) => {
      const outbound = net.connect(portOf(b.transport.address), "127.0.0.1");
      sockets.push(inbound, outbound);
      inbound.pipe(outbound).pipe(inbound);
      for (const socket of [inbound, outbound]) socket.on("error", () => undefined);
    });
    await new Promise<void>((resolve) => relay.listen(0, "127.0.0.1", resolve));
    const { port } = relay.address() as net.AddressInfo;
    a.transport.dial(`127.0.0.1:${port}`, b.id);
    await until(() => a.transport.isConnected(b.id) && b.transport.isConnected(a.id));
    const cut = performance.now();
    for (const socket of sockets) socket.destroy();
    relay.close();
    await until(() => a.events.disconnected.length === 1);
    expect(a.events.disconnected[0]?.reason.kind).toBe("reset");
    expect((a.events.disconnected[0]?.at ?? 0) - cut).toBeLessThan(2_000);
    await until(() => b.events.disconnected[0]?.reason.kind === "reset");
  });

  it("is refused without a timeout on a closed port, and found again after its restart", async () => {
    const a = await startNode("a");
    const b = await startNode("b");
    const { address } = b.transport;
    await connect(a, b);
    await b.transport.stop();
    await until(() => a.events.disconnected.length === 1);
    a.transport.dial(address, b.id);
    await until(() => a.events.failed.length === 1);
    expect(a.events.failed[0]).toMatchObject({
      address,
      expected: b.id,
      reason: { kind: "refused" },
    });
    const again = await startNode("b", { identity: b.identity, bind: address });
    a.transport.dial(address, b.id);
    await until(() => a.transport.isConnected(b.id));
    a.transport.send(b.id, bytes("hello again"));
    await until(() => again.events.packets[0]?.text === "hello again");
  });

  it("is unreachable under an unknown name or an invalid address", async () => {
    const a = await startNode("a");
    a.transport.dial("no-such-host.invalid:7946", undefined);
    a.transport.dial("nonsense", undefined);
    await until(() => a.events.failed.length === 2);
    expect(a.events.failed.map((event) => event.reason.kind)).toEqual([
      "unreachable",
      "unreachable",
    ]);
    expect(JSON.stringify(a.events.failed)).toContain("no-such-host.invalid is unknown here");
  });
});

describe("a refused peer learns the reason, and so does the refusing side:", () => {
  it("another trust domain", async () => {
    const a = await startNode("a");
    const b = await startNode("b", { identity: testIdentity("b", { trustDomain: "other" }) });
    a.transport.dial(b.transport.address, undefined);
    await until(() => a.events.failed.length === 1);
    expect(a.events.failed[0]?.reason.kind).toBe("rejected");
    expect(a.events.failed[0]?.reason.detail).toMatch(
      /another trust domain or cluster than "test", or is not a Grapevine agent/,
    );
    await until(() => b.events.reports.length === 1);
    expect(JSON.stringify(b.events.reports[0])).toMatch(/another trust domain/);
    expect(b.events.connected).toEqual([]);
  });

  it("a dialer whose certificate no root of ours has signed", async () => {
    const stranger = new KeySigner(newSeed());
    const a = await startNode("a", {
      identity: testIdentity("a", { by: stranger }),
      check: () => ({ ok: true, expiresWallMs: Date.now() + 60_000 }),
    });
    const b = await startNode("b");
    a.transport.dial(b.transport.address, b.id);
    await until(() => a.events.failed.length === 1);
    expect(a.events.failed[0]?.reason.kind).toBe("rejected");
    expect(a.events.failed[0]?.reason.detail).toMatch(
      /refused this agent: .*not among this node's roots/,
    );
    await until(() => b.events.reports.length === 1);
    expect(b.events.reports[0]).toMatchObject({
      kind: "handshake_failed",
      peer: a.id,
      reason: { kind: "rejected" },
    });
    expect(JSON.stringify(b.events.reports[0])).toMatch(
      /this agent refused .*not among this node's roots/,
    );
    expect(a.events.connected.length + b.events.connected.length).toBe(0);
  });

  it("a responder whose certificate is expired", async () => {
    const identity = testIdentity("b", { ttlMs: -600_000 });
    const a = await startNode("a");
    const b = await startNode("b", { identity });
    a.transport.dial(b.transport.address, b.id);
    await until(() => a.events.failed.length === 1);
    expect(a.events.failed[0]?.reason.detail).toMatch(/"b" expired at/);
    await until(() => b.events.reports.length === 1);
    expect(JSON.stringify(b.events.reports[0])).toMatch(/refused this agent: .*expired at/);
  });

  it("another agent than the expected one, and itself", async () => {
    const [a, b, c] = [await startNode("a"), await startNode("b"), await startNode("c")];
    a.transport.dial(b.transport.address, c.id);
    a.transport.dial(a.transport.address, undefined);
    await until(() => a.events.failed.length === 2);
    const details = a.events.failed.map((event) => event.reason.detail).join("\n");
    expect(details).toMatch(new RegExp(`the agent expected at this address is ${c.id}`));
    expect(details).toMatch(/it is this agent itself/);
    expect(a.events.connected).toEqual([]);
  });

  it("a certificate that expires or is revoked later closes the connection", async () => {
    const a = await startNode("a", { upkeepMs: 50 });
    let checks = 0;
    let isExpired = false;
    const b = await startNode("b", {
      // The timer considers it expired immediately, but the check tolerates it for a while.
      check: () => {
        checks += 1;
        return isExpired ? { ok: false, reason: "expired" } : { ok: true, expiresWallMs: 1 };
      },
      upkeepMs: 50,
    });
    await connect(a, b);
    const checksBefore = checks;
    await until(() => checks > checksBefore + 1);
    expect(a.events.disconnected).toEqual([]);
    isExpired = true;
    await until(() => a.events.disconnected.length === 1);
    expect(a.events.disconnected[0]?.reason).toEqual({
      kind: "closed",
      detail: "the peer closed: certificate refused: expired",
    });

    let revoked = false;
    const c = await startNode("c", {
      check: () =>
        revoked
          ? { ok: false, reason: "revoked" }
          : { ok: true, expiresWallMs: Number.MAX_SAFE_INTEGER },
    });
    await connect(a, c);
    revoked = true;
    c.transport.recheck();
    await until(() => a.events.disconnected.length === 2);
    expect(a.events.disconnected[1]?.reason.detail).toMatch(/certificate refused: revoked/);
  });

  it("a renewed certificate extends an open connection", async () => {
    const identity = testIdentity("a", { ttlMs: 60_000 });
    const [a, b] = [await startNode("a", { identity }), await startNode("b")];
    await connect(a, b);
    const { trustDomain, id: peer } = identity;
    const notAfter = Date.now() + 7_200_000;
    const fields = { trustDomain, peer, name: "a", zone: "", region: "", services: [] };
    const renewed = issueCertificate(
      { ...fields, notBefore: 0, notAfter, serial: "cd" },
      authority,
    );
    a.transport.renewCertificate(renewed);
    await until(() => b.transport.snapshot().connections[0]?.expiresWallMs === notAfter);
    a.transport.hangUp(b.id);
    await until(() => a.events.disconnected.length === 1);
    await connect(a, b);
    expect(b.transport.snapshot().connections[0]?.expiresWallMs).toBe(notAfter);
  });
});

describe("other programs on the port", () => {
  it("are reported and survived: garbage, HTTP, closed connections, floods", async () => {
    const [a, b] = [await startNode("a", { upkeepMs: 2_000 }), await startNode("b")];
    const port = portOf(a.transport.address);
    const garbage = [
      Buffer.from("GET / HTTP/1.1\r\nHost: x\r\n\r\n"),
      Buffer.alloc(70_000, 0xff),
      Buffer.from([0]),
      Buffer.from("\x13/multistream/1.0.0\n\x13/multistream/1.0.0\n"),
      Buffer.from(
        "\x13/multistream/1.0.0\n\x13/grapevine/noise/1\n\x00\x20aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa",
      ),
      Buffer.from("\x13/multistream/1.0.0\n\x13/grapevine/noise/1\n\x00\x00"),
      Buffer.from("\x13/multistream/1.0.0\n\x13/grapevine/noise/1\n\xff\xff"),
    ];
    const talk = (data: Buffer, reset: boolean, afterMs = 20) =>
      new Promise<void>((resolve) => {
        const socket = net.connect(port, "127.0.0.1", () => {
          if (data.length > 0) socket.write(data);
          setTimeout(() => (reset ? socket.resetAndDestroy() : socket.end()), afterMs);
        });
        socket.on("error", () => undefined);
        socket.on("data", () => undefined);
        socket.on("close", () => resolve());
      });
    for (const data of garbage) await Promise.all([talk(data, true), talk(data, false)]);
    // Long enough to be accepted: an earlier reset is not noticed.
    const flood = Array.from({ length: 150 }, () => talk(Buffer.alloc(0), true, 300));
    await Promise.all(flood);
    await until(
      () => a.events.reports.filter((event) => event.kind === "handshake_failed").length >= 10,
    );
    await until(() => a.events.reports.some((event) => event.kind === "handshakes_failed"));
    await connect(b, a);
    b.transport.send(a.id, bytes("still here"));
    await until(() => a.events.packets[0]?.text === "still here");
  });

  it("are recognized by the dialer: servers that are not agents or never answer", async () => {
    const a = await startNode("a");
    const web = net.createServer((socket) => {
      socket.on("error", () => undefined);
      socket.once("data", () => socket.end("HTTP/1.1 400 Bad Request\r\n\r\n"));
    });
    const mute = net.createServer((socket) => socket.on("error", () => undefined));
    for (const server of [web, mute]) {
      await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
      a.transport.dial(`127.0.0.1:${(server.address() as net.AddressInfo).port}`, undefined);
    }
    await until(() => a.events.failed.length === 2);
    web.close();
    mute.close();
    expect(a.events.failed[0]?.reason.kind).toBe("reset");
    expect(a.events.failed[0]?.reason.detail).toMatch(/not a Grapevine control port/);
    expect(a.events.failed[1]?.reason.kind).toBe("timeout");
  });
});

describe("a transport that stops", () => {
  it("aborts pending dials", async () => {
    const closed = Promise.withResolvers<void>();
    const a = await startNode("a");
    const silent = net.createServer((socket) => {
      socket.resume().on("error", () => {});
      socket.once("close", () => closed.resolve());
      void a.transport.stop();
    });
    await new Promise<void>((resolve) => silent.listen(0, "127.0.0.1", resolve));
    // On a clock that stands still, the dial's own timeout cannot end it.
    vi.useFakeTimers({ toFake: ["setTimeout"] });
    a.transport.dial(`127.0.0.1:${(silent.address() as net.AddressInfo).port}`, undefined);
    vi.useRealTimers();
    await expect(closed.promise).resolves.toBeUndefined();
    silent.close();
  });
});

describe("where it listens", () => {
  it("reports an address that is taken or invalid", async () => {
    const a = await startNode("a");
    await expect(startNode("b", { bind: a.transport.address })).rejects.toMatchObject({
      short: "address_in_use",
    });
    await expect(startNode("b", { bind: "nonsense" })).rejects.toMatchObject({
      short: "config_invalid",
    });
    await expect(startNode("b", { bind: "192.0.2.1:0" })).rejects.toMatchObject({
      short: "config_invalid",
    });
  });

  it("advertises an address that others can dial", async () => {
    const a = await startNode("a", { bind: "0.0.0.0:0" });
    expect(a.transport.address).toMatch(/^0\.0\.0\.0:\d+$/);
    expect(a.transport.advertised).not.toMatch(/^0\.0\.0\.0/);
    const b = await startNode("b", { advertise: "mesh.example:0" });
    expect(b.transport.advertised).toBe(`mesh.example:${portOf(b.transport.address)}`);
    expect(isOwnAddress(parseHostPort(a.transport.advertised)?.host ?? "")).toBe(true);
  });
});

describe("a peer that is asked to dial back", () => {
  it("tells where it reaches this agent, without a new connection or a report", async () => {
    const [a, c] = [await startNode("a"), await startNode("c")];
    const b = await startNode("b", { testLink: async () => ({ kind: "timeout", detail: "late" }) });
    await connect(a, b);
    const control = [a.transport.address, c.transport.address, "127.0.0.1:1"];
    const dials = [
      ...control.map((address) => ({ plane: "bind", address })),
      { plane: "link", address: "127.0.0.1:1" },
    ];
    const [first, second] = [1, 2].map(() => a.transport.askToDial(b.id, dials));
    expect(await second).toBeUndefined();
    expect(await first).toEqual([
      "",
      "another agent answers there",
      "connection refused",
      "no answer",
    ]);
    await pause(50);
    expect([a.events.connected.length, c.events.connected.length]).toEqual([1, 0]);
    expect([a, b, c].flatMap(({ events }) => [...events.reports, ...events.failed])).toEqual([]);
  });
});

describe("a development identity", () => {
  it("listens and dials on loopback only", async () => {
    const identity = { ...testIdentity("a"), dev: true };
    await expect(startNode("a", { identity, bind: "0.0.0.0:0" })).rejects.toThrow(/--dev refuses/);
    const a = await startNode("a", { identity });
    // Without the guard, both would lead to a closed port of this host.
    for (const address of ["far.example:1", "0.0.0.0:1"]) a.transport.dial(address, undefined);
    await until(() => a.events.failed.length === 2);
    expect(a.events.failed.map(({ reason }) => reason.detail)).toEqual([
      "--dev refuses far.example:1: it is not loopback",
      "--dev refuses 0.0.0.0:1: it is not loopback",
    ]);
  });
});
