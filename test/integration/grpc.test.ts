import { writeFileSync } from "node:fs";
import { join } from "node:path";
import {
  Client,
  credentials,
  type Metadata,
  Server,
  ServerCredentials,
  type ServerDuplexStream,
  type ServerUnaryCall,
  type ServiceError,
  status,
} from "@grpc/grpc-js";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { type AgentProcess, Fleet } from "../support/fleet.ts";
import { eventually } from "../support/polling.ts";
import { freePort } from "../support/ports.ts";
import { EXAMPLE_CERT, EXAMPLE_KEY } from "./example-certificate.ts";

const fleet = new Fleet();
afterAll(() => fleet[Symbol.asyncDispose]());

const agents: AgentProcess[] = [];
const servers: Server[] = [];
const clients: Client[] = [];
afterAll(() => {
  for (const client of clients) client.close();
  for (const server of servers) server.forceShutdown();
});
/** What each server was asked for. */
const seen: string[] = [];

const text = {
  requestSerialize: Buffer.from,
  requestDeserialize: String,
  responseSerialize: Buffer.from,
  responseDeserialize: String,
};
const unary = { ...text, requestStream: false, responseStream: false };

/** Answers Greet with its name, Fail with an error, and sends back what Echo streams to it. */
async function startGreeter(name: string): Promise<number> {
  const server = new Server();
  server.addService(
    {
      greet: { ...unary, path: "/test.Greeter/Greet" },
      fail: { ...unary, path: "/test.Greeter/Fail" },
      echo: { ...text, path: "/test.Greeter/Echo", requestStream: true, responseStream: true },
    },
    {
      greet: (
        { request, metadata }: ServerUnaryCall<string, string>,
        answer: (error: null, text: string) => void,
      ) => {
        seen.push(`${name} ${request}`);
        answer(null, [name, request, ...metadata.get("x-set")].join(" "));
      },
      fail: (_call: unknown, answer: (error: Partial<ServiceError>) => void) =>
        answer({ code: status.NOT_FOUND, details: "no such greeting: 50 %" }),
      echo: (call: ServerDuplexStream<string, string>) => {
        call.on("data", (piece: string) => call.write(piece));
        call.on("end", () => call.end());
      },
    },
  );
  return new Promise((resolve, reject) => {
    const secure = ServerCredentials.createInsecure();
    server.bindAsync("127.0.0.1:0", secure, (error, port) => {
      if (error === null) resolve(port);
      else reject(error);
    });
    servers.push(server);
  });
}

function clientOf(agent: AgentProcess): Client {
  const options = { "grpc.default_authority": "greeter.shop.mesh" };
  const client = new Client(agent.proxy, credentials.createInsecure(), options);
  clients.push(client);
  return client;
}

function call(client: Client, method: string, request: string): Promise<string> {
  return new Promise((resolve, reject) => {
    const done = (error: ServiceError | null, answer?: string) =>
      error === null ? resolve(answer as string) : reject(error);
    client.makeUnaryRequest(`/test.Greeter/${method}`, Buffer.from, String, request, done);
  });
}

beforeAll(async () => {
  const args = ["--namespace", "shop", "--label", "gateway=true"];
  const first = await fleet.agent("shop", { args });
  agents.push(first, await fleet.agent("web", { join: first.bind, args: ["--namespace", "web"] }));
  for (const [at, name] of ["greeter", "greeter-v2", "shadow"].entries()) {
    const ports = [{ port: await startGreeter(name) }];
    const agent = agents[at % 2] as AgentProcess;
    const service = { ports, protocol: "grpc" };
    await fleet.api(agent, "PUT", `/v1/services/shop/${name}/${name}`, service);
  }
  for (const agent of agents) {
    await eventually(
      "all services",
      5_000,
      async () => (await fleet.api(agent, "GET", "/v1/services")) as readonly unknown[],
      (services) => services.length === 3,
    );
  }
});

describe("gRPC", () => {
  it("calls are routed one by one, through every agent", async () => {
    for (const agent of agents) {
      const client = clientOf(agent);
      expect(await call(client, "Greet", "hello")).toBe("greeter hello");
      await expect(call(client, "Fail", "hi")).rejects.toMatchObject({
        code: status.NOT_FOUND,
        details: "no such greeting: 50 %",
      });
    }
  });

  it("streams both ways, more than any buffer on the way holds", async () => {
    const client = clientOf(agents[1] as AgentProcess);
    const stream = client.makeBidiStreamRequest("/test.Greeter/Echo", Buffer.from, String);
    const piece = "x".repeat(100_000);
    let bytes = 0;
    stream.on("data", (answer: string) => {
      bytes += answer.length;
      if (bytes === 50 * piece.length) stream.end();
    });
    for (let count = 0; count < 50; count += 1) stream.write(piece);
    const { code } = await new Promise<{ code: number; metadata: Metadata }>((resolve) => {
      stream.on("status", resolve);
    });
    expect([code, bytes]).toEqual([status.OK, 50 * piece.length]);
  });

  it("follows a GRPCRoute", async () => {
    const set = [{ name: "x-set", value: "routed" }];
    const shadow = { backendRef: { name: "shadow", port: 80 } };
    const rules = [
      {
        matches: [{ method: { service: "test.Greeter", method: "Greet" } }],
        filters: [
          { type: "RequestHeaderModifier", requestHeaderModifier: { set } },
          { type: "RequestMirror", requestMirror: shadow },
        ],
        backendRefs: [
          { name: "greeter", port: 80, weight: 70 },
          { name: "greeter-v2", port: 80, weight: 30 },
        ],
      },
    ];
    const route = {
      apiVersion: "gateway.networking.k8s.io/v1",
      kind: "GRPCRoute",
      metadata: { name: "greeter", namespace: "shop" },
      spec: { parentRefs: [{ group: "", kind: "Service", name: "greeter" }], rules },
    };
    const path = join(fleet.directory, "route.json");
    writeFileSync(path, JSON.stringify(route));
    const [agent] = agents as [AgentProcess];
    expect((await fleet.command(agent, ["policy", "apply", "-f", path])).code).toBe(0);
    seen.length = 0;
    for (const each of agents) {
      const client = clientOf(each);
      const answers: string[] = [];
      for (let count = 0; count < 50; count += 1) answers.push(await call(client, "Greet", "hi"));
      const second = answers.filter((answer) => answer === "greeter-v2 hi routed");
      expect([answers.length, second.length]).toEqual([50, 15]);
      await expect(call(client, "Fail", "hi")).rejects.toMatchObject({
        code: status.UNIMPLEMENTED,
      });
    }
    await eventually(
      "the copies",
      5_000,
      async () => seen.filter((entry) => entry === "shadow hi").length,
      (count) => count === 100,
    );
  });

  it("enters through a Gateway, with and without TLS", async () => {
    const port = await freePort();
    const securePort = await freePort();
    const apiVersion = "gateway.networking.k8s.io/v1";
    const metadata = { name: "edge", namespace: "shop" };
    const tls = { certificateRefs: [{ name: "edge" }] };
    const listeners = [
      { name: "grpc", port, protocol: "HTTP" },
      { name: "grpcs", port: securePort, protocol: "HTTPS", tls },
    ];
    const addresses = [{ value: "127.0.0.1" }];
    const matches = [{ method: { service: "test.Greeter" } }];
    const items = [
      {
        apiVersion: "v1",
        kind: "Secret",
        metadata,
        stringData: { "tls.crt": EXAMPLE_CERT, "tls.key": EXAMPLE_KEY },
      },
      {
        apiVersion,
        kind: "Gateway",
        metadata,
        spec: { gatewayClassName: "any", addresses, listeners },
      },
      {
        apiVersion,
        kind: "GRPCRoute",
        metadata,
        spec: {
          parentRefs: [{ name: "edge" }],
          rules: [{ matches, backendRefs: [{ name: "greeter-v2", port: 80 }] }],
        },
      },
    ];
    const path = join(fleet.directory, "gateway.json");
    writeFileSync(path, JSON.stringify({ apiVersion: "v1", kind: "List", items }));
    const [agent] = agents as [AgentProcess];
    expect((await fleet.command(agent, ["policy", "apply", "-f", path])).code).toBe(0);
    const secure = credentials.createSsl(Buffer.from(EXAMPLE_CERT));
    const named = { "grpc.ssl_target_name_override": "www.example.org" };
    for (const client of [
      new Client(`127.0.0.1:${port}`, credentials.createInsecure()),
      new Client(`127.0.0.1:${securePort}`, secure, named),
    ]) {
      clients.push(client);
      await new Promise((resolve) => client.waitForReady(Date.now() + 5_000, resolve));
      expect(await call(client, "Greet", "hello")).toBe("greeter-v2 hello");
    }
  });

  it("explains to a client why a call cannot be made", async () => {
    const options = { "grpc.default_authority": "greter.shop.mesh" };
    const client = new Client(
      (agents[0] as AgentProcess).proxy,
      credentials.createInsecure(),
      options,
    );
    clients.push(client);
    await expect(call(client, "Greet", "hi")).rejects.toMatchObject({
      code: status.UNIMPLEMENTED,
      details: expect.stringContaining("did you mean shop/greeter"),
    });
  });
});
