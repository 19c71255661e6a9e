/**
 * A grpc-js server or, with a port as its argument, a client that opens one stream to it. Both use keepalive pings, and
 * report what happens to their streams.
 */
import {
  Client,
  credentials,
  Server,
  ServerCredentials,
  type ServerDuplexStream,
  type ServiceError,
} from "@grpc/grpc-js";

const PATH = "/test.Chat/Chat";
const KEEPALIVE = { "grpc.keepalive_time_ms": 2_000, "grpc.keepalive_timeout_ms": 10_000 };

export type Report =
  | { readonly port: number }
  | { readonly event: string }
  | { readonly code: number; readonly details: string };

const report = (message: Report) => process.send?.(message);

function serve(): void {
  const server = new Server(KEEPALIVE);
  const chat = {
    path: PATH,
    requestStream: true,
    responseStream: true,
    requestSerialize: Buffer.from,
    requestDeserialize: String,
    responseSerialize: Buffer.from,
    responseDeserialize: String,
  };
  const echo = (call: ServerDuplexStream<string, string>) => {
    call.on("data", (text: string) => call.write(text));
    call.on("cancelled", () => report({ event: "canceled" }));
  };
  server.addService({ chat }, { chat: echo });
  server.bindAsync("127.0.0.1:0", ServerCredentials.createInsecure(), (_error, port) =>
    report({ port }),
  );
}

function call(port: string): void {
  const client = new Client(`127.0.0.1:${port}`, credentials.createInsecure(), KEEPALIVE);
  const stream = client.makeBidiStreamRequest<string, string>(PATH, Buffer.from, String);
  stream.on("data", (event: string) => report({ event }));
  stream.on("error", ({ code, details }: ServiceError) => report({ code, details }));
  process.on("message", (text: string) => stream.write(text));
  stream.write("open");
}

const [, , port] = process.argv;
if (port === undefined) serve();
else call(port);
process.on("disconnect", () => process.exit());
