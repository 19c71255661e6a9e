/** How long a page takes, measured in the page itself where a message to it would take longer. */

import { eventually } from "../support/polling.ts";
import type { Page } from "./chromium.ts";

/** Waits until the expression is true in the page, and returns for how many milliseconds. */
export async function until(page: Page, expression: string, withinMs = 30_000): Promise<number> {
  const ask = () =>
    page.evaluate(`Boolean(${expression}) || document.body?.innerText.slice(0, 2000)`);
  try {
    return (await eventually(expression, withinMs, ask, (seen) => seen === true)).afterMs;
  } catch (cause) {
    throw new Error(`${(cause as Error).message}\n${page.errors.join("\n")}`, { cause });
  }
}

/**
 * Milliseconds in which the dashboard draws its view again, layout included: the least of several
 * attempts, because other processes may use the CPU.
 */
export async function redrawMs(page: Page): Promise<number> {
  const leastMs = await page.evaluate(`(async () => {
    let leastMs = Infinity;
    for (let turn = 0; turn < 15; turn += 1) {
      const startedAt = performance.now();
      document.querySelector(".live").click();
      await new Promise((resolve) => {
        const { port1, port2 } = new MessageChannel();
        port1.onmessage = resolve;
        port2.postMessage(0);
      });
      document.body.getBoundingClientRect();
      leastMs = Math.min(leastMs, performance.now() - startedAt);
      await new Promise((resolve) => setTimeout(resolve, 50));
    }
    return leastMs;
  })()`);
  return Number(leastMs);
}
