/** Agents that send their metrics by OTLP to a real Prometheus, which evaluates the shipped alerts. */
import { expect, it } from "vitest";
import { eventually, Fleet, get } from "../integration/fleet.ts";
import { Prometheus } from "../integration/prometheus.ts";
import { isMissing } from "../programs/programs.ts";

const WITHIN_MS = 40_000;

it.skipIf(isMissing("prometheus3")).each(["http/json", "http/protobuf"])(
  "metrics sent as %s keep their names, and fire the alerts",
  async (protocol) => {
    await using fleet = new Fleet();
    using stack = new DisposableStack();
    const prometheus = await Prometheus.start(fleet.directory, "otlp");
    stack.defer(() => prometheus.stop());
    const env = {
      OTEL_EXPORTER_OTLP_METRICS_ENDPOINT: prometheus.otlpUrl,
      OTEL_EXPORTER_OTLP_PROTOCOL: protocol,
      OTEL_METRIC_EXPORT_INTERVAL: "500",
    };
    const a = await fleet.agent("a", { env });
    const b = await fleet.agent("b", { env, join: a.bind });
    const port = await fleet.server((_, response) => response.writeHead(500).end());
    await fleet.command(a, ["register", "web", "--port", `${port}`]);
    const fires = (...names: readonly string[]) =>
      eventually(
        `${names.join(" and ")} fire`,
        WITHIN_MS,
        () => get(a, "http://web.mesh/").then(() => prometheus.alerts()),
        (firing) => names.every((name) => firing.includes(name)),
      );
    const { value: early } = await fires("GrapevineServiceFailing");
    expect(early).not.toContain("GrapevineNodeDead");

    const scraped = await (await fetch(`http://${a.admin}/metrics`)).text();
    const names = [...new Set(scraped.match(/^\w+/gm))];
    expect(names).toContain("grapevine_members");
    await eventually(
      "every scraped metric is stored under its name",
      WITHIN_MS,
      () => prometheus.names().then((stored) => names.filter((name) => !stored.includes(name))),
      (missing) => missing.length === 0,
    );

    b.child.kill("SIGKILL");
    await fires("GrapevineNodeDead", "GrapevineAgentDown");
    expect(a.log()).not.toContain("rejected");
  },
);
