/** An instance that speaks only TLS, behind a real agent. */
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { createSecureServer } from "node:http2";
import type { AddressInfo } from "node:net";
import { connect } from "node:net";
import { join } from "node:path";
import { createServer, type Server, type TLSSocket } from "node:tls";
import { afterAll, beforeAll, expect, it } from "vitest";
import { objectOf, withSpec } from "../policies/review/objects.ts";
import { type AgentProcess, Fleet, get } from "../support/fleet.ts";
import { EXAMPLE_CERT, EXAMPLE_KEY } from "./example-certificate.ts";

const fleet = new Fleet();
const KEYS = { cert: EXAMPLE_CERT, key: EXAMPLE_KEY };
const web = createSecureServer(
  { ...KEYS, allowHTTP1: true },
  ({ httpVersion, socket, scheme }, response) =>
    response
      .writeHead(200, { scheme: scheme ?? "" })
      .end(`${httpVersion} ${(socket as TLSSocket).servername}`),
);
const db = createServer(KEYS, (socket) => socket.on("error", () => {}).end("decrypted"));
let agent: AgentProcess;

async function portOf(server: Server, host: string): Promise<number> {
  await once(server.listen(0, host), "listening");
  return (server.address() as AddressInfo).port;
}

async function policy(verb: "apply" | "delete", ...items: object[]): Promise<void> {
  const file = join(fleet.directory, "policies.json");
  writeFileSync(file, JSON.stringify({ kind: "List", items }));
  const { code, stderr } = await fleet.command(agent, ["policy", verb, "-f", file]);
  expect(code, stderr).toBe(0);
}

const AUTHORITY = objectOf("ConfigMap", "ca", { data: { "ca.crt": EXAMPLE_CERT } });
const secured = (hostname: string) =>
  withSpec("BackendTLSPolicy", {
    targetRefs: ["web", "h2", "db", "front"].map((name) => ({ name })),
    validation: { hostname, caCertificateRefs: [{ group: "", kind: "ConfigMap", name: "ca" }] },
  });

async function ask(name: string): Promise<string> {
  const { text, headers } = await get(agent, `http://${name}.shop.mesh/`);
  return String(headers["grapevine-error"] ?? text);
}

beforeAll(async () => {
  agent = await fleet.agent("a");
  const ports = [{ port: await portOf(web, "::1"), servicePort: 80 }];
  const register = (name: string, body: object) =>
    fleet.api(agent, "PUT", `/v1/services/shop/${name}/one`, body);
  await register("web", { ports });
  await register("hidden", { ports });
  await register("h2", { ports, protocol: "h2c" });
  await register("db", {
    ports: [{ port: await portOf(db, "127.0.0.1"), servicePort: 5432 }],
    protocol: "tcp",
  });
  const front = withSpec(
    "Service",
    { selector: { app: "hidden" }, ports: [{ port: 80 }] },
    "front",
  );
  await policy("apply", AUTHORITY, front, secured("a.example.org"));
});
afterAll(async () => {
  await fleet[Symbol.asyncDispose]();
  web.close();
  db.close();
});

it("gets requests in the protocol of its registration, also through a selector", async () => {
  expect(await ask("web")).toBe("1.1 a.example.org");
  expect(await ask("h2")).toBe("2.0 a.example.org");
  expect(await ask("front")).toBe("1.1 a.example.org");
});

it("is told over HTTP/2 that the scheme is https", async () => {
  expect((await get(agent, "http://h2.shop.mesh/")).headers["scheme"]).toBe("https");
});

it("gets TCP connections encrypted", async () => {
  const socket = connect(Number(agent.proxy.split(":").at(-1)), "127.0.0.1");
  socket.write("CONNECT db.shop.mesh:5432 HTTP/1.1\r\nHost: db.shop.mesh:5432\r\n\r\n");
  expect((await socket.toArray()).join("")).toMatch(/^HTTP\/1.1 200.*decrypted$/s);
});

it("gets nothing over its open connections once the policy fails", async () => {
  await policy("apply", secured("other.test"));
  expect(await ask("web")).toContain("ERR_TLS_CERT_ALTNAME_INVALID");
  await policy("delete", AUTHORITY);
  expect(await ask("h2")).toContain("is invalid: ConfigMap shop/ca does not exist");
  await policy("apply", { ...AUTHORITY, data: { "ca.crt": "" } }, secured("a.example.org"));
  expect(await ask("h2")).toContain("has no certificate in ca.crt");
  await policy("apply", AUTHORITY);
  expect(await ask("h2")).toBe("2.0 a.example.org");
});
