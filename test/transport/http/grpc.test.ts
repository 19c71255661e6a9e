/** gRPC's own client and server through the mesh: all kinds of calls and outcomes. */
import {
  type ChannelCredentials,
  Client,
  credentials,
  Metadata,
  Server,
  ServerCredentials,
  type ServerDuplexStream,
  type ServerReadableStream,
  type ServerUnaryCall,
  type ServerWritableStream,
  type sendUnaryData,
  status,
} from "@grpc/grpc-js";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { grpcStatusName } from "../../../core/http2/grpc.ts";
import { until } from "../../support/polling.ts";
import { Rig } from "./rig.ts";

const same = (bytes: Buffer) => bytes;
const wire = {
  requestSerialize: same,
  requestDeserialize: same,
  responseSerialize: same,
  responseDeserialize: same,
};
const method = (name: string, requestStream: boolean, responseStream: boolean) => ({
  path: `/test.Echo/${name}`,
  requestStream,
  responseStream,
  ...wire,
});
const SERVICE = {
  unary: method("unary", false, false),
  collect: method("collect", true, false),
  expand: method("expand", false, true),
  chat: method("chat", true, true),
  hang: method("hang", false, false),
};

let rig: Rig;
let client: Client;
const servers: Server[] = [];
/** Number of active calls that the service will never answer. */
let hanging = 0;

async function startServer(name: string): Promise<number> {
  const server = new Server();
  server.addService(SERVICE, {
    unary: (call: ServerUnaryCall<Buffer, Buffer>, done: sendUnaryData<Buffer>) => {
      if (call.request.toString() === "fail") {
        done({ code: status.FAILED_PRECONDITION, details: "not now: 100 %" });
        return;
      }
      const trailers = new Metadata();
      trailers.set("served-by", name);
      done(null, call.request, trailers);
    },
    collect: (call: ServerReadableStream<Buffer, Buffer>, done: sendUnaryData<Buffer>) => {
      const parts: Buffer[] = [];
      call.on("data", (part: Buffer) => parts.push(part));
      call.on("end", () => done(null, Buffer.concat(parts)));
    },
    expand: (call: ServerWritableStream<Buffer, Buffer>) => {
      for (const byte of call.request) call.write(Buffer.alloc(20_000, byte));
      call.end();
    },
    chat: (call: ServerDuplexStream<Buffer, Buffer>) => {
      call.on("data", (part: Buffer) => call.write(part));
      call.on("end", () => call.end());
    },
    hang: (call: ServerUnaryCall<Buffer, Buffer>) => {
      hanging += 1;
      call.on("cancelled", () => {
        hanging -= 1;
      });
    },
  });
  servers.push(server);
  return await new Promise((resolve, reject) =>
    server.bindAsync("127.0.0.1:0", ServerCredentials.createInsecure(), (error, port) =>
      error === null ? resolve(port) : reject(error),
    ),
  );
}

beforeEach(async () => {
  rig = new Rig();
  hanging = 0;
  const port = await startServer("one");
  rig.targets.set("default/echo", { host: "127.0.0.1", port });
  rig.protocols.set("default/echo", "grpc");
  const listener = await rig.listen();
  client = open(listener.port, "echo.mesh", credentials.createInsecure());
});
afterEach(async () => {
  client.close();
  for (const server of servers.splice(0)) server.forceShutdown();
  await rig.close();
});

function open(port: number, authority: string, plain: ChannelCredentials): Client {
  return new Client(`127.0.0.1:${port}`, plain, {
    "grpc.default_authority": authority,
    "grpc.enable_retries": 0,
  });
}

interface Outcome {
  readonly body: string;
  readonly code: number;
  readonly details: string;
}

function call(path: string, body: string, deadlineMs = 10_000): Promise<Outcome> {
  return new Promise((resolve) => {
    const options = { deadline: Date.now() + deadlineMs };
    client.makeUnaryRequest(path, same, same, Buffer.from(body), options, (error, answer) =>
      resolve({
        body: answer?.toString() ?? "",
        code: error?.code ?? status.OK,
        details: error?.details ?? "",
      }),
    );
  });
}

describe("gRPC through the mesh", () => {
  it("carries concurrent unary calls, each routed individually", async () => {
    const calls = Array.from({ length: 200 }, (_, at) => call("/test.Echo/unary", `call ${at}`));
    const outcomes = await Promise.all(calls);
    expect(outcomes.map(({ body }) => body)).toEqual(outcomes.map((_, at) => `call ${at}`));
    expect(rig.seen).toHaveLength(200);
  });

  it("carries streams in either direction and in both", async () => {
    const parts = ["a", "b", "c"].map((text) => Buffer.from(text.repeat(30_000)));
    const collected = await new Promise<Buffer | undefined>((resolve) => {
      const stream = client.makeClientStreamRequest("/test.Echo/collect", same, same, (_, answer) =>
        resolve(answer),
      );
      for (const part of parts) stream.write(part);
      stream.end();
    });
    expect(collected?.equals(Buffer.concat(parts))).toBe(true);
    const expanded = client.makeServerStreamRequest(
      "/test.Echo/expand",
      same,
      same,
      Buffer.from("xyz"),
    );
    const sizes: number[] = [];
    for await (const part of expanded) sizes.push((part as Buffer).length);
    expect(sizes).toEqual([20_000, 20_000, 20_000]);
    const chat = client.makeBidiStreamRequest("/test.Echo/chat", same, same);
    const received: string[] = [];
    chat.on("data", (part: Buffer) => {
      received.push(part.toString());
      if (received.length < 5) chat.write(Buffer.from(`${received.length}`));
      else chat.end();
    });
    chat.write(Buffer.from("0"));
    await new Promise((resolve) => chat.on("end", resolve));
    expect(received).toEqual(["0", "1", "2", "3", "4"]);
  });

  it("forwards the service's own status", async () => {
    const { code, details } = await call("/test.Echo/unary", "fail");
    expect([code, details]).toEqual([status.FAILED_PRECONDITION, "not now: 100 %"]);
    expect((await call("/test.Echo/none", "")).code).toBe(status.UNIMPLEMENTED);
  });

  it("ends calls at their deadline, also at the service", async () => {
    const outcome = call("/test.Echo/hang", "", 1_000);
    await until(() => hanging === 1);
    expect((await outcome).code).toBe(status.DEADLINE_EXCEEDED);
    await until(() => hanging === 0);
  });

  it("records the status that the client got, whoever sent it", async () => {
    const outcomes = [
      await call("/test.Echo/unary", "in the trailers"),
      await call("/test.Echo/unary", "fail"),
      await call("/test.Echo/none", ""),
      await call("/test.Echo/hang", "", 400),
    ];
    await until(() => rig.path.records.length === outcomes.length);
    rig.targets.set("default/echo", { host: "127.0.0.1", port: 1 });
    outcomes.push(await call("/test.Echo/unary", "x"));
    const { records } = rig.path;
    expect(outcomes.map(({ code }) => code)).toEqual([0, 9, 12, 4, 14]);
    expect(records.map(({ grpcStatus }) => grpcStatus)).toEqual([0, 9, 12, 4, 14]);
    expect(records.map(({ attempts }) => attempts[0]?.grpcStatus)).toEqual([0, 9, 12, null, null]);
  });

  it("names each status as gRPC does", () => {
    for (let code = 0; code <= 16; code += 1) expect(grpcStatusName(code)).toBe(status[code]);
  });

  it("reports failures of the mesh as gRPC statuses", async () => {
    rig.targets.set("default/echo", { host: "127.0.0.1", port: 1 });
    const refused = await call("/test.Echo/unary", "x");
    expect(refused.code).toBe(status.UNAVAILABLE);
    expect(refused.details).toContain("cannot connect to 127.0.0.1:1");
    client.close();
    const { port } = await rig.listen();
    client = open(port, "none.mesh", credentials.createInsecure());
    const unknown = await call("/test.Echo/unary", "x");
    expect(unknown.code).toBe(status.UNIMPLEMENTED);
    expect(unknown.details).toContain("no service default/none");
  });
});
