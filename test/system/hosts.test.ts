/** An agent on an ordinary host: signals, log rotation, health checks and certificates. */
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { existsSync, readdirSync, readFileSync, readlinkSync, renameSync } from "node:fs";
import * as http2 from "node:http2";
import { join } from "node:path";
import { connect } from "node:tls";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { isMissing } from "../programs/programs.ts";
import { type AgentProcess, Fleet, get, request } from "../support/fleet.ts";
import { eventually } from "../support/polling.ts";
import { freePort } from "../support/ports.ts";

const fleet = new Fleet();
const file = (name: string) => join(fleet.directory, name);
const read = (name: string) => (existsSync(file(name)) ? readFileSync(file(name), "utf8") : "");
let agent: AgentProcess;

beforeAll(async () => {
  const args = ["--access-log", file("access.log"), "--label", "gateway=true"];
  agent = await fleet.agent("edge", { args });
}, 60_000);
afterAll(() => fleet[Symbol.asyncDispose]());

async function lineFor(path: string): Promise<{ readonly responseBytes: number }> {
  const find = async () =>
    read("access.log")
      .split("\n")
      .find((line) => line.includes(`"${path}"`));
  return JSON.parse((await eventually(path, 10_000, find, Boolean)).value as string);
}

/** The inodes of the process's TCP sockets that listen. */
function listeningSockets(pid: number): string[] {
  const folder = `/proc/${pid}/fd`;
  const own = readdirSync(folder).flatMap((name) =>
    existsSync(join(folder, name)) ? readlinkSync(join(folder, name)) : [],
  );
  return ["tcp", "tcp6"]
    .flatMap((table) => readFileSync(`/proc/${pid}/net/${table}`, "utf8").split("\n"))
    .map((line) => line.trim().split(/\s+/))
    .filter((row) => row[3] === "0A" && own.includes(`socket:[${row[9]}]`))
    .map((row) => row[9] as string)
    .sort();
}

it("reopens the access log on SIGUSR1, and opens no port", async () => {
  const before = listeningSockets(agent.pid);
  renameSync(file("access.log"), file("access.log.1"));
  agent.child.kill("SIGUSR1");
  await eventually("the new file", 10_000, async () => existsSync(file("access.log")), Boolean);
  await get(agent, "http://absent.mesh/rotated");
  await lineFor("/rotated");
  expect(read("access.log.1")).not.toContain("/rotated");
  expect(listeningSockets(agent.pid)).toEqual(before);
  expect(agent.log()).not.toMatch(/debugger|inspector/i);
});

it("keeps running on SIGUSR2", async () => {
  agent.child.kill("SIGUSR2");
  await eventually("its log", 10_000, async () => agent.log().includes("SIGUSR2"), Boolean);
  expect((await get(agent, "http://absent.mesh/")).text).toContain("absent");
});

it("logs the length of the body of its own responses", async () => {
  const { text } = await get(agent, "http://absent.mesh/one");
  expect((await lineFor("/one")).responseBytes).toBe(text.length);

  const [host, port] = agent.proxy.split(":");
  await request({ host, port, method: "HEAD", path: "http://absent.mesh/head" });
  expect((await lineFor("/head")).responseBytes).toBe(0);

  const session = http2.connect(`http://${agent.proxy}`);
  const chunks = await session.request({ ":authority": "absent.mesh", ":path": "/two" }).toArray();
  session.close();
  expect((await lineFor("/two")).responseBytes).toBe(Buffer.concat(chunks).length);
});

it("sends requests to a server that answers only its own host, and only behind TLS", async () => {
  const port = await fleet.server(({ headers, url }, response) => {
    const isKnown = headers.host === "shop.example.org" && headers["x-forwarded-proto"] === "https";
    response.writeHead(url === "/up" && !isKnown ? 400 : 200).end();
  });
  const check = ["--check", "http:/up", "--check-host", "shop.example.org"];
  const header = ["--check-header", "X-Forwarded-Proto: https"];
  const args = ["register", "shop", "--port", `${port}`, ...check, ...header];
  expect(await fleet.command(agent, args)).toMatchObject({ code: 0 });
  const health = () => fleet.api(agent, "GET", "/v1/services/default/shop");
  await eventually("its check", 10_000, health, (it) => JSON.stringify(it).includes("HTTP 200"));
  expect((await get(agent, "http://shop.mesh/")).status).toBe(200);
});

it("warns of CloseConnections only for an instance without a check", async () => {
  const port = await fleet.server((_, response) => response.end());
  await fleet.command(agent, ["register", "checked", "--port", `${port}`, "--check", "tcp"]);
  await fleet.command(agent, ["register", "plain", "--port", `${port}`]);
  const targetRefs = ["checked", "plain"].map((name) => ({ kind: "Service", name }));
  const spec = { targetRefs, onUnhealthy: "CloseConnections" };
  const policy = {
    apiVersion: "grapevine.dev/v1",
    kind: "ServicePolicy",
    metadata: { name: "p" },
    spec,
  };
  const answer = JSON.stringify(
    await fleet.api(agent, "PUT", "/v1/policies", { objects: [policy] }),
  );
  expect(answer).toMatch(/NoHealthCheck[^"]*default\/plain/);
  expect(answer).not.toMatch(/default\/checked|UnknownToAgents/);
});

describe.skipIf(isMissing("openssl"))("a listener with ECDSA and RSA certificates", () => {
  const KEYS = { ec: ["ec", "-pkeyopt", "ec_paramgen_curve:P-256"], rsa: ["rsa:2048"] };
  let port = 0;
  let mixedPort = 0;

  function issue(name: string, type: keyof typeof KEYS, issuer?: string, host?: string): void {
    const signer = issuer === undefined ? [] : ["-CA", `${issuer}.crt`, "-CAkey", `${issuer}.key`];
    const names = host === undefined ? [] : ["-addext", `subjectAltName=DNS:${host}`];
    const files = ["-keyout", `${name}.key`, "-out", `${name}.crt`];
    const args = ["req", "-x509", "-noenc", "-subj", `/CN=${name}`, "-newkey", ...KEYS[type]];
    execFileSync("openssl", [...args, ...signer, ...names, ...files], {
      cwd: fleet.directory,
      stdio: "pipe",
    });
  }

  /** Each has an intermediate of its own, which the handshake must carry. */
  function secret(name: string, type: keyof typeof KEYS, host: string) {
    issue(`${name}-issuer`, "ec", "root");
    issue(name, type, `${name}-issuer`, host);
    const chain = read(`${name}.crt`) + read(`${name}-issuer.crt`);
    const stringData = { "tls.crt": chain, "tls.key": read(`${name}.key`) };
    return {
      apiVersion: "v1",
      kind: "Secret",
      metadata: { name },
      type: "kubernetes.io/tls",
      stringData,
    };
  }

  async function offered(servername: string, options: object): Promise<string> {
    const trust = { ca: read("root.crt"), checkServerIdentity: () => undefined };
    const socket = connect({ host: "127.0.0.1", port, servername, ...trust, ...options });
    try {
      await once(socket, "secureConnect");
      return String(socket.getPeerCertificate().subject.CN);
    } catch (error) {
      return String(error);
    } finally {
      socket.destroy();
    }
  }

  beforeAll(async () => {
    port = await freePort();
    mixedPort = await freePort();
    issue("root", "ec");
    const secrets = [
      secret("shop-ec", "ec", "shop.example.org"),
      secret("other-rsa", "rsa", "other.example.net"),
      secret("wild-ec", "ec", "*.example.org"),
      secret("shop-rsa", "rsa", "shop.example.org"),
    ];
    const tls = { certificateRefs: secrets.map(({ metadata }) => metadata) };
    secrets.push(secret("wild-rsa", "rsa", "*.example.org"));
    const mixed = {
      certificateRefs: ["shop-ec", "other-rsa", "wild-rsa"].map((name) => ({ name })),
    };
    const listeners = [
      { name: "https", port, protocol: "HTTPS", tls },
      { name: "mixed", port: mixedPort, protocol: "HTTPS", tls: mixed },
    ];
    const spec = { gatewayClassName: "mesh", addresses: [{ value: "127.0.0.1" }], listeners };
    const apiVersion = "gateway.networking.k8s.io/v1";
    const objects = [...secrets, { apiVersion, kind: "Gateway", metadata: { name: "edge" }, spec }];
    await fleet.api(agent, "PUT", "/v1/policies", { objects });
    const ask = () => offered("shop.example.org", {});
    await eventually("the listener", 10_000, ask, (name) => name.startsWith("shop"));
  }, 60_000);

  it.each([
    ["shop.example.org", { maxVersion: "TLSv1.2", ciphers: "aRSA" }, "shop-rsa"],
    ["shop.example.org", { maxVersion: "TLSv1.2", ciphers: "aECDSA" }, "shop-ec"],
    ["shop.example.org", { sigalgs: "rsa_pss_rsae_sha256" }, "shop-rsa"],
    ["shop.example.org", { sigalgs: "ecdsa_secp256r1_sha256" }, "shop-ec"],
    ["", { sigalgs: "rsa_pss_rsae_sha256" }, "shop-rsa"],
    ["other.example.net", {}, "other-rsa"],
    ["www.example.org", { sigalgs: "rsa_pss_rsae_sha256:ecdsa_secp256r1_sha256" }, "wild-ec"],
  ])("serves a client of %j with %j", async (host, options, expected) => {
    expect(await offered(host, options)).toBe(expected);
  });

  it("offers a client without SNI the wildcard that covers the first certificate's name", async () => {
    expect(await offered("", { port: mixedPort, sigalgs: "rsa_pss_rsae_sha256" })).toBe("wild-rsa");
    expect(await offered("", { port: mixedPort })).toBe("shop-ec");
  });
});
