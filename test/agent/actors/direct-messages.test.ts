/** Each role talks to a plain WebSocket of `ws`, which is what earlier releases have at the other end. */
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer, type IncomingMessage } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, it, onTestFinished } from "vitest";
import WebSocket, { WebSocketServer } from "ws";
import { DirectMessages, MESSAGE_AT, readShared } from "../../../agent/actors/direct-messages.ts";
import { readDirectly } from "../../../agent/api/direct-input.ts";
import { openDataLoop } from "../../../transport/loop/data-loop.ts";
import { until } from "../../support/polling.ts";

/** Around each change in the encoding of a length, and beyond one read. */
const LENGTHS = [1, 125, 126, 127, 65_535, 65_536, 600_000];

interface End {
  readonly role: "client" | "server";
  readonly loop: "net" | "auto";
}

const ENDS: readonly End[] = [
  { role: "client", loop: "net" },
  { role: "server", loop: "net" },
  { role: "server", loop: "auto" },
];

async function openPair({ role, loop }: End) {
  const directory = mkdtempSync(join(tmpdir(), "grapevine-messages-"));
  const path = join(directory, "socket");
  const server = createServer().listen(path);
  await once(server, "listening");
  const accepting = once(new WebSocketServer({ server }), "connection");
  const client = new WebSocket(`ws+unix:${path}:/`);
  const [[response]] = await Promise.all([once(client, "upgrade"), once(client, "open")]);
  const [accepted, request] = (await accepting) as [WebSocket, IncomingMessage];
  onTestFinished(() => {
    client.terminate();
    accepted.terminate();
    server.close();
    rmSync(directory, { recursive: true });
  });
  const own = role === "client" ? client : accepted;
  const peer = role === "client" ? accepted : client;
  const { socket } = role === "client" ? (response as IncomingMessage) : request;
  await openDataLoop(loop);
  if (role === "client") readShared(socket);
  else readDirectly(socket);
  const messages = new DirectMessages(own, socket, role);
  const buffer = Buffer.alloc(MESSAGE_AT + Math.max(...LENGTHS));
  const send = (message: Buffer) => {
    messages.send(buffer, MESSAGE_AT + message.copy(buffer, MESSAGE_AT));
    buffer.fill(0xff);
  };
  return { own, peer, messages, send };
}

function messagesOf(lengths: readonly number[]): Buffer[] {
  return lengths.map((length, at) => Buffer.alloc(length, `message ${at} `));
}

async function expectToArrive(received: readonly Buffer[], sent: readonly Buffer[]): Promise<void> {
  await until(() => expect(received.length).toBe(sent.length));
  expect(received.map((message, at) => sent[at]?.equals(message))).not.toContain(false);
}

describe.each(ENDS)("the messages of a $role on the loop $loop", (end) => {
  it("arrive whole, whatever their length", async () => {
    const { peer, send } = await openPair(end);
    const received: Buffer[] = [];
    peer.on("message", (message: Buffer) => received.push(message));
    const sent = messagesOf(LENGTHS);
    sent.forEach(send);
    await expectToArrive(received, sent);
  });

  it("wait in order for a peer that does not read, with pings between them", async () => {
    const { own, peer, messages, send } = await openPair(end);
    const received: Buffer[] = [];
    let pings = 0;
    peer.on("message", (message: Buffer) => received.push(message));
    peer.on("ping", () => (pings += 1));
    peer.pause();
    const sent = messagesOf([...LENGTHS, ...LENGTHS, ...LENGTHS]);
    for (const message of sent) {
      own.ping();
      send(message);
    }
    expect(messages.bufferedAmount).toBeGreaterThan(0);
    peer.resume();
    await expectToArrive(received, sent);
    expect(pings).toBe(sent.length);
  });

  it("are dropped once the connection is closing", async () => {
    const { own, peer, send } = await openPair(end);
    const received: Buffer[] = [];
    peer.on("message", (message: Buffer) => received.push(message));
    send(Buffer.from("before"));
    own.close(1000);
    send(Buffer.from("after"));
    const [[code]] = await Promise.all([once(peer, "close"), once(own, "close")]);
    expect(code).toBe(1000);
    expect(received.map(String)).toEqual(["before"]);
  });

  it("end with the connection if the peer is gone", async () => {
    const { own, peer, send } = await openPair(end);
    peer.terminate();
    send(Buffer.from("unheard"));
    const [code] = await once(own, "close");
    expect(code).toBe(1006);
  });

  it("that it receives come before the end of the connection", async () => {
    const { own, peer, messages } = await openPair(end);
    const received: Buffer[] = [];
    messages.listen((message) => received.push(message as Buffer));
    peer.send(Buffer.from("last"));
    peer.terminate();
    await once(own, "close");
    expect(received.map(String)).toEqual(["last"]);
  });

  it("that it receives stay intact while later ones arrive", async () => {
    const { peer, messages } = await openPair(end);
    const received: Buffer[] = [];
    messages.listen((message) => received.push(message as Buffer));
    const sent = messagesOf(LENGTHS);
    for (const [at, message] of sent.entries()) {
      peer.send(message);
      await until(() => expect(received.length).toBe(at + 1));
    }
    await expectToArrive(received, sent);
  });
});
