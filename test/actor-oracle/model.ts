/**
 * What the guide promises, without any of the runtime: turns run one after the other on plain
 * objects, and one that throws does not run at all. The journals supply only the order of the turns.
 */
import assert from "node:assert/strict";
import { initialState, look, run, type State, type Surroundings } from "./program.ts";
import type { Script } from "./scripts.ts";
import { plainCopy } from "./values.ts";

export interface CallRecord {
  readonly key: string;
  readonly script: Script;
  /** What the turn has found, if it has returned or thrown. */
  readonly found: string | undefined;
  readonly saved: "yes" | "no" | "unknown";
}

export interface Observations {
  readonly calls: readonly CallRecord[];
  /** By key: the journal, and what a new activation finds in the end. */
  readonly ends: ReadonlyMap<string, { readonly journal: number[]; readonly found: string }>;
  /** Timers end with their activation, so only a run without faults must have them all. */
  readonly isCalm: boolean;
}

/** A turn that may happen, because a client or a successful turn has asked for it. */
interface Request {
  readonly script: Script;
  readonly isRequired: boolean;
  readonly reminder?: string;
  readonly sender?: string;
}

class ModelActor implements Surroundings {
  state: State = initialState();
  readonly factoryState = undefined;
  readonly requests = new Map<number, Request>();
  /** What it has looked like between its turns. */
  readonly looks = new Set<string>();
  done = 0;
  readonly #key: string;
  readonly #all: ReadonlyMap<string, ModelActor>;
  readonly #isCalm: boolean;
  readonly #entries = new Map<string, unknown>();

  constructor(key: string, all: ReadonlyMap<string, ModelActor>, isCalm: boolean) {
    this.#key = key;
    this.#all = all;
    this.#isCalm = isCalm;
  }

  async sleep(): Promise<void> {}

  async list(): Promise<unknown> {
    return plainCopy([...this.#entries].sort(([one], [other]) => (one < other ? -1 : 1)));
  }

  put(name: string, value: unknown): void {
    this.#entries.set(name, plainCopy(value));
  }

  remove(name: string): void {
    this.#entries.delete(name);
  }

  send(key: string, script: Script): void {
    this.#all.get(key)?.requests.set(script.id, { script, isRequired: true, sender: this.#key });
  }

  remind(name: string, _ms: number, script: Script): void {
    this.cancel(name);
    this.requests.set(script.id, { script, isRequired: true, reminder: name });
  }

  cancel(name: string): void {
    for (const [id, { reminder }] of this.requests) if (reminder === name) this.requests.delete(id);
  }

  after(_ms: number, script: Script): void {
    this.requests.set(script.id, { script, isRequired: this.#isCalm });
  }

  /** Returns what the turn has found. */
  async takeTurn(request: Request): Promise<string> {
    const { script, sender } = request;
    const where = `turn ${script.id} of ${this.#key}`;
    assert.ok(!script.throws, `${where} has failed, but is stored`);
    const isAhead = (other: Request) => other.sender === sender && !other.script.throws;
    const first = sender === undefined ? request : [...this.requests.values()].find(isAhead);
    assert.equal(first, request, `${where} has passed an earlier message of its sender`);
    this.requests.delete(script.id);
    const found = await run(script, this);
    this.looks.add(found);
    this.state = { ...this.state, ...initialState(), ...(plainCopy(this.state) as State) };
    this.done += 1;
    return found;
  }
}

/** Throws unless the model could have produced the observations. */
export async function judge({ calls, ends, isCalm }: Observations): Promise<void> {
  const actors = new Map<string, ModelActor>();
  for (const key of ends.keys()) actors.set(key, new ModelActor(key, actors, isCalm));
  for (const { key, script, saved } of calls.filter(({ saved }) => saved !== "no")) {
    actors.get(key)?.requests.set(script.id, { script, isRequired: saved === "yes" });
  }
  const answers = new Map(calls.map(({ script, found }) => [script.id, found]));
  for (let isMoving = true; isMoving; ) {
    isMoving = false;
    for (const [key, actor] of actors) {
      const request = actor.requests.get(ends.get(key)?.journal[actor.done] ?? 0);
      if (request === undefined) continue;
      const found = await actor.takeTurn(request);
      const { id } = request.script;
      assert.equal(answers.get(id) ?? found, found, `turn ${id} of ${key} has another answer`);
      isMoving = true;
    }
  }
  for (const [key, actor] of actors) await judgeEnd(key, actor, ends.get(key));
  for (const { key, script, found } of calls) {
    const isKnown = found === undefined || actors.get(key)?.looks.has(found);
    assert.ok(isKnown, `turn ${script.id} of ${key} has another answer: it found ${found}`);
  }
}

async function judgeEnd(
  key: string,
  actor: ModelActor,
  end: ReturnType<Observations["ends"]["get"]>,
): Promise<void> {
  const stray = end?.journal[actor.done];
  assert.equal(
    stray,
    undefined,
    `turn ${stray} of ${key} is stored, but no saved turn asked for it`,
  );
  const lost = [...actor.requests.values()].find((each) => each.isRequired && !each.script.throws);
  assert.equal(lost, undefined, `turn ${lost?.script.id} of ${key} is lost`);
  const found = await look(actor);
  actor.looks.add(found);
  assert.equal(end?.found, found, `${key} ends with another state`);
}
