import { expect, onTestFinished, test, vi } from "vitest";
import { Reconciler } from "../../../agent/kubernetes/reconciler.ts";
import { until } from "../../support/polling.ts";

test("requests during a run cause one more run", async () => {
  let runs = 0;
  const reconciler: Reconciler = new Reconciler(
    async () => {
      runs += 1;
      if (runs === 1) for (let n = 0; n < 5; n += 1) reconciler.request();
    },
    expect.unreachable as () => void,
  );
  reconciler.request();
  reconciler.request();
  await until(() => expect(runs).toBe(2));
  await reconciler.stop();
  expect(runs).toBe(2);
});

test("a failed run is repeated, and reported once", async () => {
  const errors: string[] = [];
  let runs = 0;
  const job = async () => {
    runs += 1;
    if (runs < 3) throw new Error("down");
  };
  const reconciler = new Reconciler(job, ({ message }) => errors.push(message));
  reconciler.request();
  await until(() => expect(runs).toBe(3));
  await reconciler.stop();
  expect([errors, reconciler.problem]).toEqual([["down"], ""]);
});

test.each([
  [50, 500, 50],
  [200, 300, 20],
])(
  "a job of %d ms with pauses of up to %d ms runs %d times in ten busy seconds",
  async (ms, max, count) => {
    vi.useFakeTimers();
    onTestFinished(() => void vi.useRealTimers());
    let runs = 0;
    const job = async () => {
      await new Promise((done) => setTimeout(done, ms));
      runs += 1;
    };
    const reconciler = new Reconciler(job, expect.unreachable as () => void, max);
    reconciler.request();
    setInterval(reconciler.request, 10);
    await vi.advanceTimersByTimeAsync(9_999 + ms / 2);
    expect(runs).toBe(count);
  },
);
