/** Renders docs/reference/metrics.md from the registry of an agent that has every optional metric. */
import { once } from "node:events";
import { mkdtempDisposableSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { loadConfig } from "../../agent/config/load.ts";
import { hostFacts } from "../../agent/config/paths.ts";
import { Agent } from "../../agent/daemon/agent.ts";
import { Log } from "../../agent/telemetry/log.ts";
import {
  DEPARTED_SERIES_MAX,
  type Family,
  OVERFLOW_LABEL,
  SERIES_PER_FAMILY_MAX,
} from "../../agent/telemetry/metric-family.ts";
import { code, escaped, generatedNote, table } from "./markdown.ts";
import { LABEL_MEANINGS, METRIC_NOTES } from "./metric-notes.ts";

const INTRODUCTION = `# Metrics

Every agent serves these metrics at \`/metrics\` of its [admin address](api.md#the-admin-address), and can export them by
[OTLP](opentelemetry.md). [Observability](../guides/observability.md#prometheus-and-grafana) sets up Prometheus, alerts and Grafana.

The metrics of export exist only while the agent exports, and those of data threads only while it has some.
`;

const SERIES = `## Series

- A metric with more than ${SERIES_PER_FAMILY_MAX.toLocaleString("en-US")} combinations of labels counts further ones under \`${OVERFLOW_LABEL}\`.
- The series of an instance, service, member or policy that is gone are dropped after five minutes without a change. They
  go sooner if a metric has more than ${DEPARTED_SERIES_MAX} such series.
- The series of a caller that offers no service are dropped after an hour.
- Actor calls are counted exactly. Above 16,000 calls of one method a second, one success in 16 is timed, and stands for
  the others. Reads from streams are left out, because they wait for items.
`;

export async function metricsDocument(): Promise<string> {
  const families = (await familiesOfAgent()).toSorted((a, b) => (a.name < b.name ? -1 : 1));
  const unknown = Object.keys(METRIC_NOTES).filter((key) => !families.some((f) => f.name === key));
  if (unknown.length > 0) throw new Error(`metric-notes.ts names no metric: ${unknown.join(", ")}`);
  const isOwn = ({ name }: Family) => name.startsWith("grapevine_");
  const labels = [...new Set(families.flatMap(({ labelNames }) => labelNames))].sort();
  return [
    generatedNote("the metric's help, or packaging/reference/metric-notes.ts,"),
    INTRODUCTION,
    "## The mesh\n",
    metricTable(families.filter(isOwn)),
    "## The agent's process\n",
    metricTable(families.filter((family) => !isOwn(family))),
    "## Labels\n",
    table(["label", "values"], labels.map(labelRow)),
    SERIES,
  ].join("\n");
}

function metricTable(families: readonly Family[]): string {
  const rows = families.map(({ name, type, labelNames, help }) => [
    code(name),
    type,
    labelNames.map(code).join(", "),
    `${escaped(help)} ${METRIC_NOTES[name] ?? ""}`.trimEnd(),
  ]);
  return table(["metric", "type", "labels", "meaning"], rows);
}

function labelRow(label: string): readonly string[] {
  const meaning = LABEL_MEANINGS[label];
  if (meaning === undefined) throw new Error(`metric-notes.ts must explain the label ${label}`);
  return [code(label), meaning];
}

async function familiesOfAgent(): Promise<readonly Family[]> {
  using folder = mkdtempDisposableSync(join(tmpdir(), "grapevine-reference-"));
  await using collector = createServer((request, response) => {
    request.resume().on("end", () => response.setHeader("connection", "close").end());
  });
  await once(collector.listen(0, "127.0.0.1"), "listening");
  const { config } = loadConfig({
    flags: {
      dev: true,
      "data-dir": folder.path,
      "data-threads": "1",
      bind: "127.0.0.1:0",
      "link-bind": "127.0.0.1:0",
      "http-proxy": "off",
      admin: "off",
      dns: "off",
    },
    env: {
      OTEL_EXPORTER_OTLP_ENDPOINT: `http://127.0.0.1:${(collector.address() as AddressInfo).port}`,
    },
    folder: folder.path,
    host: hostFacts(),
  });
  const agent = await Agent.open(config, new Log({ level: "error" }), { withApi: false });
  try {
    await agent.join();
    return agent.parts.registry.families();
  } finally {
    await agent.stop();
  }
}
