import { mkdtempSync, rmSync } from "node:fs";
import * as https from "node:https";
import * as net from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, afterEach, beforeEach, expect, it, vi } from "vitest";
import { CapturedTargets } from "../../../agent/listeners/captured-targets.ts";
import { GatewayListeners } from "../../../agent/listeners/gateway-listeners.ts";
import { Gateways } from "../../../agent/listeners/gateways.ts";
import {
  type OpenServiceListener,
  openListener,
} from "../../../agent/listeners/service-listener.ts";
import { sealSecret } from "../../../agent/policies/secrets.ts";
import { Log } from "../../../agent/telemetry/log.ts";
import type { PolicyDocument } from "../../../core/policy.ts";
import { developmentIdentity } from "../../../transport/identity/node-identity.ts";
import { EXAMPLE_CERT, EXAMPLE_KEY } from "../../integration/example-certificate.ts";
import { gatewayWith, listener, object } from "../../policies/gateways/fixture.ts";
import { freePort } from "../../support/ports.ts";
import { AUTHORITY } from "../../transport/http/renewed-authority.ts";
import { Rig } from "../../transport/http/rig.ts";
import { meshView } from "../views.ts";

const dataDir = mkdtempSync(join(tmpdir(), "grapevine-gateways-"));
const { identity } = developmentIdentity({ dataDir, name: "edge" });

let rig: Rig;
let gateways: Gateways;
let documents: readonly PolicyDocument[];
let port: number;
/** The ports that names were asked to leave, each time. */
let claims: number[][];

beforeEach(async () => {
  rig = new Rig();
  port = await freePort();
  claims = [];
  const sink = { write: () => {}, flush: async () => undefined };
  const listeners = new GatewayListeners({ id: identity.id, secretKey: identity.privateKey.raw });
  const front = {
    requests: rig.path.requests,
    report: () => {},
    opened: Promise.resolve(),
    isOwn: () => false,
    view: () => meshView({}),
    userOf: () => undefined,
    captured: new CapturedTargets(),
    gateways: listeners,
  };
  const parts = {
    config: { labels: { gateway: "true" }, bind: { host: "127.0.0.1" }, drainTimeoutMs: 15_000 },
    trust: { identity },
    claimPorts: async (ports: ReadonlySet<number>) => void claims.push([...ports]),
    log: new Log({ level: "info", sink, readable: false }),
    policies: { enforced: () => documents },
    listeners,
    openListener: (...port: Parameters<OpenServiceListener>) => openListener(front, ...port),
  };
  gateways = new Gateways(parts as unknown as ConstructorParameters<typeof Gateways>[0]);
});
afterEach(async () => {
  vi.restoreAllMocks();
  await gateways.close();
  await rig.close();
});
afterAll(() => rmSync(dataDir, { recursive: true, force: true }));

/** An HTTPS port without routes, for clients with a certificate from this authority. */
function checking(authority: string, address = "127.0.0.1"): readonly PolicyDocument[] {
  const stringData = { "tls.crt": EXAMPLE_CERT, "tls.key": EXAMPLE_KEY };
  const caCertificateRefs = [{ kind: "ConfigMap", group: "", name: "clients" }];
  const tls = { frontend: { default: { validation: { caCertificateRefs } } } };
  const certificateRefs = [{ name: "cert" }];
  return [
    object("Secret", "cert", {}, sealSecret({ stringData }, [identity.id])),
    object("ConfigMap", "clients", {}, { data: { "ca.crt": authority } }),
    gatewayWith({ tls, addresses: [{ value: address }] }, [
      listener("web", { port, protocol: "HTTPS", tls: { certificateRefs } }),
    ]),
  ];
}

/** The status of the response to a client whose certificate is its own authority. */
function ask(agent: https.Agent | false = false): Promise<number | undefined> {
  const client = { cert: EXAMPLE_CERT, key: EXAMPLE_KEY, rejectUnauthorized: false, agent };
  return new Promise((resolve, reject) => {
    const request = https.get({ host: "127.0.0.1", port, ...client }, (response) => {
      response.resume().on("end", () => resolve(response.statusCode));
    });
    request.on("error", reject);
  });
}

it("replaces the authority of clients without closing the port", async () => {
  documents = checking(EXAMPLE_CERT);
  await gateways.update();
  expect(await ask()).toBe(404);
  const closed = vi.spyOn(net.Server.prototype, "close");
  documents = checking(AUTHORITY);
  await gateways.update();
  await expect(ask()).rejects.toThrow();
  expect(closed).not.toHaveBeenCalled();
});

it("has clients connect again when their authority is replaced", async () => {
  const agent = new https.Agent({ keepAlive: true, maxSockets: 1 });
  documents = checking(EXAMPLE_CERT);
  await gateways.update();
  expect(await ask(agent)).toBe(404);
  const [socket] = Object.values(agent.freeSockets).flatMap((sockets) => sockets ?? []);
  documents = checking(AUTHORITY);
  await gateways.update();
  await new Promise((resolve) => socket?.once("close", resolve));
  await expect(ask(agent)).rejects.toThrow();
  agent.destroy();
});

it("listens as soon as another program has left its port, and says so until then", async () => {
  const other = net.createServer();
  await new Promise<void>((resolve) => other.listen(port, "127.0.0.1", resolve));
  documents = checking(EXAMPLE_CERT);
  await gateways.update();
  const gateway = documents
    .flatMap(({ kind, namespace, name }) => (kind === "Gateway" ? `${namespace}/${name}` : []))
    .join();
  expect(gateways.closedPorts(gateway)).toEqual([expect.stringContaining("EADDRINUSE")]);
  other.close();
  await expect.poll(() => gateways.closedPorts(gateway)).toEqual([]);
  expect(await ask()).toBe(404);
});

it("does not take a port from names again while another program still has it", async () => {
  const other = net.createServer();
  await new Promise<void>((resolve) => other.listen(port, "127.0.0.1", resolve));
  documents = checking(EXAMPLE_CERT, "0.0.0.0");
  await gateways.update();
  await gateways.update();
  expect(claims).toEqual([[port], []]);
  other.close();
  await expect.poll(() => ask().catch(() => "closed")).toBe(404);
  expect(claims.at(-1)).toEqual([port]);
});
