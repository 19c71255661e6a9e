/** The alert rules and the Grafana dashboard that come with Grapevine. */

import { spawnSync } from "node:child_process";
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { describe, expect, it } from "vitest";
import { measureActorCalls, measureActorHosts } from "../../agent/telemetry/actor-metrics.ts";
import { createMeshMetrics } from "../../agent/telemetry/mesh-metrics.ts";
import { MetricsRegistry } from "../../agent/telemetry/metrics.ts";
import { createProcessMetrics } from "../../agent/telemetry/process-metrics.ts";
import {
  createCallMetrics,
  createRequestMetrics,
  createServedMetrics,
} from "../../agent/telemetry/request-metrics.ts";
import { createVerdictMetrics } from "../../agent/telemetry/verdict-metrics.ts";
import { isMissing } from "../programs/programs.ts";

const folder = fileURLToPath(new URL("../../telemetry/", import.meta.url));
const read = (file: string) => readFileSync(`${folder}${file}`, "utf8");
const hasNoPromtool = isMissing("promtool");
/** Written by the watch over the certificate, which takes an identity. */
const EXPIRY = [
  "grapevine_certificate_expiry_timestamp_seconds",
  "grapevine_certificate_lifetime_seconds",
];

function metricNames(): Set<string> {
  const registry = new MetricsRegistry();
  const none = () => [];
  const view = () => ({ version: 1, members: new Map(), services: new Map() }) as never;
  const counts = { view, inFlight: none, breakers: none, links: () => 0, connections: () => 0 };
  createMeshMetrics(
    registry,
    { ...counts, backendsOf: none, isRevoked: () => false },
    { version: "", nodeVersion: "" },
  );
  createProcessMetrics(registry);
  createRequestMetrics(registry);
  createCallMetrics(registry);
  createServedMetrics(registry);
  const actors = { router: { tally: { flush() {} } }, activations: none } as never;
  measureActorCalls(registry, actors);
  measureActorHosts(registry, actors, none);
  createVerdictMetrics(registry, () => ({ findings: [] }) as never);
  return new Set([...registry.expose().matchAll(/^# TYPE (\S+)/gm)].map(([, name = ""]) => name));
}

describe("the shipped telemetry", () => {
  it.each(["alerts.yaml", "grafana-dashboard.json"])("%s uses metrics that exist", (file) => {
    const known = metricNames();
    const used = read(file).match(/\b(?<!:)(?:grapevine|nodejs|process)_\w+(?=[[{()\s"]| -)/g);
    const unknown = (used ?? []).filter((name) => {
      return !known.has(name.replace(/_(?:bucket|sum|count)$/, "")) && !EXPIRY.includes(name);
    });
    expect(unknown).toEqual([]);
    expect(used?.length).toBeGreaterThan(10);
  });

  it.skipIf(hasNoPromtool)("fires each alert for its fault, and none in calm", () => {
    const { stdout, stderr, status } = spawnSync(
      "promtool",
      ["test", "rules", "alerts-test.yaml"],
      {
        cwd: folder,
        encoding: "utf8",
      },
    );
    expect([status, stdout + stderr]).toEqual([0, expect.stringContaining("SUCCESS")]);
  });

  it.skipIf(hasNoPromtool)("asks Prometheus for nothing that it does not understand", () => {
    const { panels } = JSON.parse(read("grafana-dashboard.json")) as {
      panels: { title: string; targets: { expr: string }[] }[];
    };
    const rules = panels.flatMap(({ targets }) =>
      targets.map(({ expr }) => ({ record: "a", expr: expr.replaceAll("$__rate_interval", "1m") })),
    );
    const file = join(tmpdir(), `grapevine-rules-${process.pid}.json`);
    writeFileSync(file, JSON.stringify({ groups: [{ name: "a", rules }] }));
    const args = ["check", "rules", "--lint=none", file];
    const { status, stderr } = spawnSync("promtool", args, { encoding: "utf8" });
    rmSync(file);
    expect([status, stderr]).toEqual([0, ""]);
  });
});
