import http from "node:http";
import type { AddressInfo } from "node:net";
import { networkInterfaces } from "node:os";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { externalTarget, outsideTarget } from "../../../agent/listeners/outside.ts";
import { openExchange } from "../../../core/memory/memory-client.ts";
import type { ExternalHost } from "../../../core/router/external-hosts.ts";
import type { ServiceKey } from "../../../core/types.ts";
import { NotingObserver } from "../../core/router/fakes.ts";
import { LocalPath } from "../../transport/http/local-path.ts";
import { LoopbackNetwork } from "../../transport/http/loopback-network.ts";

const network = new LoopbackNetwork();
const path = new LocalPath(
  { targets: new Map(), protocols: new Map(), ports: [] },
  {},
  outsideTarget,
  network,
);
const server = http.createServer((_request, response) => response.end("for this host only"));
let port = 0;
beforeAll(async () => {
  await new Promise<void>((resolve) => server.listen(0, "::", resolve));
  ({ port } = server.address() as AddressInfo);
});
afterAll(() => {
  path.close();
  server.closeAllConnections();
  server.close();
});

/** The result for a client at `remote`: the status of the response, or the error code. */
async function ask(remote: string, host: string, kind: "http" | "tcp" = "http"): Promise<string> {
  const head = {
    kind,
    method: "GET",
    path: "/",
    authority: host,
    headers: ["Host", host],
    body: 0,
    upgrade: undefined,
    expectContinue: false,
  };
  return await new Promise((resolve) => {
    const observer = new NotingObserver();
    observer.onHead = ({ status }) => resolve(`${status}`);
    observer.onError = (error) => resolve(error.short);
    const destination = { kind: "outside", host, port } as const;
    const front = { head, destination, key: undefined, listener: "test", remote };
    openExchange(path.requests, front, observer);
  });
}

const own = Object.values(networkInterfaces()).flatMap((entries) => entries ?? []);
const outward = own.find(({ internal, family }) => !internal && family === "IPv4")?.address;

describe("a proxy that serves other hosts", () => {
  it("lets clients on its own host reach local services", async () => {
    for (const client of ["127.0.0.1:9", "[::1]:9", `${outward ?? "127.0.0.2"}:9`]) {
      expect(await ask(client, "localhost")).toBe("200");
    }
  });

  it.each([
    ["localhost"],
    ["127.0.0.1"],
    ["127.8.8.8"],
    ["0.0.0.0"],
    ["::1"],
    ["::"],
    ["::ffff:127.0.0.1"],
    ["169.254.169.254"],
    ["fe80::1"],
    [outward ?? "127.0.0.1"],
  ])("refuses %s to others, even if it has open connections", async (host) => {
    await ask("127.0.0.1:9", "localhost");
    network.dialled.length = 0;
    expect(await ask("192.0.2.1:9", host)).toBe("egress_denied");
    expect(await ask("192.0.2.1:9", host, "tcp")).toBe("egress_denied");
    expect(network.dialled).toEqual([]);
  });

  it("dials for others only those addresses of a name that are elsewhere", async () => {
    network.names.set("mixed.test", ["127.0.0.1", "169.254.0.9", "192.0.2.7"]);
    network.dialled.length = 0;
    expect(await ask("192.0.2.1:9", "mixed.test")).toBe("egress_failed");
    expect(new Set(network.dialled)).toEqual(new Set(["192.0.2.7"]));
  });

  it("connects others to external hosts, and reports failures", async () => {
    expect(await ask("192.0.2.1:9", "nowhere.invalid")).toBe("egress_failed");
  });
});

describe("a declared server outside the mesh", () => {
  const tls = { id: "1", serverName: "a.example", authorities: undefined, protocols: [] };
  const declared: ExternalHost = {
    service: "shop/payments" as ServiceKey,
    id: "outside",
    protocol: "http",
    ports: [80, 443],
    host: "a.example",
    port: 443,
    authority: "a.example",
    tls,
  };
  const local = "127.0.0.1:9";

  it("is not reached by other agents through this one", () => {
    expect(externalTarget(declared, "http", undefined)).toMatchObject({ short: "not_owner" });
    expect(externalTarget(declared, "http", local)).toMatchObject({
      port: 443,
      isForRemote: false,
    });
    expect(externalTarget(declared, "http", "192.0.2.1:9")).toMatchObject({ isForRemote: true });
  });

  it("receives data that applications encrypt themselves unchanged", () => {
    expect(externalTarget(declared, "http", local)).toHaveProperty("tls");
    expect(externalTarget(declared, "tcp", local)).not.toHaveProperty("tls");
    expect(externalTarget({ ...declared, protocol: "tcp" }, "tcp", local)).toHaveProperty("tls");
  });
});
