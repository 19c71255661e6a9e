/** One seed: random calls and faults on real hosts, judged by the model. */
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { RemoteError } from "../../core/actors/remote-error.ts";
import type { MessageRow } from "../../core/actors/store/contract.ts";
import { decodeValue } from "../../core/actors/values.ts";
import type { GrapevineError } from "../../core/errors.ts";
import { SeededRandom } from "../../core/random.ts";
import type { OpenStore } from "../../transport/actor-store/open.ts";
import { Hosts } from "./hosts.ts";
import { type CallRecord, judge, type Observations } from "./model.ts";
import { KEYS, type Script, ScriptWriter } from "./scripts.ts";

const CALLS = 30;
const SEEDS_AT_ONCE = 8;
const SETTLE_ROUNDS_MAX = 1_200;

/** Rejects with the first seed that fails. `onPassed` gets the number of its stored turns. */
export async function runSeeds(
  store: OpenStore,
  seeds: readonly number[],
  onPassed: (seed: number, turns: number) => void,
): Promise<void> {
  const left = [...seeds];
  const work = async () => {
    for (let seed = left.shift(); seed !== undefined; seed = left.shift()) {
      try {
        const observations = await observe(store, seed);
        await judge(observations);
        onPassed(seed, [...observations.ends.values()].flatMap(({ journal }) => journal).length);
      } catch (cause) {
        left.length = 0;
        throw new Error(`seed ${seed}: ${(cause as Error).message}`, { cause });
      }
    }
  };
  const results = await Promise.allSettled(Array.from({ length: SEEDS_AT_ONCE }, work));
  for (const result of results) if (result.status === "rejected") throw result.reason;
}

async function observe(store: OpenStore, seed: number): Promise<Observations> {
  const random = new SeededRandom(seed);
  const writer = new ScriptWriter(random.fork("scripts"));
  const type = `seed-${seed}`;
  const isCalm = seed % 5 === 0;
  const factory = writer.pick(["ignores", "reads", "keeps"] as const);
  const variant = { type, batch: seed % 2 === 1, factory };
  const hosts = new Hosts(variant, store, random.fork("hosts"));
  const versions = [1, 1];
  const faults = [
    () => hosts.reload(writer.pick(KEYS)),
    (place: number) => hosts.move(place),
    (place: number) => hosts.restart(place, versions[place] as number),
    (place: number) => {
      versions[place] = 2;
      hosts.restart(place, 2);
    },
  ];
  try {
    for (const place of versions.keys()) hosts.restart(place, 1);
    const calls: Promise<CallRecord>[] = [];
    for (let count = 0; count < CALLS; count += 1) {
      calls.push(call(hosts, writer.pick(KEYS), writer.script()));
      // Its failure is reported below, with the seed.
      calls.at(-1)?.catch(() => undefined);
      if (random.below(2) === 0) await calls.at(-1);
      await sleep(random.below(10));
      if (!isCalm && random.below(4) === 0) writer.pick(faults)(random.below(versions.length));
    }
    const records = await Promise.all(calls);
    await settle(hosts, store, type);
    for (const place of versions.keys()) hosts.restart(place, 2);
    return { calls: records, ends: await endsOf(hosts), isCalm };
  } finally {
    hosts.stop();
  }
}

async function call(hosts: Hosts, key: string, script: Script): Promise<CallRecord> {
  try {
    return { key, script, found: (await hosts.call(key, "run", script)) as string, saved: "yes" };
  } catch (thrown) {
    const { message, saved, short } = thrown as GrapevineError;
    const isThrown = thrown instanceof RemoteError;
    const isExpected = isThrown ? script.throws : /^(?:state_conflict|draining)$/.test(short);
    assert.ok(isExpected, `turn ${script.id} of ${key} has another answer: ${message}`);
    return { key, script, found: isThrown ? message : undefined, saved };
  }
}

async function endsOf(hosts: Hosts): Promise<Observations["ends"]> {
  type End = NonNullable<ReturnType<Observations["ends"]["get"]>>;
  const ends = new Map<string, End>();
  // A message that always fails is still being tried, and its commits may refuse a read.
  const end = (key: string): Promise<unknown> =>
    hosts.call(key, "end").catch((error: GrapevineError) => {
      if (error.short !== "state_conflict") throw error;
      return end(key);
    });
  for (const key of KEYS) ends.set(key, (await end(key)) as End);
  return ends;
}

/** Waits until only messages that always fail are left, and nothing has happened for a round. */
async function settle(hosts: Hosts, store: OpenStore, type: string): Promise<void> {
  let former = "";
  for (let round = 0; round < SETTLE_ROUNDS_MAX; round += 1) {
    const isQuiet = hosts.pending.size === 0;
    const ends = JSON.stringify([...(await endsOf(hosts))]);
    const rows = await store.run("page", { table: "messages", type, limit: 1_000 });
    const scripts = rows.map((row) => (decodeValue((row as MessageRow).args) as Script[])[0]);
    const isDone = isQuiet && hosts.pending.size === 0 && scripts.every((each) => each?.throws);
    if (isDone && ends === former) return;
    former = isDone ? ends : "";
    await sleep(isDone ? 0 : 50);
  }
  assert.fail("messages are still waiting");
}
