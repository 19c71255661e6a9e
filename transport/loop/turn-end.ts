/**
 * The end of a turn, when everything is sent that was written during it: one message carries the
 * frames of all requests that arrived together.
 */

let due: (() => void)[] = [];
let nextDue: (() => void)[] = [];
/** What follows once everything was sent. */
const last: (() => void)[] = [];
let isTurn = false;
let isEnding = false;
let isEndScheduled = false;
let turn = 0;

/** Changes at the end of each turn. */
export function currentTurn(): number {
  return turn;
}

/** Runs the callback after all input that has arrived by now. */
export function flushAtTurnEnd(callback: () => void): void {
  due.push(callback);
  if (!isTurn) scheduleEnd();
}

/**
 * Returns a function that passes items on after everything is sent that is due in this turn, and before any
 * other input is handled. For work that no client has to wait for. The code for all items of a turn then runs
 * in a row, which costs less.
 */
export function afterTurn<Item>(handle: (item: Item) => void): (item: Item) => void {
  let items: Item[] = [];
  const handleAll = () => {
    const batch = items;
    items = [];
    for (const item of batch) {
      try {
        handle(item);
      } catch (error) {
        throwLater(error);
      }
    }
  };
  return (item) => {
    items.push(item);
    if (items.length > 1) return;
    last.push(handleAll);
    if (!isTurn && !isEnding) scheduleEnd();
  };
}

/** Handles all input that arrived together. What it leaves to be sent does not wait for the event loop. */
export function takeTurn(handle: () => void): void {
  isTurn = true;
  try {
    handle();
  } finally {
    isTurn = false;
    endTurn();
  }
}

function scheduleEnd(): void {
  if (isEndScheduled) return;
  isEndScheduled = true;
  setImmediate(endScheduledTurn);
}

function endScheduledTurn(): void {
  isEndScheduled = false;
  endTurn();
}

function endTurn(): void {
  // What is written from now on waits for the event loop, so that other input is not held up.
  const flushes = due;
  due = nextDue;
  nextDue = flushes;
  turn = (turn + 1) | 0;
  isEnding = true;
  runAll(flushes);
  runAll(last);
  isEnding = false;
}

function runAll(callbacks: (() => void)[]): void {
  for (const callback of callbacks) {
    try {
      callback();
    } catch (error) {
      throwLater(error);
    }
  }
  // Setting its length would take longer than most turns.
  while (callbacks.length > 0) callbacks.pop();
}

/** As an uncaught exception. One thrown into native code may surface anywhere, and abort the process. */
export function throwLater(error: unknown): void {
  setImmediate(() => {
    throw error;
  });
}
