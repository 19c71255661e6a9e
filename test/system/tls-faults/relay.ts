/** A bad network between a TLS client and a port: it splits and delays bytes, and causes the fault of a plan. */
import { once } from "node:events";
import net from "node:net";
import { setImmediate as nextTurn, setTimeout as pause } from "node:timers/promises";
import { SeededRandom } from "../../../core/random.ts";
import { portOf } from "../../transport/http/rig.ts";
import type { Fault, Plan } from "./plan.ts";

const RECORD_HEADER_BYTES = 5;

export interface Relay {
  /** For one connection. */
  readonly port: number;
  /** Resolves once the server has ended its direction or broken the connection. */
  readonly over: Promise<void>;
}

export async function startRelay({ seed, fault }: Plan, serverPort: number): Promise<Relay> {
  const options = { allowHalfOpen: true, noDelay: true };
  const listener = net.createServer(options);
  await once(listener.listen(0, "127.0.0.1"), "listening");
  const relay = async ([client]: net.Socket[]) => {
    if (client === undefined) return;
    listener.close();
    const server = net.connect({ ...options, host: "127.0.0.1", port: serverPort });
    for (const socket of [client, server]) socket.on("error", () => {});
    await once(server, "connect");
    void forwardRequests(client, server, fault, new SeededRandom(seed));
    await forward(chunksOf(server), client, new SeededRandom(-seed));
    client.end();
    client.once("close", () => server.destroy());
  };
  return { port: portOf(listener), over: once(listener, "connection").then(relay) };
}

async function forwardRequests(
  client: net.Socket,
  server: net.Socket,
  fault: Fault | undefined,
  random: SeededRandom,
): Promise<void> {
  const chunks = chunksOf(client);
  if (fault === undefined) await forward(chunks, server, random);
  else if (fault.kind === "damage") await forward(damage(chunks, fault.at), server, random);
  else await forward(truncate(chunks, fault.at), server, random);
  if (fault?.kind === "reset") server.resetAndDestroy();
  else server.end();
  client.resume();
}

async function forward(chunks: AsyncIterable<Buffer>, to: net.Socket, random: SeededRandom) {
  for await (const chunk of chunks) {
    for (let at = 0; at < chunk.length; ) {
      const piece = chunk.subarray(at, at + 1 + random.below(2 ** (2 + random.below(16))));
      at += piece.length;
      await new Promise((resolve) => to.write(piece, resolve));
      const wait = random.below(20);
      if (wait === 0) await pause(random.below(5));
      else if (wait < 10) await nextTurn();
    }
  }
}

/** Ends with the input, however that ends. */
async function* chunksOf(socket: net.Socket): AsyncGenerator<Buffer> {
  try {
    yield* socket.iterator({ destroyOnReturn: false });
  } catch {
    return;
  }
}

async function* truncate(chunks: AsyncIterable<Buffer>, length: number): AsyncGenerator<Buffer> {
  let left = length;
  for await (const chunk of chunks) {
    yield chunk.subarray(0, left);
    left -= chunk.length;
    if (left <= 0) return;
  }
}

/** Flips a bit in the first payload from `offset` on. A wrong length would only make the server wait. */
async function* damage(chunks: AsyncIterable<Buffer>, offset: number): AsyncGenerator<Buffer> {
  let pending = Buffer.alloc(0);
  let left = offset;
  for await (const chunk of chunks) {
    pending = Buffer.concat([pending, chunk]);
    let whole = 0;
    while (pending.length >= whole + RECORD_HEADER_BYTES) {
      const length = RECORD_HEADER_BYTES + pending.readUInt16BE(whole + 3);
      if (pending.length < whole + length) break;
      const at = whole + Math.max(left, RECORD_HEADER_BYTES);
      if (left >= 0 && left < length) pending.writeUInt8(pending.readUInt8(at) ^ 0x10, at);
      left -= length;
      whole += length;
    }
    yield pending.subarray(0, whole);
    pending = pending.subarray(whole);
  }
}
