/** Programs and objects that know nothing of the mesh. */
import { TOOLS_IMAGE } from "./images.ts";
import { type Cluster, until } from "./lab.ts";

/** Port 9080 answers with the host's name and the caller that the mesh reports; port 7000 repeats bytes. */
const ECHO = `
require("node:http").createServer(({ headers }, response) =>
  response.end(require("node:os").hostname() + " " + (headers["grapevine-caller"] ?? "plaintext"))).listen(9080);
require("node:net").createServer((socket) => socket.on("error", () => {}).pipe(socket)).listen(7000);
process.once("SIGTERM", () => setTimeout(process.exit, 3000));`;

/** One client keeps its connection, and one opens a new one for each call. Neither retries. */
const LOAD = `
const { Agent, get } = require("node:http"), fs = require("node:fs"), [url, pauseMs, timeoutMs, file] = process.argv.slice(1);
const tally = { calls: 0, plaintext: 0, slowestMs: 0, failures: [], isDone: false };
const save = () => { fs.writeFileSync(file + ".next", JSON.stringify(tally)); fs.renameSync(file + ".next", file); };
const call = (agent) => new Promise((done) => get(url, { agent, signal: AbortSignal.timeout(Number(timeoutMs)) }, (response) =>
  require("node:stream/consumers").text(response).then((body) => done(response.statusCode + " " + body), (error) => done(error.message)),
).on("error", (error) => done(error.message)));
async function run(agent) {
  while (!fs.existsSync(file + ".stop")) {
    const start = Date.now(), outcome = await call(agent);
    tally.calls += 1;
    tally.slowestMs = Math.max(tally.slowestMs, Date.now() - start);
    if (outcome.endsWith("plaintext")) tally.plaintext += 1;
    if (!outcome.startsWith("200 ")) tally.failures.push(new Date().toISOString() + (agent ? " kept " : " new ") + outcome);
    await new Promise((done) => setTimeout(done, pauseMs));
  }
}
setInterval(save, 200).unref();
Promise.all([run(new Agent({ keepAlive: true })), run(false)]).then(() => { tally.isDone = true; save(); });`;

export interface Tally {
  readonly calls: number;
  readonly plaintext: number;
  readonly slowestMs: number;
  readonly failures: readonly string[];
  readonly isDone: boolean;
}

/** Calls a URL from a pod, and counts in `file`. The result ends that, once there have been enough calls. */
export async function startCalls(
  cluster: Cluster,
  pod: string,
  url: string,
  pauseMs: number,
  { file = "/tmp/tally", timeoutMs = 120_000 } = {},
) {
  const start = `node -e '${LOAD}' ${url} ${pauseMs} ${timeoutMs} ${file} >/dev/null 2>&1 &`;
  await cluster.exec(pod, `rm -f ${file} ${file}.stop; ${start}`);
  const read = async (): Promise<Tally> => JSON.parse(await cluster.exec(pod, `cat ${file}`));
  await until(async () => (await read()).calls > 0);
  return async (callsMin: number): Promise<Tally> => {
    const wanted = Math.max(callsMin, (await until(read)).calls + 20);
    await until(async () => (await read()).calls >= wanted, 600_000);
    await cluster.exec(pod, `touch ${file}.stop`);
    await until(async () => (await read()).isDone);
    return await read();
  };
}

export function object(apiVersion: string, kind: string, key: string, rest: object = {}): object {
  const [name, namespace] = key.split("/").reverse();
  return { apiVersion, kind, metadata: { name, namespace }, ...rest };
}

/** A pod with its ServiceAccount. Both have the name of the label "app", unless `account` is given. */
export function pod(
  key: string,
  nodeName: string,
  more: { app?: string; account?: string; container?: object; spec?: object } = {},
): object[] {
  const [namespace, name = ""] = key.split("/");
  const { app = name, account = app } = more;
  const containers = [{ name: "main", image: TOOLS_IMAGE, ...more.container }];
  return [
    object("v1", "ServiceAccount", `${namespace}/${account}`),
    object("v1", "Pod", key, {
      metadata: { name, namespace, labels: { app } },
      spec: { nodeName, serviceAccountName: account, containers, ...more.spec },
    }),
  ];
}

export const ECHO_CONTAINER = {
  command: ["node", "-e", ECHO],
  ports: [{ name: "web", containerPort: 9080 }],
  readinessProbe: { httpGet: { port: "web" }, periodSeconds: 1, timeoutSeconds: 10 },
};

export function echoService(key: string, app: string, more: object = {}): object {
  const ports = [
    { name: "http", port: 80, targetPort: "web" },
    { name: "bytes", port: 7000 },
  ];
  return object("v1", "Service", key, { spec: { selector: { app }, ports, ...more } });
}

export async function allReady(cluster: Cluster, namespace: string): Promise<void> {
  await cluster.kubectl(
    "-n",
    namespace,
    "wait",
    "--for=condition=Ready",
    "pod",
    "--all",
    "--timeout=300s",
  );
}

/** The body of the answer, or curl's error. */
export function curl(cluster: Cluster, from: string, url: string, seconds = 30): Promise<string> {
  return cluster.exec(from, `curl -sS -g -m ${seconds} ${url} 2>&1; true`);
}

/** Resolves once the answer matches. */
export function answers(
  cluster: Cluster,
  from: string,
  url: string,
  pattern: RegExp,
): Promise<void> {
  return until(async () => {
    const answer = await curl(cluster, from, url, 3);
    if (!pattern.test(answer))
      throw new Error(`${url} answers ${from} with "${answer}", not ${pattern}`);
  }, 90_000);
}
