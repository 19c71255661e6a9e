/** The servers of durable counters. Each answers POST PREFIX/KEY/add with the new total. */
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { request } from "undici";
import { type AgentProcess, Fleet } from "../../test/support/fleet.ts";
import { until } from "../../test/support/polling.ts";
import { freePort } from "../../test/support/ports.ts";
import { PostgresServer } from "../../test/system/postgres-server.ts";
import { Workplace } from "../harness/processes.ts";

export const PEER_PACKAGES = {
  workerd: "1.20261211.1",
  "@restatedev/restate-server": "1.8.1",
  "@restatedev/restate-sdk": "1.17.2",
};
const pathOf = (file: string): string => fileURLToPath(new URL(file, import.meta.url));
export const PEER_FOLDER = pathOf("../../node_modules/.cache/durable-peers");
/** As in peers/restate.toml. */
const RESTATE_PORTS = { admin: 9070, ingress: 8080 };
const START_TIMEOUT_MS = 120_000;

export interface Subject {
  readonly name: string;
  readonly port: number;
  readonly host: string;
  readonly prefix: string;
  readonly pids: readonly number[];
}

export async function add({ name, port, host, prefix }: Subject, key: number): Promise<number> {
  const url = `http://127.0.0.1:${port}${prefix}/k${key}/add`;
  const { statusCode, body } = await request(url, { method: "POST", headers: { host } });
  const text = await body.text();
  if (statusCode !== 200) throw new Error(`${name} answered ${statusCode}: ${text}`);
  return Number(text);
}

async function startEmbedded(place: Workplace, name: string, store: string, pids: number[]) {
  const port = await freePort();
  const { pid } = place.start(process.execPath, [pathOf("counter.ts"), store, `${port}`], {
    TMPDIR: place.directory,
  });
  return { name, port, host: "localhost", prefix: "", pids: [pid, ...pids] };
}

async function startBehind(place: Workplace, agent: AgentProcess, store: string, pids: number[]) {
  const env = { GRAPEVINE_SOCKET: agent.socket };
  const { pid } = place.start(process.execPath, [pathOf("counter.ts"), store], env);
  const port = Number(agent.proxy.split(":")[1]);
  return { port, host: "actor--counter.mesh", prefix: "", pids: [pid, agent.pid, ...pids] };
}

async function startWorkerd(place: Workplace): Promise<Subject> {
  const port = await freePort();
  const platform = process.arch === "x64" ? "linux-64" : `linux-${process.arch}`;
  const { pid } = place.start(
    join(PEER_FOLDER, `node_modules/@cloudflare/workerd-${platform}/bin/workerd`),
    [
      ...["serve", pathOf("peers/workerd.capnp")],
      ...[`--socket-addr=http=127.0.0.1:${port}`, `--directory-path=disk=${place.directory}`],
    ],
  );
  return { name: "workerd", port, host: "localhost", prefix: "", pids: [pid] };
}

async function startRestate(place: Workplace): Promise<Subject> {
  const port = await freePort();
  const folder = `node_modules/@restatedev/restate-server-linux-${process.arch}`;
  const server = place.start(join(PEER_FOLDER, folder, "bin/restate-server"), [
    ...["--no-logo", "-c", pathOf("peers/restate.toml")],
  ]);
  const code = place.start(process.execPath, [pathOf("peers/restate.js"), PEER_FOLDER, `${port}`]);
  const deploy = async () => {
    const response = await fetch(`http://127.0.0.1:${RESTATE_PORTS.admin}/deployments`, {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: JSON.stringify({ uri: `http://127.0.0.1:${port}` }),
    });
    if (!response.ok) throw new Error(`Restate: ${await response.text()}\n${code.log()}`);
  };
  await until(deploy, START_TIMEOUT_MS, 250);
  const pids = [server.pid, code.pid];
  return {
    name: "Restate",
    port: RESTATE_PORTS.ingress,
    host: "localhost",
    prefix: "/counter",
    pids,
  };
}

/** They run until `running` is disposed of. */
export async function startSubjects(running: AsyncDisposableStack): Promise<Subject[]> {
  const postgres = running.use(await PostgresServer.create());
  const place = running.use(new Workplace());
  const fleet = running.use(new Fleet());
  const [one, two] = [await fleet.agent("one"), await fleet.agent("two")];
  const subjects = [
    { name: "SQLite", ...(await startBehind(place, one, "agent.db", [])) },
    {
      name: "PostgreSQL",
      ...(await startBehind(place, two, await postgres.database(), [postgres.pid])),
    },
    await startEmbedded(place, "SQLite, embedded", "embedded.db", []),
    await startEmbedded(place, "PostgreSQL, embedded", await postgres.database(), [postgres.pid]),
    await startWorkerd(place),
    await startRestate(place),
  ];
  for (const subject of subjects) await until(() => add(subject, 0), START_TIMEOUT_MS, 250);
  return subjects;
}
