/**
 * A port that leads to the agent's proxy as a workload, for programs that send no credentials to a proxy. It
 * logs in on each connection and then copies bytes. Any user of the host can reach the port, so it logs in only
 * for its own programs; others get what the proxy gives to everyone. Linux only.
 */
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { RELAY_AUTHORITY } from "../core/http/destination.ts";
import { isOwnClient } from "./socket-owner.ts";

const HOST = "127.0.0.1";
/** As many as the agent's proxy accepts. */
const CONNECTIONS_MAX = 10_000;
const RESPONSE_CHARS_MAX = 4_096;
const SOCKET_OPTIONS = { allowHalfOpen: true, noDelay: true };

export interface Relay extends Disposable {
  readonly url: string;
}

/** `proxy`: its URL, with the credentials of the workload. Each warning is given once. */
export async function openRelay(proxy: string, warn: (text: string) => void): Promise<Relay> {
  const sockets = new Set<Socket>();
  const said = new Set<string>();
  const warnOnce = (text: string) => {
    if (!said.has(text)) warn(text);
    said.add(text);
  };
  const server = createServer({ ...SOCKET_OPTIONS, pauseOnConnect: true }, (client) => {
    sockets.add(client);
    client.on("error", () => {}).on("close", () => sockets.delete(client));
    relay(client, new URL(proxy), warnOnce).catch(() => reset(client));
  });
  server.maxConnections = CONNECTIONS_MAX;
  await once(server.listen(0, HOST), "listening");
  server.on("error", (error) => warnOnce(`the relay cannot accept a connection: ${error.message}`));
  return {
    url: `http://${HOST}:${(server.address() as AddressInfo).port}`,
    [Symbol.dispose]: () => {
      server.close();
      for (const socket of sockets) socket.destroy();
    },
  };
}

async function relay(client: Socket, proxy: URL, warn: (text: string) => void): Promise<void> {
  const { remoteAddress, remotePort = 0, localPort = 0 } = client;
  const isOwn = remoteAddress === HOST && (await isOwnClient(remotePort, localPort));
  if (client.destroyed) return;
  if (!isOwn)
    warn(
      "a program that may belong to another user has used the relay; it gets no workload identity",
    );
  let agent = dial(proxy);
  if (isOwn && !(await logIn(agent, proxy))) {
    warn("the agent is too old for the relay; programs that use it get no workload identity");
    agent.destroy();
    agent = dial(proxy);
  }
  join(client, agent);
  join(agent, client);
}

function dial({ hostname, port }: URL): Socket {
  const host = hostname.replace(/^\[|\]$/g, "");
  return connect({ ...SOCKET_OPTIONS, host, port: Number(port || 80) }).on("error", () => {});
}

/** Resolves with whether the agent has accepted; rejects if the connection ends first. */
function logIn(agent: Socket, { username, password }: URL): Promise<boolean> {
  const token = Buffer.from(`${username}:${password}`).toString("base64");
  agent.write(
    `CONNECT ${RELAY_AUTHORITY} HTTP/1.1\r\nHost: ${RELAY_AUTHORITY}\r\n` +
      `Proxy-Authorization: Basic ${token}\r\n\r\n`,
  );
  return new Promise((resolve, reject) => {
    let response = "";
    const onEnd = () => agent.destroy();
    const onData = (chunk: Buffer) => {
      response += chunk.toString("latin1");
      if (!response.includes("\r\n\r\n") && response.length < RESPONSE_CHARS_MAX) return;
      agent.off("data", onData).off("end", onEnd).pause();
      resolve(response.startsWith("HTTP/1.1 200 "));
    };
    agent.on("data", onData).on("end", onEnd);
    agent.once("close", () => reject(new Error("the agent closed the connection")));
  });
}

/** A broken connection must not look like one that has ended in order. */
function join(from: Socket, to: Socket): void {
  if (from.destroyed) reset(to);
  from.pipe(to);
  from.once("close", (hadError) => {
    if (hadError || !from.readableEnded) reset(to);
  });
}

function reset(socket: Socket): void {
  if (socket.connecting || socket.writableEnded) socket.destroy();
  else if (!socket.destroyed) socket.resetAndDestroy();
}
