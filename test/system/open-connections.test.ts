/** Real agents close what has lost its instance, its route or its permission. */
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import * as http2 from "node:http2";
import * as net from "node:net";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { type AgentProcess, Fleet } from "../support/fleet.ts";
import { eventually } from "../support/polling.ts";
import { freePort } from "../support/ports.ts";

const DRAIN_MS = 1_500;
const GATEWAY_API = "gateway.networking.k8s.io/v1";

const portOf = (address: string) => Number(address.split(":").at(-1));

describe.each(["0", "1"])("with %s data threads", (threads) => {
  const fleet = new Fleet();
  const config = join(fleet.directory, "near.yaml");
  const echo = net.createServer((socket) => socket.on("error", () => {}).pipe(socket));
  const grpc = http2.createServer().on("stream", (stream) => {
    stream.on("error", () => {}).respond({ "content-type": "application/grpc" });
    const timer = setInterval(() => stream.write(Buffer.alloc(5)), 20);
    stream.on("close", () => clearInterval(timer));
  });
  const portsOf = (server: net.Server) => [
    { port: (server.address() as net.AddressInfo).port, servicePort: 80 },
  ];
  let near: AgentProcess;
  let far: AgentProcess;

  beforeAll(async () => {
    await Promise.all([echo, grpc].map((each) => once(each.listen(0, "127.0.0.1"), "listening")));
    writeFileSync(config, "egress: allow\n");
    const args = ["--drain-timeout", `${DRAIN_MS}ms`, "--data-threads", threads];
    far = await fleet.agent("far", { args });
    const own = ["--label", "gateway=true", "--config", config];
    near = await fleet.agent("near", { join: far.bind, args: [...args, ...own] });
  }, 60_000);

  afterAll(async () => {
    await fleet[Symbol.asyncDispose]();
    echo.close();
    grpc.close();
  });

  const pathOf = (name: string) => `/v1/services/default/${name}/one`;
  const register = (name: string, more: object = {}) =>
    fleet.api(far, "PUT", pathOf(name), { protocol: "tcp", ports: portsOf(echo), ...more });

  async function apply(apiVersion: string, kind: string, name: string, spec: object) {
    const objects = [{ apiVersion, kind, metadata: { name }, spec }];
    const answer = await fleet.api(far, "PUT", "/v1/policies", { objects });
    expect(answer).not.toHaveProperty("detail");
  }

  /** A connection to the echo server: through the proxy, or through a port. */
  async function open(to: string | number, fields = ""): Promise<net.Socket> {
    const attempt = async () => {
      const port = typeof to === "number" ? to : portOf(near.proxy);
      const socket = net.connect(port, "127.0.0.1").on("error", () => {});
      const isProxied = typeof to === "string";
      const head = `CONNECT ${to} HTTP/1.1\r\nHost: ${to}\r\n${fields}\r\n`;
      const isConnected = !isProxied || (await reply(socket, head)).startsWith("HTTP/1.1 200");
      if (isConnected && (await reply(socket, "ping")) === "ping") return socket;
      socket.destroy();
      return undefined;
    };
    return (await eventually(`${to}`, 20_000, attempt, Boolean)).value as net.Socket;
  }

  function reply(socket: net.Socket, text: string): Promise<string> {
    return new Promise((resolve) => {
      socket.once("data", (bytes) => resolve(String(bytes)));
      socket.write(text, (error) => error && resolve(""));
      socket.once("close", () => resolve(""));
    });
  }

  /** How long after the beginning of the change the connection was closed. */
  async function closing(socket: NodeJS.EventEmitter, change: () => Promise<unknown>) {
    const startedAt = performance.now();
    let isClosed = false;
    socket.once("close", () => {
      isClosed = true;
    });
    await change();
    await eventually("its end", 20_000, async () => isClosed, Boolean);
    return performance.now() - startedAt;
  }

  it.concurrent("closes a connection after its instance was deregistered, and no other", async () => {
    await Promise.all(["former", "kept"].map((name) => register(name)));
    const [former, kept] = [await open("former.mesh:80"), await open("kept.mesh:80")];
    await fleet.api(far, "DELETE", pathOf("kept"));
    await register("kept");
    const ms = await closing(former, () => fleet.api(far, "DELETE", pathOf("former")));
    expect(ms).toBeGreaterThan(DRAIN_MS);
    expect(await reply(kept, "still")).toBe("still");
    kept.destroy();
  });

  it.concurrent("closes connections on a failed check only where a ServicePolicy says so", async () => {
    const targetRefs = [{ kind: "Service", name: "strict" }];
    const spec = { targetRefs, onUnhealthy: "CloseConnections" };
    await apply("grapevine.dev/v1", "ServicePolicy", "strict", spec);
    for (const name of ["strict", "lenient"]) {
      await register(name, { check: { type: "ttl", ttlMs: 600_000 } });
      await fleet.api(far, "POST", `${pathOf(name)}/pass`, {});
    }
    const [strict, lenient] = [await open("strict.mesh:80"), await open("lenient.mesh:80")];
    await fleet.api(far, "POST", `${pathOf("lenient")}/fail`, {});
    await closing(strict, () => fleet.api(far, "POST", `${pathOf("strict")}/fail`, {}));
    expect(await reply(lenient, "still")).toBe("still");
    lenient.destroy();
  });

  it.concurrent("closes a connection to an instance that its Service no longer selects", async () => {
    await register("pg", { tags: { role: "primary" } });
    const spec = { selector: { app: "pg", role: "primary" }, ports: [{ port: 80 }] };
    await apply("v1", "Service", "writer", spec);
    const [writer, any] = [await open("writer.mesh:80"), await open("pg.mesh:80")];
    const ms = await closing(writer, () => register("pg", { tags: { role: "replica" } }));
    expect(ms).toBeGreaterThan(DRAIN_MS);
    expect(await reply(any, "still")).toBe("still");
    any.destroy();
  });

  it.concurrent("closes a busy gRPC stream that has lost its permission or its instance", async () => {
    await register("feed", { protocol: "grpc", ports: portsOf(grpc) });
    const session = http2.connect(`http://${near.proxy}`);
    const watch = async (path: string) => {
      const call = async () => {
        const head = { ":method": "POST", ":authority": "feed.mesh", ":path": path };
        const stream = session.request({ ...head, "content-type": "application/grpc" }).end();
        const [headers] = await once(stream.resume(), "response");
        return headers["grpc-status"] === undefined ? stream : undefined;
      };
      return (await eventually(path, 20_000, call, Boolean)).value as http2.ClientHttp2Stream;
    };
    const [secret, news] = [await watch("/a.Feed/Secret"), await watch("/a.Feed/News")];
    const statuses = [secret, news].map(async (stream) => {
      const [trailers] = await once(stream, "trailers");
      return trailers["grpc-status"];
    });
    const rules = { allow: [{ from: ["*"] }], deny: [{ paths: ["/a.Feed/Secret"] }] };
    const spec = { targetRefs: [{ kind: "Service", name: "feed" }], ...rules };
    await closing(secret, () => apply("grapevine.dev/v1", "AccessPolicy", "feed", spec));
    await once(news, "data");
    await closing(news, () => fleet.api(far, "DELETE", pathOf("feed")));
    // PERMISSION_DENIED and UNAVAILABLE.
    expect(await Promise.all(statuses)).toEqual(["7", "14"]);
    session.close();
  });

  it.concurrent("closes a connection through a Gateway whose route or listener has changed", async () => {
    await Promise.all(["blue", "green"].map((name) => register(name)));
    const port = await freePort();
    const listen = (at: number) =>
      apply(GATEWAY_API, "Gateway", "edge", {
        gatewayClassName: "mesh",
        addresses: [{ value: "127.0.0.1" }],
        listeners: [{ name: "tcp", port: at, protocol: "TCP" }],
      });
    const lead = (name: string) =>
      apply(GATEWAY_API, "TCPRoute", "db", {
        parentRefs: [{ name: "edge" }],
        rules: [{ backendRefs: [{ name, port: 80 }] }],
      });
    await listen(port);
    await lead("blue");
    expect(await closing(await open(port), () => lead("green"))).toBeGreaterThan(DRAIN_MS);
    const ms = await closing(await open(port), async () => listen(await freePort()));
    expect(ms).toBeGreaterThan(DRAIN_MS);
  });

  it.concurrent("closes a tunnel that was opened with the password of a removed workload", async () => {
    await register("vault");
    const openAs = async (name: string) => {
      const given = await fleet.api(near, "PUT", `/v1/workloads/shop/${name}`, {});
      const { username, password } = new URL((given as { proxy: string }).proxy);
      return open(
        "vault.mesh:80",
        `Proxy-Authorization: Basic ${btoa(`${username}:${password}`)}\r\n`,
      );
    };
    const [leaked, kept] = [await openAs("leaked"), await openAs("kept")];
    await closing(leaked, () => fleet.api(near, "DELETE", "/v1/workloads/shop/leaked"));
    expect(await reply(kept, "still")).toBe("still");
    kept.destroy();
  });

  it.concurrent("closes a connection that leaves the mesh once that is denied", async () => {
    const socket = await open(`127.0.0.1:${portsOf(echo)[0]?.port}`);
    writeFileSync(config, "egress: deny\n");
    await closing(socket, () => fleet.api(near, "POST", "/v1/reload", {}));
  });
});
