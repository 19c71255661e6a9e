/** Waits for the messages in the store once faults have ended, and finds those that never run. */
import { type AnyActorDefinition, actorService, actorTypeOf } from "../core/actors/definition.ts";
import type { MessageRow } from "../core/actors/store/contract.ts";
import { describeDuration } from "../sim/faults/phrases.ts";
import { type FaultyStore, labelOf } from "./faulty-store.ts";
import type { Violation } from "./story.ts";

interface DeliveryWorld {
  readonly actors: readonly AnyActorDefinition[];
  readonly store: FaultyStore;
  /** The calls of the scenario that have not ended. */
  readonly waiting: ReadonlySet<unknown>;
  now(): number;
  wall(): number;
  sleep(durationMs: number): Promise<void>;
}

const POLL_MS = 100;
const MESSAGE_MS_MAX = 90_000;
/** Actors may keep each other busy forever. */
const WAIT_MS_MAX = 120_000;

export async function awaitDelivery(run: DeliveryWorld): Promise<Violation | undefined> {
  const { store } = run;
  const until = run.now() + WAIT_MS_MAX;
  const firstSeen = new Map<number, number>();
  // A message that failed because of the faults might otherwise wait for an hour.
  for (const { id, tries } of store.messages()) if (tries > 0) store.tables.retry(id);
  while (run.now() < until) {
    const isDue = ({ dueAtMs, tries }: MessageRow) => tries > 0 || (dueAtMs ?? 0) <= run.wall();
    const due = store.messages().filter(isDue);
    if (due.length + store.lateRequests + run.waiting.size === 0) return undefined;
    for (const message of due) {
      const since = firstSeen.get(message.id) ?? run.now();
      firstSeen.set(message.id, since);
      if (run.now() - since >= MESSAGE_MS_MAX) return undelivered(message, run.actors);
    }
    await run.sleep(POLL_MS);
  }
  return undefined;
}

function undelivered(message: MessageRow, actors: readonly AnyActorDefinition[]): Violation {
  const { type, name, method, error } = message;
  const actor = labelOf(message);
  const isHosted = actors.some((each) => actorTypeOf(actorService(each.name)) === type);
  const what = `the ${name === null ? "message" : "reminder"} ${method} for ${actor}`;
  const when = `after ${describeDuration(MESSAGE_MS_MAX)} without faults`;
  const cause = error === null ? "" : ` Its last try failed with ${error}`;
  const why = isHosted ? cause : ` Add ${type} to the option actors.`;
  return { rule: "undelivered", actor, text: `${what} has not taken effect ${when}.${why}` };
}
