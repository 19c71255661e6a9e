import { expect, it } from "vitest";
import { createSharedMemory, MemoryNumbers } from "../../../agent/threads/shared-memory.ts";
import { SharedBytes } from "../../../core/rate/shared-bytes.ts";
import { World } from "../link/world.ts";

const MIB = 1024 * 1024;

it("a thread sees what another one adds and removes, a moment later", () => {
  const [world, memory] = [new World(), createSharedMemory()];
  const tallyOf = (thread: number) =>
    new SharedBytes(new MemoryNumbers(memory, thread).count("x"), world);
  const [one, other] = [tallyOf(1), tallyOf(2)];
  other.add(7);
  expect(other.sum()).toBe(7);
  one.add(MIB);
  world.run(5);
  expect(other.sum()).toBe(MIB + 7);
  one.add(-MIB);
  world.run(5);
  expect(other.sum()).toBe(7);
});

it("small changes do not touch shared memory", () => {
  let accesses = 0;
  const access = () => {
    accesses += 1;
    return 0;
  };
  const tally = new SharedBytes({ set: access, sum: access }, new World());
  for (let call = 0; call < 1_000; call += 1) {
    tally.sum();
    tally.add(100);
    tally.add(-100);
  }
  expect(accesses).toBe(1);
});
