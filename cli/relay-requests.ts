/** Reads just enough of a client's requests to a proxy to tell where each goes and where the next begins. */
import type { Socket } from "node:net";

/** The agent refuses longer heads, with an explanation. */
const HEAD_BYTES_MAX = 64 * 1_024;
const REQUEST_LINE = /^([A-Z-]+) (\S+) (HTTP\/1\.[01])\r\n/;
const ABSOLUTE_URL = /^(https?:\/\/[^/?#]+)\/?(.*)$/i;
const PROXY_FIELDS = /^(?:proxy-authorization|proxy-connection):.*\r\n/gim;

export interface ProxyRequest {
  readonly host: string;
  readonly port: number;
  readonly kind: "tunnel" | "http" | "https";
  /** Undefined if no further request can be told apart on the connection. */
  readonly bodyBytes: number | undefined;
  /** The head as the server itself expects it, for the last request of a connection. */
  originHead(): string;
}

/** Undefined for anything but a well-formed request to a proxy. */
export function parseProxyRequest(head: string): ProxyRequest | undefined {
  const [line = "", method, target = "", version] = REQUEST_LINE.exec(head) ?? [];
  const [, origin = "", path] = ABSOLUTE_URL.exec(target) ?? [];
  const isTunnel = method === "CONNECT";
  const url = URL.parse(isTunnel ? `tcp://${target}` : origin);
  if (url === null || !head.endsWith("\r\n\r\n")) return undefined;
  const kind = isTunnel ? "tunnel" : url.protocol === "http:" ? "http" : "https";
  const isUpgrade = /^upgrade:/im.test(head);
  const isOpenEnded = isTunnel || isUpgrade || /^transfer-encoding:/im.test(head);
  return {
    host: url.hostname.replace(/^\[|\]$/g, ""),
    port: Number(url.port || (kind === "http" ? 80 : 443)),
    kind,
    bodyBytes: isOpenEnded ? undefined : Number(/^content-length:\s*(\d+)/im.exec(head)?.[1] ?? 0),
    originHead() {
      const fields = head.slice(line.length, -2).replace(PROXY_FIELDS, "");
      const last = `${fields.replace(/^connection:.*\r\n/gim, "")}Connection: close\r\n`;
      return `${method} /${path} ${version}\r\n${isUpgrade ? fields : last}\r\n`;
    },
  };
}

/** Resolves with less than a head if the client ends first, or if the head is too long. */
export async function readHead(client: Socket): Promise<string> {
  let head = "";
  while (head.length < HEAD_BYTES_MAX) {
    const chunk = await readChunk(client);
    if (chunk === undefined) break;
    const before = head.length;
    head += chunk.toString("latin1", 0, HEAD_BYTES_MAX);
    const blank = head.indexOf("\r\n\r\n", Math.max(0, before - 3));
    if (blank >= 0) head = head.slice(0, blank + 4);
    client.unshift(chunk.subarray(head.length - before));
    if (blank >= 0) break;
  }
  return head;
}

export async function copyBody(client: Socket, to: Socket, bytes: number): Promise<void> {
  for (let left = bytes; left > 0 && !to.destroyed; ) {
    const chunk = await readChunk(client);
    if (chunk === undefined) return;
    client.unshift(chunk.subarray(left));
    if (!to.write(chunk.subarray(0, left))) await firstOf(to, ["drain", "close"]);
    left -= chunk.length;
  }
}

async function readChunk(client: Socket): Promise<Buffer | undefined> {
  while (!client.destroyed && !client.readableEnded) {
    const chunk: Buffer | null = client.read();
    if (chunk !== null) return chunk;
    await firstOf(client, ["readable", "end", "close"]);
  }
  return undefined;
}

function firstOf(socket: Socket, events: readonly string[]): Promise<void> {
  return new Promise((resolve) => {
    const onEvent = () => {
      for (const event of events) socket.off(event, onEvent);
      resolve();
    };
    for (const event of events) socket.on(event, onEvent);
  });
}
