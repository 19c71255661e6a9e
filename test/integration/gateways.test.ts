import { once } from "node:events";
import { writeFileSync } from "node:fs";
import * as https from "node:https";
import * as net from "node:net";
import { join } from "node:path";
import { connect } from "node:tls";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { type AgentProcess, Fleet } from "../support/fleet.ts";
import { eventually } from "../support/polling.ts";
import { freePort } from "../support/ports.ts";
import { EXAMPLE_CERT, EXAMPLE_KEY } from "./example-certificate.ts";
import { INSPECTED, Inspector } from "./inspector.ts";

const fleet = new Fleet();
afterAll(() => fleet[Symbol.asyncDispose]());

const file = (name: string) => join(fleet.directory, name);
let gateway: AgentProcess;
let other: AgentProcess;
const ports = { http: 0, https: 0 };

const metadata = (name: string) => ({ name, namespace: "infra" });
const apiVersion = "gateway.networking.k8s.io/v1";

const tls = { certificateRefs: [{ name: "cert" }] };

function objects(first: object = { protocol: "HTTP" }) {
  const listeners = [
    { name: "http", port: ports.http, ...first },
    {
      name: "https",
      port: ports.https,
      protocol: "HTTPS",
      hostname: "*.example.org",
      tls,
    },
    {
      name: "apex",
      port: ports.https,
      protocol: "HTTPS",
      hostname: "example.org",
      tls,
    },
  ];
  const addresses = [{ type: "IPAddress", value: "127.0.0.1" }];
  return [
    {
      apiVersion,
      kind: "GatewayClass",
      metadata: { name: "mesh" },
      spec: { controllerName: "example.org/controller" },
    },
    {
      apiVersion: "v1",
      kind: "Secret",
      metadata: metadata("cert"),
      type: "kubernetes.io/tls",
      stringData: { "tls.crt": EXAMPLE_CERT, "tls.key": EXAMPLE_KEY },
    },
    {
      apiVersion,
      kind: "Gateway",
      metadata: metadata("edge"),
      spec: { gatewayClassName: "mesh", addresses, listeners },
    },
    {
      apiVersion,
      kind: "HTTPRoute",
      metadata: metadata("web"),
      spec: {
        parentRefs: [{ name: "edge" }],
        rules: [{ backendRefs: [{ name: "web", port: 80 }] }],
      },
    },
  ];
}

function secureGet(
  serverName: string,
  host = serverName,
  port = ports.https,
): Promise<{ readonly text: string; readonly subject: string }> {
  return new Promise((resolve, reject) => {
    const options = { host: "127.0.0.1", port, servername: serverName };
    const request = https.get(
      { ...options, headers: { host }, rejectUnauthorized: false, agent: false },
      (response) => {
        const { socket } = response as unknown as { socket: import("node:tls").TLSSocket };
        const subject = String(socket.getPeerCertificate().subject?.CN);
        let text = "";
        response.setEncoding("utf8").on("data", (part: string) => {
          text += part;
        });
        response.on("end", () => resolve({ text, subject }));
      },
    );
    request.on("error", reject);
  });
}

beforeAll(async () => {
  ports.http = await freePort();
  ports.https = await freePort();
  other = await fleet.agent("inside");
  gateway = await fleet.agent("edge", {
    join: other.bind,
    args: ["--label", "gateway=true", "--data-threads", "2"],
    // Without a configuration, as on a minimal host, OpenSSL asks more clients for another key share.
    env: { ...INSPECTED, OPENSSL_CONF: "/dev/null" },
  });
  const port = await fleet.server((request, response) => {
    const { host, "x-forwarded-proto": proto } = request.headers;
    response.end(`${host} ${proto}`);
  });
  await fleet.api(other, "PUT", "/v1/services/infra/web/one", { ports: [{ port }] });
});

describe("a Gateway", () => {
  it("is served by the agents labelled for it, wherever it was applied", async () => {
    const items = objects();
    writeFileSync(file("gateway.json"), JSON.stringify({ apiVersion: "v1", kind: "List", items }));
    const applied = await fleet.command(other, ["policy", "apply", "-f", file("gateway.json")]);
    expect([applied.code, applied.stderr]).toEqual([0, ""]);
    const url = `http://127.0.0.1:${ports.http}/`;
    const { value } = await eventually(
      "the listener",
      5_000,
      () => fetch(url).then(async (response) => [response.status, await response.text()], String),
      (answer) => answer[0] === 200,
    );
    expect(value).toEqual([200, `127.0.0.1:${ports.http} http`]);
  });

  it("selects HTTP/2 for a client that offers it, also after a HelloRetryRequest", async () => {
    const options = { port: ports.https, host: "127.0.0.1", servername: "www.example.org" };
    const offer = { ecdhCurve: "X448:X25519", ALPNProtocols: ["h2", "http/1.1"] };
    const socket = connect({ ...options, ...offer, ca: EXAMPLE_CERT });
    await once(socket, "secureConnect");
    socket.destroy();
    expect(socket.alpnProtocol).toBe("h2");
  });

  it("is served by data threads while the main thread is blocked", async () => {
    using inspector = await Inspector.attach(gateway);
    await inspector.whileBlocked(file("blocked"), async () => {
      for (let count = 0; count < 6; count += 1) {
        expect(await secureGet("www.example.org")).toMatchObject({ text: "www.example.org https" });
      }
    });
  });

  it("is pending while another program has its port, and listens once that has gone", async () => {
    const taken = await freePort();
    const program = net.createServer();
    await new Promise<void>((resolve) => program.listen(taken, "127.0.0.1", resolve));
    const listeners = [{ name: "http", port: taken, protocol: "HTTP" }];
    const spec = { gatewayClassName: "mesh", listeners };
    writeFileSync(
      file("late.json"),
      JSON.stringify({ apiVersion, kind: "Gateway", metadata: metadata("late"), spec }),
    );
    await fleet.command(gateway, ["policy", "apply", "-f", file("late.json")]);
    const status = async () => (await fleet.command(gateway, ["policy", "get", "--json"])).stdout;
    await eventually("the reason", 10_000, status, (text) => /"Pending".*EADDRINUSE/s.test(text));
    const { stdout } = await fleet.command(gateway, ["status"]);
    expect(stdout).toMatch(/^not open +Gateway infra\/late: .*EADDRINUSE/ms);
    program.close();
    await eventually("the listener", 10_000, status, (text) => !text.includes("EADDRINUSE"));
    expect((await fetch(`http://127.0.0.1:${taken}/`)).status).toBe(404);
    await fleet.command(gateway, ["policy", "delete", "-f", file("late.json")]);
  });

  it("terminates TLS with the certificate in its Secret, which other agents cannot read", async () => {
    expect(await secureGet("www.example.org")).toEqual({
      text: "www.example.org https",
      subject: "example.org",
    });
    for (const agent of [gateway, other]) {
      const { stdout } = await fleet.command(agent, ["policy", "get", "--json"]);
      expect(stdout).not.toContain("PRIVATE KEY");
      expect(stdout).not.toContain(Buffer.from(EXAMPLE_KEY).toString("base64").slice(0, 40));
      const shown = JSON.parse(stdout) as { kind: string; status: { listeners?: object[] } }[];
      expect(shown.find(({ kind }) => kind === "Gateway")?.status.listeners).toMatchObject([
        { name: "http", attachedRoutes: 1 },
        { name: "https", attachedRoutes: 1 },
        { name: "apex", attachedRoutes: 1 },
      ]);
    }
  });

  it("lets no TLS connection reach the hosts of another listener", async () => {
    const { text } = await secureGet("www.example.org", "example.org");
    expect(text).toBe("the connection was opened for another host\n");
  });

  it("keeps a port whose protocol changes", async () => {
    const items = objects({ protocol: "HTTPS", tls });
    writeFileSync(file("gateway.json"), JSON.stringify({ apiVersion: "v1", kind: "List", items }));
    await fleet.command(other, ["policy", "apply", "-f", file("gateway.json")]);
    const { value } = await eventually(
      "TLS",
      5_000,
      () => secureGet("example.org", "example.org", ports.http).catch(() => undefined),
      (answer) => answer !== undefined,
    );
    expect(value?.text).toBe("example.org https");
  });

  it("closes its ports when it is deleted", async () => {
    await fleet.command(other, ["policy", "delete", "gateway/edge", "--namespace", "infra"]);
    await eventually(
      "the end",
      5_000,
      () =>
        fetch(`http://127.0.0.1:${ports.http}/`).then(
          () => "open",
          () => "closed",
        ),
      (state) => state === "closed",
    );
  });
});
