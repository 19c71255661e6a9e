/**
 * A port that leads to the agent's proxy as a workload, for programs that send no credentials to a proxy. It
 * logs in on each connection and then copies bytes. Any user of the host can reach the port, so it logs in only
 * and dials outside hosts only for its own programs; others get what the proxy gives to everyone. Linux only.
 */
import { once } from "node:events";
import { type AddressInfo, connect, createServer, isIP, type Socket } from "node:net";
import { unescape as unescapeUrl } from "node:querystring";
import { connect as connectTls, TLSSocket } from "node:tls";
import { isMeshHost } from "../core/names.ts";
import { RELAY_AUTHORITY } from "../core/outbound/destination.ts";
import { copyBody, type ProxyRequest, parseProxyRequest, readHead } from "./relay-requests.ts";
import { isOwnClient } from "./socket-owner.ts";

const HOST = "127.0.0.1";
/** As many as the agent's proxy accepts. */
const CONNECTIONS_MAX = 10_000;
const RESPONSE_CHARS_MAX = 4_096;
const SOCKET_OPTIONS = { allowHalfOpen: true, noDelay: true };

/** How hosts outside the mesh are reached: through the agent, directly, or through another HTTP proxy. */
export type Outside = "agent" | "direct" | URL;

export type IsInMesh = (host: string) => boolean | Promise<boolean>;

export interface Relay extends Disposable {
  readonly url: string;
}

/** `proxy`: its URL, with the credentials of the workload if there is one. Each warning is given once. */
export async function openRelay(
  proxy: string,
  warn: (text: string) => void,
  outside: Outside = "agent",
  isInMesh: IsInMesh = isMeshHost,
): Promise<Relay> {
  const sockets = new Set<Socket>();
  const said = new Set<string>();
  const warnOnce = (text: string) => {
    if (!said.has(text)) warn(text);
    said.add(text);
  };
  const server = createServer({ ...SOCKET_OPTIONS, pauseOnConnect: true }, (client) => {
    sockets.add(client);
    client.on("error", () => {}).on("close", () => sockets.delete(client));
    relay(client, new URL(proxy), outside, warnOnce, isInMesh).catch(() => reset(client));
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

async function relay(
  client: Socket,
  proxy: URL,
  outside: Outside,
  warn: (text: string) => void,
  isInMesh: IsInMesh,
): Promise<void> {
  const { remoteAddress, remotePort = 0, localPort = 0 } = client;
  const isOwn = remoteAddress === HOST && (await isOwnClient(remotePort, localPort));
  if (client.destroyed) return;
  if (!isOwn) {
    warn(
      "a program that may belong to another user has used the relay; it gets no workload identity",
    );
    splice(client, dial(proxy));
  } else if (outside === "agent") splice(client, await dialAsWorkload(proxy, warn));
  else await dispatch(client, outside, () => dialAsWorkload(proxy, warn), isInMesh);
}

/** Looks at each request, because a client may use one connection to its proxy for several hosts. */
async function dispatch(
  client: Socket,
  outside: "direct" | URL,
  dialAgent: () => Promise<Socket>,
  isInMesh: IsInMesh,
): Promise<void> {
  let agent: Socket | undefined;
  let detach = () => {};
  for (;;) {
    const head = await readHead(client);
    if (head === "" && agent === undefined) return void client.end();
    const request = parseProxyRequest(head);
    if (request !== undefined && !(await isInMesh(request.host))) {
      detach();
      agent?.destroy();
      return leaveMesh(client, head, request, outside);
    }
    if (agent === undefined) {
      const opened = await dialAgent();
      agent = opened;
      detach = join(opened, client);
      if (client.destroyed) return reset(opened);
      client.once("close", (hadError) => (hadError || !client.readableEnded) && reset(opened));
    }
    agent.write(head, "latin1");
    if (request?.bodyBytes === undefined) return void join(client, agent);
    await copyBody(client, agent, request.bodyBytes);
  }
}

/** The rest of the connection belongs to this request. */
async function leaveMesh(
  client: Socket,
  head: string,
  request: ProxyRequest,
  outside: "direct" | URL,
): Promise<void> {
  const { host, port, kind } = request;
  const isTls = outside === "direct" && kind === "https";
  const server =
    outside !== "direct"
      ? dial(outside)
      : isTls
        ? connectTls({ host, port, ...(isIP(host) === 0 ? { servername: host } : {}) })
        : connect({ ...SOCKET_OPTIONS, host, port });
  const abandon = () => server.destroy();
  client.once("close", abandon);
  try {
    await once(
      server.on("error", () => {}),
      isTls ? "secureConnect" : "connect",
    );
  } catch (error) {
    const { message, code } = error as NodeJS.ErrnoException;
    const whom = outside === "direct" ? `${host}:${port}` : `the proxy ${outside.host}`;
    const text = `grapevine run cannot connect to ${whom}: ${message || code}\n`;
    const fields = `Content-Length: ${Buffer.byteLength(text)}\r\nConnection: close`;
    return void client.resume().end(`HTTP/1.1 502 Bad Gateway\r\n${fields}\r\n\r\n${text}`);
  }
  client.off("close", abandon);
  if (outside !== "direct")
    server.write(head.replace("\r\n", `\r\n${loginField(outside)}`), "latin1");
  else if (kind === "tunnel") client.write("HTTP/1.1 200 Connection established\r\n\r\n");
  else server.write(request.originHead(), "latin1");
  splice(client, server);
}

async function dialAsWorkload(proxy: URL, warn: (text: string) => void): Promise<Socket> {
  const agent = dial(proxy);
  if (proxy.username === "" || (await logIn(agent, proxy))) return agent;
  warn("the agent is too old for the relay; programs that use it get no workload identity");
  agent.destroy();
  return dial(proxy);
}

function loginField({ username, password }: URL): string {
  if (username === "") return "";
  const token = Buffer.from(unescapeUrl(`${username}:${password}`)).toString("base64");
  return `Proxy-Authorization: Basic ${token}\r\n`;
}

function dial({ hostname, port }: URL): Socket {
  const host = hostname.replace(/^\[|\]$/g, "");
  return connect({ ...SOCKET_OPTIONS, host, port: Number(port || 80) }).on("error", () => {});
}

/** Resolves with whether the agent has accepted; rejects if the connection ends first. */
function logIn(agent: Socket, proxy: URL): Promise<boolean> {
  agent.write(
    `CONNECT ${RELAY_AUTHORITY} HTTP/1.1\r\nHost: ${RELAY_AUTHORITY}\r\n${loginField(proxy)}\r\n`,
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

function splice(client: Socket, server: Socket): void {
  join(client, server);
  join(server, client);
}

/** A broken connection must not look like one that has ended in order. Gives a function that undoes it. */
function join(from: Socket, to: Socket): () => void {
  const onClose = (hadError: boolean) => {
    if (hadError || !from.readableEnded) reset(to);
  };
  if (from.destroyed) reset(to);
  // Once a socket has ended, only a further write reveals that its peer has answered data with a reset.
  const checkReset = () => to.readableEnded && to.writable && to.write("");
  from.once("close", onClose).pipe(to);
  from.on("data", checkReset);
  return () => from.off("close", onClose).off("data", checkReset).unpipe(to);
}

function reset(socket: Socket): void {
  const isEnding = socket.writableEnded && !socket.writableFinished;
  if (socket.connecting || isEnding || socket instanceof TLSSocket) socket.destroy();
  else if (!socket.destroyed) socket.resetAndDestroy();
}
