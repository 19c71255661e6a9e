/**
 * One question and one answer on the control port, for hosts that have no valid certificate. The dialer
 * selects it where members select Noise, so the limits on unauthenticated connections apply: rate, bytes
 * and time. Each message is its length (u32, big-endian) and its bytes.
 */
import { connect } from "node:net";
import type {
  ConnectionEncrypter,
  MessageStream,
  SecureConnectionOptions,
  StreamMessageEvent,
} from "@libp2p/interface";
import { parseHostPort } from "../addresses.ts";

const PROTOCOL = "/grapevine/enrolment/1";
/** What multistream-select sends, and what a server that has the protocol echoes. */
const SELECTION = Buffer.concat(
  ["/multistream/1.0.0\n", `${PROTOCOL}\n`].flatMap((line) => [
    Buffer.of(line.length),
    Buffer.from(line),
  ]),
);
const EXCHANGE_MS_MAX = 5_000;
const ANSWER_BYTES_MAX = 256 * 1024;
const LENGTH_BYTES = 4;

export type Answerer = (question: Uint8Array, done: (answer: Uint8Array) => void) => void;

/** Resolves with the answer, or with the reason why there is none. */
export function askAgent(address: string, question: Uint8Array): Promise<Uint8Array | string> {
  const target = parseHostPort(address);
  if (target === undefined) return Promise.resolve(`"${address}" is not HOST:PORT`);
  const { promise, resolve } = Promise.withResolvers<Uint8Array | string>();
  const socket = connect({
    ...target,
    noDelay: true,
    signal: AbortSignal.timeout(EXCHANGE_MS_MAX),
  });
  let received: Buffer = Buffer.alloc(0);
  let hasAsked = false;
  socket.write(SELECTION);
  socket.on("data", (chunk: Buffer) => {
    received = Buffer.concat([received, chunk]);
    const echo = received.subarray(0, SELECTION.length);
    if (!echo.equals(SELECTION.subarray(0, echo.length))) {
      resolve("it is not an agent's control port, or the agent's release has no issuers");
    } else if (received.length > ANSWER_BYTES_MAX) resolve("its answer is too large");
    else if (hasAsked) {
      const answer = readMessage(received.subarray(SELECTION.length));
      if (answer !== undefined) resolve(answer);
    } else if (echo.length === SELECTION.length) {
      hasAsked = true;
      socket.write(withLength(question));
    }
  });
  socket.on("error", (error: NodeJS.ErrnoException) => resolve(describe(error)));
  socket.on("close", () => resolve("it closed the connection without an answer"));
  return promise.finally(() => socket.destroy());
}

function describe({ name, code, message }: NodeJS.ErrnoException): string {
  if (name === "AbortError") return `no answer within ${EXCHANGE_MS_MAX / 1_000} s`;
  return code === "ECONNREFUSED" ? "connection refused" : (code ?? message);
}

/** To libp2p, an exchange is a handshake that fails. `onAnswered` tells it from one that does. */
export function exchangeServer(
  answerer: Answerer,
  onAnswered: (connection: MessageStream) => void,
): () => ConnectionEncrypter {
  const serve = (connection: MessageStream, options?: SecureConnectionOptions) =>
    new Promise<never>((_resolve, reject) => {
      let received: Buffer = Buffer.alloc(0);
      const end = () => reject(new Error("the exchange is over"));
      const onMessage = ({ data }: StreamMessageEvent) => {
        received = Buffer.concat([received, data.subarray()]);
        const question = readMessage(received);
        if (question === undefined) return;
        connection.removeEventListener("message", onMessage);
        answerer(question, (answer) => {
          if (connection.status !== "open") return;
          onAnswered(connection);
          connection.send(withLength(answer));
        });
      };
      connection.addEventListener("message", onMessage);
      connection.addEventListener("close", end);
      options?.signal?.addEventListener("abort", end);
      if (connection.status !== "open" || options?.signal?.aborted === true) end();
    });
  return () => ({
    protocol: PROTOCOL,
    secureInbound: serve,
    secureOutbound: () => Promise.reject(new Error("the server has no control plane")),
  });
}

function withLength(message: Uint8Array): Buffer {
  const length = Buffer.alloc(LENGTH_BYTES);
  length.writeUInt32BE(message.length);
  return Buffer.concat([length, message]);
}

/** Undefined until it is complete. */
function readMessage(bytes: Buffer): Uint8Array | undefined {
  if (bytes.length < LENGTH_BYTES) return undefined;
  const end = LENGTH_BYTES + bytes.readUInt32BE();
  return bytes.length < end ? undefined : new Uint8Array(bytes.subarray(LENGTH_BYTES, end));
}
