/** Traces for the checkers of the responses that callers receive. */
import type { TraceEvent } from "../../sim/trace.ts";
import {
  type Case,
  called,
  executed,
  fault,
  outcome,
  record,
  request,
  running,
  S,
  settled,
} from "./hand-made.ts";

const flawed = (event: TraceEvent): TraceEvent => ({ ...event, flaw: "cut" }) as TraceEvent;

const inUse = (requests: number) => ({ ...settled("i"), inUse: { requests } }) as TraceEvent;
/** A request on sockets to an instance on n1 times out. */
const stalled = [
  { ...request(40 * S), isOnSockets: true },
  { ...outcome(50 * S), error: "timeout" },
  record(51 * S, 1),
] as TraceEvent[];

/** A turn of the actor "a" returns `total`. */
const returned = (at: number, call: string, total: number): TraceEvent => ({
  at,
  kind: "turn",
  node: 1,
  actor: "a",
  activation: 1,
  call,
  on: false,
  total,
});
const asked = (at: number, call: string): TraceEvent => ({
  at,
  kind: "call",
  node: 0,
  call,
  actor: "a",
});
const answered = (at: number, call: string, total: number): TraceEvent => ({
  at,
  kind: "called",
  node: 0,
  call,
  actor: "a",
  error: "",
  executed: "",
  total,
});
/** The answer was not a number. */
const answeredNothing = called(2, "", "");
const lives = (at: number, node: number, activation: number): TraceEvent => ({
  at,
  kind: "activated",
  node,
  actor: "a",
  activation,
});
/** The second activation starts where the first did and returns the same total. */
const overwritten = (at: number): TraceEvent[] => [
  lives(at, 1, 1),
  asked(at + 1, "c"),
  lives(at + 2, 2, 2),
  asked(at + 3, "d"),
  answered(at + 4, "c", 1),
  answered(at + 5, "d", 1),
];
/** The same during a pause, until the paused node's activation is over. */
const disputed: readonly TraceEvent[] = [
  ...running,
  fault(1, true, "pause", [1]),
  ...overwritten(S),
  { at: 2 * S, kind: "deactivated", node: 1, actor: "a", activation: 1 },
];

export const answerCases: readonly Case[] = [
  [
    "S-R7",
    [request(0), executed(1, 1), flawed(outcome(S))],
    [request(0), executed(1, 1), outcome(S)],
  ],
  [
    "S-R7",
    [request(0), executed(1, 1, "i", 503), outcome(S)],
    [request(0), executed(1, 1, "i", 503), executed(2, 2, "j"), outcome(S)],
  ],
  [
    "S-R7",
    [request(0), outcome(S)],
    [request(0), { ...outcome(S), error: "unreachable" } as TraceEvent],
  ],
  ["S-R8", [request(0), flawed(executed(1, 1))], [request(0), executed(1, 1)]],
  ["S-R9", [inUse(1)], [inUse(0)]],
  [
    "L-R10",
    [...running, fault(39 * S, true, "application hangs", [2]), ...stalled],
    [...running, fault(39 * S, true, "application hangs", [1]), ...stalled],
  ],
  ["S-A8", [returned(1, "c", 4), answeredNothing], [returned(1, "c", 4), answered(2, "c", 4)]],
  ["S-A8", [returned(1, "c", 4), answered(2, "c", 5)], [returned(1, "c", 4), answered(2, "c", 4)]],
  [
    "S-A9",
    [...running, ...overwritten(60 * S)],
    [...running, fault(50 * S, true, "pause", [1]), ...overwritten(60 * S)],
  ],
  [
    "S-A9",
    [...running, fault(50 * S, true, "leave", [1]), ...overwritten(60 * S)],
    [...running, fault(50 * S, true, "partition", [1], [0, 2, 3]), ...overwritten(60 * S)],
  ],
  [
    // Answered before the second call was made, so the second total must be greater.
    "S-A9",
    [...running, asked(1, "c"), answered(2, "c", 7), asked(3, "d"), answered(4, "d", 6)],
    [...running, asked(1, "c"), asked(2, "d"), answered(3, "c", 7), answered(4, "d", 6)],
  ],
  [
    // An excuse ends together with its activation.
    "S-A9",
    [
      ...disputed,
      asked(3 * S, "e"),
      answered(4 * S, "e", 3),
      asked(5 * S, "f"),
      answered(6 * S, "f", 3),
    ],
    [
      ...disputed,
      asked(3 * S, "e"),
      answered(4 * S, "e", 1),
      asked(5 * S, "f"),
      answered(6 * S, "f", 2),
    ],
  ],
];
