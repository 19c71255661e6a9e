/** A real Prometheus that scrapes agents or receives their OTLP, and evaluates the shipped alerts, with minutes shortened to seconds. */
import { type ChildProcess, spawn } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { parse } from "yaml";
import { findProgram } from "../programs/programs.ts";
import { freePort } from "../support/ports.ts";

const ALERTS = fileURLToPath(new URL("../../telemetry/alerts.yaml", import.meta.url));

interface AlertRow {
  readonly state: string;
  readonly labels: { readonly alertname: string; readonly [name: string]: string };
}

export function shippedAlerts(): string[] {
  const { groups } = parse(readFileSync(ALERTS, "utf8")) as {
    groups: { rules: { alert?: string }[] }[];
  };
  return groups.flatMap(({ rules }) => rules.flatMap(({ alert }) => alert ?? []));
}

export class Prometheus {
  readonly #base: string;
  readonly #process: ChildProcess;

  private constructor(base: string, process: ChildProcess) {
    this.#base = base;
    this.#process = process;
  }

  /** `targets`: the admin addresses of agents, unless they send their metrics. */
  static async start(folder: string, targets: readonly string[] | "otlp"): Promise<Prometheus> {
    const rules = readFileSync(ALERTS, "utf8")
      .replaceAll(/for: \d+m/g, "for: 1s")
      .replaceAll("_due_seconds) > 60", "_due_seconds) > 3")
      .replaceAll("[5m]", "[10s]")
      .replaceAll("[2m]", "[4s]");
    writeFileSync(join(folder, "alerts.yaml"), rules);
    const config = {
      global: { scrape_interval: "1s", evaluation_interval: "1s" },
      rule_files: ["alerts.yaml"],
      scrape_configs:
        targets === "otlp" ? [] : [{ job_name: "grapevine", static_configs: [{ targets }] }],
    };
    // JSON is YAML.
    writeFileSync(join(folder, "prometheus.yaml"), JSON.stringify(config));
    const address = `127.0.0.1:${await freePort()}`;
    const args = [
      `--config.file=${join(folder, "prometheus.yaml")}`,
      `--storage.tsdb.path=${join(folder, "prometheus")}`,
      `--web.listen-address=${address}`,
    ];
    if (targets === "otlp") args.push("--web.enable-otlp-receiver");
    const program = findProgram(targets === "otlp" ? "prometheus3" : "prometheus") ?? "prometheus";
    return new Prometheus(`http://${address}`, spawn(program, args, { stdio: "ignore" }));
  }

  get otlpUrl(): string {
    return `${this.#base}/api/v1/otlp/v1/metrics`;
  }

  /** Of all metrics that it has stored; none while it starts. */
  async names(): Promise<string[]> {
    const response = await fetch(`${this.#base}/api/v1/label/__name__/values`).catch(
      () => undefined,
    );
    return response?.ok === true ? ((await response.json()) as { data: string[] }).data : [];
  }

  /** How many series a query gives. */
  async count(query: string): Promise<number> {
    const response = await fetch(`${this.#base}/api/v1/query?${new URLSearchParams({ query })}`);
    return ((await response.json()) as { data: { result: unknown[] } }).data.result.length;
  }

  /** The names of the alerts that fire with these labels; none while it starts. */
  async alerts(wanted: Readonly<Record<string, string>> = {}): Promise<string[]> {
    const response = await fetch(`${this.#base}/api/v1/alerts`).catch(() => undefined);
    if (response?.ok !== true) return [];
    const { data } = (await response.json()) as { data: { alerts: AlertRow[] } };
    const firing = data.alerts.filter(
      ({ state, labels }) =>
        state === "firing" &&
        Object.entries(wanted).every(([name, value]) => labels[name] === value),
    );
    return firing.map(({ labels }) => labels.alertname);
  }

  stop(): void {
    this.#process.kill("SIGKILL");
  }
}
