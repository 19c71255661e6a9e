import { once } from "node:events";
import https from "node:https";
import net from "node:net";
import { connect, createServer, type TLSSocket } from "node:tls";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { SeededRandom } from "../../../core/random.ts";
import type { TlsEnd } from "../../../core/tls/client-hello.ts";
import type { ServiceKey } from "../../../core/types.ts";
import { type GatewayPort, gatewayPorts } from "../../../policies/gateways/gateway-routing.ts";
import { createTlsListener, type TlsListenerOptions } from "../../../transport/http/listener.ts";
import type { ClientCertificates } from "../../../transport/http/secure-server.ts";
import { openDataLoop } from "../../../transport/loop/data-loop.ts";
import { EXAMPLE_CERT, EXAMPLE_KEY } from "../../integration/example-certificate.ts";
import { listener as listenerOf, object } from "../../policies/gateways/fixture.ts";
import { until } from "../../support/polling.ts";
import { AUTHORITY, FORMER_CLIENT } from "./renewed-authority.ts";
import { portOf, Rig } from "./rig.ts";

const PAIR = { cert: EXAMPLE_CERT, key: EXAMPLE_KEY };
const ENDS: Readonly<Record<string, TlsEnd>> = {
  "web.example.org": "requests",
  "db.example.org": "bytes",
  "sealed.example.org": "passthrough",
};

/** A service that sends its name before what it receives. */
const greet = (socket: net.Socket) => socket.on("data", (bytes) => socket.write(`db ${bytes}`));

let rig: Rig;
let port: number;

/** Opens a Gateway port without routes. `bytes` is the service for all protocols except HTTP. */
async function listen(
  bytes: string,
  clientCertificates?: ClientCertificates,
  own: Partial<TlsListenerOptions> = {},
) {
  const mode = (service: string) =>
    ({ kind: "service", service: `default/${service}` as ServiceKey, port: 443 }) as const;
  const listener = await createTlsListener({
    host: "127.0.0.1",
    port: 0,
    name: "gateway",
    requests: rig.path.requests,
    report: () => {},
    certificateFor: () => PAIR,
    clientCertificates,
    endFor: (host) => ENDS[host],
    mode: mode("web"),
    tcpMode: mode(bytes),
    ...own,
  });
  port = listener.port;
  return listener;
}

beforeEach(() => {
  rig = new Rig();
});
afterEach(() => rig.close());

/** A Gateway that terminates TLS for db.example.org and routes its connections to the service "db". */
function routed(): Partial<TlsListenerOptions> {
  const place = { namespace: "default" };
  const tls = { certificateRefs: [{ name: "cert" }] };
  const listeners = [listenerOf("db", { protocol: "TLS", hostname: "db.example.org", tls })];
  const parentRefs = [{ name: "gw" }];
  const rules = [{ backendRefs: [{ name: "db", port: 443 }] }];
  const documents = [
    object("Gateway", "gw", { gatewayClassName: "any", listeners }, place),
    object("Secret", "cert", {}, { ...place, isCertificate: true }),
    object("TLSRoute", "db", { parentRefs, hostnames: ["db.example.org"], rules }, place),
  ];
  const [{ gateway, streams }] = gatewayPorts(documents, new SeededRandom(1)) as [GatewayPort];
  const entry = () => ({ table: streams, scheme: "https" }) as const;
  return {
    endFor: (host) => streams.endFor(host),
    tcpMode: { kind: "gateway", service: gateway as ServiceKey, port: 443, entry },
  };
}

/** The response to "hello" with this host name, which shows who terminated TLS. */
function exchange(servername: string, own: object = {}): Promise<string> {
  return new Promise((resolve, reject) => {
    const options = { port, host: "127.0.0.1", servername, rejectUnauthorized: false, ...own };
    const socket: TLSSocket = connect(options, () => socket.write("hello"));
    socket.on("error", reject);
    socket.on("data", (bytes: Buffer) => {
      resolve(bytes.toString());
      socket.destroy();
    });
  });
}

/** The protocol that the listener selects from those that the client offers (ALPN). */
function negotiate(servername: string, ALPNProtocols: string[]): Promise<string | false | null> {
  return new Promise((resolve, reject) => {
    const options = { port, host: "127.0.0.1", servername, rejectUnauthorized: false };
    const socket: TLSSocket = connect({ ...options, ALPNProtocols }, () => {
      resolve(socket.alpnProtocol);
      socket.destroy();
    });
    socket.on("error", reject);
  });
}

function getSecurely(path: string, own: https.RequestOptions = {}): Promise<string> {
  const options = { port, host: "127.0.0.1", rejectUnauthorized: false, agent: false, ...own };
  return new Promise((resolve, reject) => {
    const request = https.get({ ...options, path, servername: "web.example.org" }, (answer) =>
      answer.on("data", (bytes: Buffer) => resolve(bytes.toString())),
    );
    request.on("error", reject);
  });
}

describe.each(["net", "auto"] as const)("with the data loop %s", (loop) => {
  beforeEach(() => openDataLoop(loop));

  it("passes TLS through to the service that the client names", async () => {
    let named: string | false | null = null;
    const service = createServer(PAIR, (socket) => {
      named = socket.servername;
      socket.on("data", (bytes) => socket.write(`sealed ${bytes}`));
    });
    await rig.serveRaw("sealed", (socket) => service.emit("connection", socket), "tcp");
    const listener = await listen("sealed");
    expect(await exchange("sealed.example.org")).toBe("sealed hello");
    expect(named).toBe("sealed.example.org");
    await listener.close();
  });

  it("terminates TLS for services that use another protocol", async () => {
    await rig.serveRaw("db", greet, "tcp");
    const listener = await listen("db");
    expect(await exchange("db.example.org")).toBe("db hello");
    await listener.close();
  });

  it("lets clients resume their sessions", async () => {
    await rig.serveRaw("db", greet, "tcp");
    const listener = await listen("db");
    const place = { port, host: "127.0.0.1", servername: "db.example.org" };
    const first = connect({ ...place, rejectUnauthorized: false });
    const [session] = (await once(first, "session")) as [Buffer];
    first.destroy();
    const second = connect({ ...place, session, rejectUnauthorized: false });
    await once(second, "secureConnect");
    expect(second.isSessionReused()).toBe(true);
    second.destroy();
    await listener.close();
  });

  it("routes a resumed session of TLS 1.2 by its host name", async () => {
    await rig.serveRaw("db", greet, "tcp");
    const listener = await listen("", undefined, routed());
    const place = { port, host: "127.0.0.1", servername: "db.example.org" };
    const first = connect({ ...place, maxVersion: "TLSv1.2", rejectUnauthorized: false });
    const [session] = (await once(first, "session")) as [Buffer];
    first.destroy();
    const own = { session, maxVersion: "TLSv1.2", ALPNProtocols: ["postgresql"] };
    expect(await exchange("db.example.org", own)).toBe("db hello");
    await listener.close();
  });

  it("closes a connection after an invalid record", async () => {
    await rig.serveRaw("db", greet, "tcp");
    const listener = await listen("db");
    const raw = net.connect({ port, host: "127.0.0.1", allowHalfOpen: true }).on("error", () => {});
    const relay = net.createServer((near) =>
      near
        .on("error", () => {})
        .pipe(raw, { end: false })
        .pipe(near),
    );
    await once(relay.listen(0, "127.0.0.1"), "listening");
    const place = { port: portOf(relay), host: "127.0.0.1", servername: "db.example.org" };
    const client = connect({ ...place, rejectUnauthorized: false }).on("error", () => {});
    client.write("hello");
    await once(client, "data");
    raw.unpipe().resume();
    raw.write(Buffer.concat([Buffer.of(23, 3, 3, 0, 32), Buffer.alloc(32)]));
    await until(() => raw.readableEnded || raw.destroyed);
    for (const socket of [client, raw]) socket.destroy();
    relay.close();
    await listener.close();
  });

  it("checks the certificates of clients in each connection", async () => {
    await rig.serveRaw("db", greet, "tcp");
    const listener = await listen("db", { authorities: [EXAMPLE_CERT], isOptional: false });
    for (const maxVersion of ["TLSv1.2", "TLSv1.3"] as const) {
      const place = { port, host: "127.0.0.1", servername: "db.example.org", maxVersion };
      const first = connect({ ...place, ...PAIR, rejectUnauthorized: false });
      first.write("hello");
      await once(first, "data");
      const session = first.getSession();
      first.destroy();
      if (session === undefined) continue;
      const second = connect({ ...place, ...PAIR, session, rejectUnauthorized: false });
      second.write("hello");
      await once(second, "data");
      expect(second.isSessionReused()).toBe(false);
      second.destroy();
    }
    await listener.close();
  });

  it("selects a protocol that the client offers, whatever the service speaks", async () => {
    const listener = await listen("db");
    expect(await negotiate("db.example.org", ["postgresql"])).toBe("postgresql");
    expect(await negotiate("db.example.org", ["mqtt", "x-amzn-mqtt-ca"])).toBe("mqtt");
    // Such clients can adapt, and the service may not speak HTTP/2.
    expect(await negotiate("db.example.org", ["h2", "http/1.1"])).toBe("http/1.1");
    expect(await negotiate("db.example.org", ["h2"])).toBe("h2");
    await listener.close();
  });

  it("accepts only HTTP where it routes requests, and prefers HTTP/2", async () => {
    const listener = await listen("db");
    expect(await negotiate("web.example.org", ["h2", "http/1.1"])).toBe("h2");
    expect(await negotiate("web.example.org", ["http/1.1", "h2"])).toBe("h2");
    expect(await negotiate("web.example.org", ["http/1.1"])).toBe("http/1.1");
    expect(await negotiate("web.example.org", ["http/1.0"])).toBe("http/1.0");
    expect(await negotiate("web.example.org", ["h2"])).toBe("h2");
    await expect(negotiate("web.example.org", ["postgresql"])).rejects.toThrow(
      /no application protocol/,
    );
    await listener.close();
  });

  it("recognizes host names in upper case", async () => {
    await rig.serveRaw("db", greet, "tcp");
    const listener = await listen("", undefined, routed());
    expect(await exchange("db.example.org")).toBe("db hello");
    expect(await exchange("DB.Example.org")).toBe("db hello");
    expect(await negotiate("DB.Example.org", ["postgresql"])).toBe("postgresql");
    await listener.close();
  });

  it("routes HTTPS requests individually, on the same port", async () => {
    await rig.serve("web", (request, response) => response.end(request.url));
    const listener = await listen("db");
    expect(await getSecurely("/x")).toBe("/x");
    await listener.close();
  });

  it("routes HTTPS requests on a port whose first connection was a tunnel", async () => {
    await rig.serveRaw("db", greet, "tcp");
    await rig.serve("web", (request, response) => response.end(request.url));
    const listener = await listen("db");
    expect(await exchange("db.example.org")).toBe("db hello");
    expect(await getSecurely("/x")).toBe("/x");
    await listener.close();
  });

  it("serves clients whose certificate is from the right authority", async () => {
    await rig.serveRaw("db", greet, "tcp");
    // The certificate is its own authority.
    const strict = await listen("db", { authorities: [EXAMPLE_CERT], isOptional: false });
    expect(await exchange("db.example.org", PAIR)).toBe("db hello");
    await expect(exchange("db.example.org")).rejects.toThrow();
    await strict.close();
    const lenient = await listen("db", { authorities: [EXAMPLE_CERT], isOptional: true });
    expect(await exchange("db.example.org")).toBe("db hello");
    await lenient.close();
  });

  it("refuses clients whose certificate is missing, unknown or wrongly signed", async () => {
    await rig.serve("web", (request, response) => response.end(request.url));
    const listener = await listen("db", { authorities: [AUTHORITY], isOptional: false });
    for (const maxVersion of ["TLSv1.2", "TLSv1.3"] as const) {
      for (const pair of [{}, PAIR, FORMER_CLIENT]) {
        await expect(getSecurely("/x", { ...pair, maxVersion })).rejects.toThrow();
      }
    }
    expect(rig.seen).toEqual([]);
    await listener.close();
  });

  it("serves clients whose certificate fails an optional check", async () => {
    await rig.serve("web", (request, response) => response.end(request.url));
    const listener = await listen("db", { authorities: [AUTHORITY], isOptional: true });
    for (const maxVersion of ["TLSv1.2", "TLSv1.3"] as const) {
      expect(await getSecurely("/x", { ...FORMER_CLIENT, maxVersion })).toBe("/x");
    }
    await listener.close();
  });

  it("leaves its port to a successor that checks clients differently", async () => {
    // A tunnel drains only when both of its directions have ended.
    await rig.serveRaw("db", (socket) => greet(socket).on("end", () => socket.end()), "tcp");
    const first = await listen("db");
    const opened = connect({ port, servername: "db.example.org", rejectUnauthorized: false });
    await new Promise((resolve) => opened.once("secureConnect", resolve));
    const clients = { authorities: [EXAMPLE_CERT], isOptional: false };
    const second = await listen("db", clients, { port, predecessor: first });
    const drained = first.drain();
    await expect(exchange("db.example.org")).rejects.toThrow();
    expect(await exchange("db.example.org", PAIR)).toBe("db hello");
    opened.write("still here");
    expect(await new Promise((resolve) => opened.once("data", resolve))).toEqual(
      Buffer.from("db still here"),
    );
    opened.destroy();
    await drained;
    await first.close();
    expect(await exchange("db.example.org", PAIR)).toBe("db hello");
    await second.close();
    await expect(exchange("db.example.org", PAIR)).rejects.toThrow(/ECONNREFUSED/);
  });

  it("refuses unknown hosts, and clients that do not use TLS", async () => {
    const listener = await listen("db");
    await expect(exchange("other.example.org")).rejects.toThrow(/ECONNRESET|disconnected/);
    const plain = net.connect(port, "127.0.0.1").on("error", () => {});
    plain.write("GET / HTTP/1.1\r\n\r\n");
    await new Promise((resolve) => plain.once("close", resolve));
    await listener.close();
  });
});
