import { expect, it } from "vitest";
import { countThreads } from "../../../agent/threads/thread-count.ts";

const MIB = 1024 * 1024;
const HOST = { processors: 4, memoryBytes: 64_000 * MIB, isUnsharable: false };
const onLinux = it.runIf(process.platform === "linux");

onLinux("by default, larger hosts get a data thread for every four processors, up to four", () => {
  const counts = [2, 3, 7, 8, 12, 16, 192].map((processors) =>
    countThreads("auto", { ...HOST, processors }),
  );
  expect(counts).toEqual([0, 1, 1, 2, 3, 4, 4]);
});

onLinux("by default, a container with little memory gets fewer", () => {
  const host = (mib: number) => ({ ...HOST, processors: 64, memoryBytes: mib * MIB });
  expect([200, 512, 1024].map((mib) => countThreads("auto", host(mib)))).toEqual([1, 2, 4]);
  expect(countThreads(8, host(200))).toBe(8);
});

it("there are none if they cannot share the socket that systemd has opened", () => {
  const host = { ...HOST, isUnsharable: true };
  expect(countThreads("auto", host)).toBe(0);
  expect(countThreads(0, host)).toBe(0);
  expect(() => countThreads(1, host)).toThrow("systemd");
});
