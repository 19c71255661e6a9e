/** Metrics of the threads that serve requests. */

import type { MetricsRegistry } from "../telemetry/metrics.ts";
import type { ThreadsStatus } from "./data-plane.ts";

export function createThreadMetrics(registry: MetricsRegistry, status: () => ThreadsStatus): void {
  const running = registry
    .gauge("grapevine_data_threads", "Threads that serve requests besides the main one.")
    .with();
  const restarts = registry
    .counter("grapevine_data_thread_restarts_total", "Data threads that crashed and were replaced.")
    .with();
  registry.beforeScrape(() => {
    const now = status();
    running.set(now.running);
    restarts.raiseTo(now.restarts);
  });
}
