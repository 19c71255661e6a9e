/**
 * A tunnel over a link, between in-memory endpoints. Its directions end independently, in any
 * order, and all of its state is then released.
 */
import { expect, it } from "vitest";
import { GrapevineError } from "../../../core/errors.ts";
import type { RequestHead } from "../../../core/http/message.ts";
import type { ExchangeObserver } from "../../../core/memory/exchange.ts";
import { Notes, OK, REQUEST, World } from "../link/world.ts";

const TUNNELS: readonly (readonly [string, Partial<RequestHead>, number])[] = [
  ["a TCP session", { kind: "tcp", method: "", path: "" }, 200],
  ["a WebSocket", { method: "GET", body: 0, upgrade: "websocket" }, 101],
];

/** A client at "a" and an instance at "b", both controlled by the test. */
function mesh(head: Partial<RequestHead>, status: number) {
  const world = new World();
  const server = { body: "", hasEnd: false, canceled: "", observer: undefined as unknown };
  const a = world.node("a");
  const b = world.node("b", {
    accept: (_instance, _context, _request, observer) => {
      server.observer = observer;
      return {
        writeBody: (chunk) => {
          server.body += Buffer.from(chunk).toString();
          return true;
        },
        endBody: () => {
          server.hasEnd = true;
        },
        cancel: ({ short }) => {
          server.canceled = short;
        },
        pause() {},
        resume() {},
      };
    },
  });
  const notes = new Notes();
  const exchange = a.open("b", { ...REQUEST, ...head }, notes);
  world.run(20);
  const observer = server.observer as ExchangeObserver;
  observer.onHead({ ...OK, status });
  world.run(20);
  const left = () => [a, b].map(({ links }) => links.snapshot()[0]?.streams);
  expect(left()).toEqual([1, 1]);
  return { world, notes, exchange, server, observer, left };
}

it.each(TUNNELS)(
  "%s whose server half-closes first still carries the rest from the client",
  (_what, ...args) => {
    const { world, notes, exchange, server, observer, left } = mesh(...args);
    observer.onEnd([]);
    world.run(20);
    expect(notes.words.at(-1)).toBe("end");
    expect(exchange.writeBody(Buffer.from("bye"))).toBe(true);
    world.run(20);
    expect(server.body).toBe("bye");
    exchange.endBody([]);
    world.run(20);
    expect(server.hasEnd).toBe(true);
    expect(left()).toEqual([0, 0]);
  },
);

it.each(TUNNELS)(
  "%s whose client half-closes first still carries the rest from the server",
  (_what, ...args) => {
    const { world, notes, exchange, server, observer, left } = mesh(...args);
    exchange.endBody([]);
    world.run(20);
    expect(server.hasEnd).toBe(true);
    observer.onBody(Buffer.from("bye"));
    observer.onEnd([]);
    world.run(20);
    expect(notes.text).toBe("bye");
    expect(left()).toEqual([0, 0]);
  },
);

it.each(TUNNELS)(
  "%s ends when its client breaks after the server has half-closed",
  (_what, ...args) => {
    const { world, exchange, server, observer, left } = mesh(...args);
    observer.onEnd([]);
    world.run(20);
    exchange.cancel(new GrapevineError("canceled", "the client closed the connection"));
    world.run(20);
    expect(server.canceled).toBe("canceled");
    expect(left()).toEqual([0, 0]);
  },
);
