/**
 * Runs the same seeded connections against both implementations of TLS, over a network that splits and delays bytes, and
 * that ends, resets or damages connections at any point. Many run at once, because sessions share buffers.
 */
import { once } from "node:events";
import http from "node:http";
import http2 from "node:http2";
import type { Readable, Writable } from "node:stream";
import { setTimeout as pause } from "node:timers/promises";
import { connect, type TLSSocket } from "node:tls";
import { expect, it } from "vitest";
import type { ServiceKey } from "../../../core/types.ts";
import { createTlsListener } from "../../../transport/http/listener.ts";
import { openDataLoop } from "../../../transport/loop/data-loop.ts";
import { tlsLoop } from "../../../transport/tls/openssl.ts";
import { EXAMPLE_CERT, EXAMPLE_KEY } from "../../integration/example-certificate.ts";
import { until } from "../../support/polling.ts";
import { seeds } from "../../support/seeds.ts";
import { Rig } from "../../transport/http/rig.ts";
import { type Plan, planOf } from "./plan.ts";
import { startRelay } from "./relay.ts";

const CONNECTIONS_PER_SEED = 25;

interface Outcome {
  readonly seed: number;
  /** What the client has received, and the service, begins like the body. */
  readonly isIntact: boolean;
  readonly isComplete: boolean;
  /** Only where it does not depend on timing. */
  readonly exact?: { readonly protocol: unknown; readonly echoedBytes: number };
}

it.runIf(process.platform === "linux").each(seeds(6))("both agree, seed %i", async (seed) => {
  const plans = Array.from({ length: CONNECTIONS_PER_SEED }, (_, at) => {
    return planOf(seed * CONNECTIONS_PER_SEED + at);
  });
  const byNode = await runAll(plans, "net");
  const direct = await runAll(plans, "epoll");
  const expected = plans.map(({ seed, fault }) => {
    return { seed, isIntact: true, isComplete: fault === undefined };
  });
  expect(direct).toMatchObject(expected);
  expect(direct).toEqual(byNode);
});

async function runAll(plans: readonly Plan[], loop: "net" | "epoll"): Promise<Outcome[]> {
  await openDataLoop(loop);
  expect(tlsLoop()).toEqual({ loop, problem: "" });
  const rig = new Rig();
  const served = await serveEchoes(rig);
  const mode = (service: string) =>
    ({ kind: "service", service: `default/${service}` as ServiceKey, port: 443 }) as const;
  const listener = await createTlsListener({
    host: "127.0.0.1",
    port: 0,
    name: "gateway",
    requests: rig.path.requests,
    report: () => {},
    certificateFor: () => ({ cert: EXAMPLE_CERT, key: EXAMPLE_KEY }),
    endFor: (host) => (host === "bytes.example.org" ? "bytes" : "requests"),
    mode: mode("web"),
    tcpMode: mode("bytes"),
  });
  try {
    const outcomes = await Promise.all(plans.map((plan) => run(plan, listener.port)));
    await until(() => listener.connections() === 0);
    const inputs = served
      .map((chunks) => Buffer.concat(chunks))
      .filter(({ length }) => length >= 4);
    const strange = inputs.filter((input) => {
      const plan = plans.find(({ seed }) => seed === input.readUInt32BE());
      return plan === undefined || !isPrefix(input, plan.body);
    });
    expect(strange.length, "inputs of the service that no client has sent").toBe(0);
    return outcomes;
  } finally {
    await listener.close();
    await rig.close();
  }
}

/** Returns what the services receive, for each request or connection. */
async function serveEchoes(rig: Rig): Promise<Buffer[][]> {
  const served: Buffer[][] = [];
  const echo = (input: Readable, output: Writable) => {
    const chunks: Buffer[] = [];
    served.push(chunks);
    input.on("data", (chunk: Buffer) => chunks.push(chunk)).pipe(output);
  };
  await rig.serve("web", echo);
  await rig.serveRaw("bytes", (socket) => echo(socket, socket), "tcp");
  return served;
}

async function run(plan: Plan, serverPort: number): Promise<Outcome> {
  const { seed, version, protocol, body, fault } = plan;
  const { port, over } = await startRelay(plan, serverPort);
  const socket = connect({
    host: "127.0.0.1",
    port,
    servername: protocol === "bytes" ? "bytes.example.org" : "web.example.org",
    ALPNProtocols: [protocol],
    maxVersion: version,
    ca: EXAMPLE_CERT,
  });
  socket.on("error", () => {});
  const chunks: Buffer[] = [];
  const isSecure = await once(socket, "secureConnect").then(Boolean, () => false);
  const selected = socket.alpnProtocol;
  if (isSecure) await exchange(plan, socket, chunks);
  socket.end().resume();
  await over;
  socket.destroy();
  const echoed = Buffer.concat(chunks);
  const outcome = { seed, isIntact: isPrefix(echoed, body), isComplete: echoed.equals(body) };
  // After an end, a tunnel still returns all that has arrived in whole records.
  const isExact = fault === undefined || (fault.kind === "end" && protocol === "bytes");
  if (!isExact) return outcome;
  return { ...outcome, exact: { protocol: selected, echoedBytes: echoed.length } };
}

/** Sends the body, and adds the echo to `chunks`. Resolves when that has ended. */
async function exchange(plan: Plan, socket: TLSSocket, chunks: Buffer[]): Promise<void> {
  const { output, input } = open(plan, socket);
  void send(
    plan,
    output.on("error", () => {}),
  );
  try {
    const echo = (await input).on("error", () => {});
    await pause(plan.stallMs);
    for await (const chunk of echo.iterator({ destroyOnReturn: false })) chunks.push(chunk);
  } catch {
    // What has arrived until then is the outcome.
  }
}

interface Exchange {
  readonly output: Writable;
  readonly input: Readable | Promise<Readable>;
}

function open({ protocol }: Plan, socket: TLSSocket): Exchange {
  const createConnection = () => socket;
  if (protocol === "bytes") return { output: socket, input: socket };
  if (protocol === "h2") {
    const session = http2.connect("https://127.0.0.1", { createConnection });
    const stream = session.on("error", () => {}).request({ ":method": "POST" });
    return { output: stream, input: stream };
  }
  const request = http.request({ host: "127.0.0.1", method: "POST", createConnection });
  return { output: request, input: once(request, "response").then(([response]) => response) };
}

/** One piece at a time, so that records have the same lengths in each run. */
async function send({ body, pieceBytes }: Plan, output: Writable): Promise<void> {
  let at = 0;
  for (const length of pieceBytes) {
    await new Promise((resolve) => output.write(body.subarray(at, at + length), resolve));
    at += length;
  }
  output.end();
}

function isPrefix(bytes: Buffer, whole: Buffer): boolean {
  return bytes.equals(whole.subarray(0, bytes.length));
}
