/**
 * Data about actors from programs at the local socket and from peers: frames, calls and answers.
 * Oracles: a verdict, never an exception; an accepted call survives a round trip; frames are found
 * regardless of what follows them; every answer ends its call exactly once.
 */
import { EventEmitter } from "node:events";
import { ActorSocket, FRAME } from "../../../agent/actors/actor-socket.ts";
import { CallTarget } from "../../../core/actors/call.ts";
import {
  decodeAnswer,
  decodeKeys,
  decodeMessage,
  encodeClaim,
  encodeAnswer as encodeClaimAnswer,
  encodeStrays,
  isHandoverMessage,
} from "../../../core/actors/handover/messages.ts";
import { PromiseCall } from "../../../core/actors/promise-call.ts";
import { encodeRemoteError, remoteError } from "../../../core/actors/remote-error.ts";
import {
  ANSWER_THROWN,
  ANSWER_VALUE,
  decodeCall,
  decodeNotOwner,
  encodeAnswer,
  encodeCall,
  encodeNotOwner,
  validateNames,
} from "../../../core/actors/wire.ts";
import { encode } from "../../../core/codec.ts";
import type { NodeId, ServiceKey } from "../../../core/types.ts";
import { VirtualClock } from "../../support/virtual-clock.ts";
import { type FuzzTarget, holds, same } from "../target.ts";

const service = "default/actor--counter" as ServiceKey;

const CALLS = [
  encodeCall(
    { service, key: "user-42", method: "add", oneWay: false, forwards: 0, sentAt: 7 },
    encode([2, "text", new Uint8Array(3)]),
  ),
  encodeCall(
    {
      service: "shop/actor--cart" as ServiceKey,
      key: "",
      method: "a.b",
      oneWay: true,
      forwards: 2,
      sentAt: 0xffff_ffff,
    },
    encode([]),
  ),
];

export const ACTOR_CALL: FuzzTarget = {
  name: "actor-call",
  seeds: () => CALLS,
  words: [
    "counter",
    "shop/cart",
    "/",
    Uint8Array.of(0x90),
    Uint8Array.of(0xdf, 255, 255, 255, 255),
  ],
  check: (input) => {
    const call = decodeCall(input);
    if (call === undefined) return;
    // Invalid UTF-8 is decoded with replacement characters, which may make the string too long to
    // encode.
    if (validateNames(call.head.key, call.head.method) !== undefined) return;
    same("round trip", decodeCall(encodeCall(call.head, call.args)), call);
  },
};

export const ACTOR_ANSWER: FuzzTarget = {
  name: "actor-answer",
  seeds: () => [
    encodeAnswer(ANSWER_VALUE, encode({ total: 3, list: [1, "x", null] })),
    encodeAnswer(ANSWER_VALUE, new Uint8Array()),
    encodeAnswer(ANSWER_THROWN, encodeRemoteError(remoteError(new RangeError("too much")))),
    encodeNotOwner({ agent: "a" as NodeId, instance: "one" }),
  ],
  words: ["name", "message", "code", "agent", "instance", Uint8Array.of(0xc1)],
  check: (input) => {
    let ends = 0;
    const target = new CallTarget(service, "k");
    const end = () => {
      ends += 1;
    };
    const call = new PromiseCall(target, "add", [], false, 1_000, end, end);
    call.answer(input);
    holds("a call ends once", ends === 1);
    const owner = decodeNotOwner(input);
    if (owner !== undefined) holds("an owner has a name", typeof owner.instance === "string");
  },
};

export const ACTOR_HANDOVER: FuzzTarget = {
  name: "actor-handover",
  seeds: () => [
    encodeClaim({ kind: "claim", service, key: "user-42", instance: "a-1", ring: 7 }),
    encodeStrays({ kind: "strays", service, keys: ["user-42", ""], isOutnumbered: true }),
    encodeClaimAnswer({ kind: "free", isSettled: true, others: ["a" as NodeId] }),
    encodeClaimAnswer({ kind: "lives", instance: "a-1" }),
  ],
  words: ["default/actor--counter", Uint8Array.of(0xc1), Uint8Array.of(0xc2), Uint8Array.of(0x94)],
  check: (input) => {
    const message = isHandoverMessage(input) ? decodeMessage(input) : undefined;
    if (message !== undefined) {
      const written = message.kind === "claim" ? encodeClaim(message) : encodeStrays(message);
      same("round trip", decodeMessage(written), message);
    }
    const answer = decodeAnswer(input);
    same("round trip of an answer", decodeAnswer(encodeClaimAnswer(answer)), answer);
    holds(
      "keys are strings",
      decodeKeys(input).every((key) => typeof key === "string"),
    );
  },
};

function frame(type: number, id: number, body: Uint8Array): Buffer {
  const head = Buffer.alloc(9);
  head.writeUInt32BE(5 + body.length, 0);
  head[4] = type;
  head.writeUInt32BE(id, 5);
  return Buffer.concat([head, body]);
}

/** The events that a socket's listener receives for these messages. */
function eventsOf(messages: readonly Uint8Array[]): unknown[] {
  const events: unknown[] = [];
  const socket = new EventEmitter();
  const clock = new VirtualClock();
  const end = new ActorSocket(
    {
      bufferedAmount: 0,
      listen: (onMessage) => socket.on("message", onMessage),
      send: () => undefined,
    },
    clock,
    {
      onCall: ({ method, oneWay }) => void events.push(["call", method, oneWay]),
      onFrame: (type, body) => events.push(["frame", type, body]),
      report: ({ message }) => void events.push(["problem", message]),
      onViolation: (rule) => {
        events.push(["violation", rule]);
        end.end(rule);
      },
    },
    0,
  );
  for (const message of messages) socket.emit("message", Buffer.from(message), true);
  end.end("over");
  return events;
}

export const ACTOR_FRAMES: FuzzTarget = {
  name: "actor-frames",
  seeds: () => [
    frame(FRAME.call, 1, Buffer.concat([Uint8Array.of(0, 0, 19, 136), CALLS[0] as Uint8Array])),
    frame(FRAME.host, 2, encode({ types: ["counter"], instance: "one", pid: 7 })),
    Buffer.concat([
      frame(FRAME.withdraw, 3, encode(null)),
      frame(FRAME.passivated, 0, encode(["counter", "user-42"])),
      frame(FRAME.reply, 4, encode(1)),
      frame(FRAME.error, 5, encode({ code: "overloaded", message: "full", executed: "no" })),
    ]),
  ],
  words: [Uint8Array.of(0, 0, 0, 5), Uint8Array.of(0, 0, 0, 4), "types", "instance", "pid"],
  check: (input) => {
    const once = eventsOf([input]);
    holds("a violation is the last thing event", !once.slice(0, -1).some(isViolation));
    if (once.some(isViolation)) return;
    const twice = eventsOf([Buffer.concat([input, input])]);
    const frames = once.filter(isFrame);
    same("the same in one message as alone", twice.filter(isFrame), [...frames, ...frames]);
  },
};

/**
 * The second calls may be refused, because the first ones have shown by then that they are slower.
 */
function isFrame(event: unknown): boolean {
  return Array.isArray(event) && event[0] === "frame";
}

function isViolation(event: unknown): boolean {
  return Array.isArray(event) && event[0] === "violation";
}
