import { describe, expect, it } from "vitest";
import { Batches } from "../../../../core/actors/store/batches.ts";
import { ABSENT, type ActorStore, type Commit } from "../../../../core/actors/store/contract.ts";
import { MemoryStore } from "../../../../core/actors/store/memory-store.ts";
import { GrapevineError } from "../../../../core/errors.ts";
import { VirtualClock } from "../../../support/virtual-clock.ts";
import { commitOf, testStoreContract } from "./contract.ts";

const create = () => new MemoryStore({ clock: new VirtualClock(), later: queueMicrotask });

describe("the store in memory", () => testStoreContract(async () => create()));

describe("group commit", () => {
  async function commitAll(commits: readonly Commit[]) {
    const memory = create();
    const trips: string[] = [];
    const store: ActorStore = {
      identity: "",
      request(name, input, done) {
        const keys = (input as Commit[]).map(({ key }) => key);
        trips.push(keys.join(" "));
        if (keys.includes("bad"))
          queueMicrotask(() => done(new GrapevineError("store_damaged", "")));
        else memory.request(name, input, done);
      },
    };
    const batches = new Batches(store, queueMicrotask);
    const pending = commits.map(
      (commit) => new Promise((done) => batches.request("commit", commit, done)),
    );
    return { outcomes: await Promise.all(pending), trips };
  }

  it("shares a round trip among actors, but never among commits of one", async () => {
    const { outcomes, trips } = await commitAll(
      ["a", "b", "a"].map((key) => commitOf(key, ABSENT, 1)),
    );
    expect([outcomes, trips]).toEqual([
      [true, true, false],
      ["a b", "a"],
    ]);
  });

  it("keeps one bad row from failing the others", async () => {
    const { outcomes } = await commitAll(
      ["a", "b", "bad", "c"].map((key) => commitOf(key, ABSENT, 1)),
    );
    expect(outcomes).toMatchObject([true, true, { short: "store_damaged" }, true]);
  });
});
