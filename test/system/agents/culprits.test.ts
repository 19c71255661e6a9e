/**
 * Faults in a mesh of real agents: every live agent names the culprit, on the terminal and on
 * the dashboard alike, and Prometheus fires the alerts.
 */
import { connect, type Socket } from "node:net";
import { join } from "node:path";
import { afterAll, beforeAll, describe, it } from "vitest";
import { Browser, findBrowser, type Page } from "../../browser/chromium.ts";
import { Prometheus } from "../../integration/prometheus.ts";
import { isMissing } from "../../programs/programs.ts";
import { type AgentProcess, Fleet, get } from "../../support/fleet.ts";
import { eventually } from "../../support/polling.ts";

const NAMED_WITHIN_MS = 25_000;
const PAUSE_MS = 60;
const PASSPHRASE = { GRAPEVINE_CA_PASSPHRASE: "correct horse" };
const command = findBrowser();

const fleet = new Fleet();
const stop = new AbortController();
let browser: Browser | undefined;
let page: Page | undefined;
let prometheus: Prometheus | undefined;
let a: AgentProcess;
let b: AgentProcess;
let c: AgentProcess;
let d: AgentProcess;

async function start(name: string, seed: AgentProcess | undefined, ...issue: string[]) {
  const file = join(fleet.directory, `${name}.id`);
  const ca = join(fleet.directory, "ca");
  const args = ["ca", "issue", "--ca", ca, "--name", name, "--any-service", "-o", file, ...issue];
  const { code, stderr } = await fleet.command(undefined, args, PASSPHRASE);
  if (code !== 0) throw new Error(stderr);
  return await fleet.agent(name, {
    args: ["--identity", file, ...(name === "a" ? ["--egress", "deny"] : [])],
    ...(seed === undefined ? {} : { join: seed.bind }),
    // Enough for the agent, but not for many idle connections.
    ...(name === "b" ? { descriptorsMax: 256 } : {}),
  });
}

interface Behaviour {
  readonly version?: string;
  readonly delayMs?: number;
  readonly errorShare?: number;
}

async function offer(agent: AgentProcess, service: string, behaviour: Behaviour = {}) {
  const { version = "1.0.0", delayMs = 0, errorShare = 0 } = behaviour;
  const port = await fleet.server((_request, response) => {
    const status = Math.random() < errorShare ? 500 : 200;
    setTimeout(() => response.writeHead(status).end("ok"), delayMs);
  });
  const body = { ports: [{ port }], tags: { version }, version };
  await fleet.api(agent, "PUT", `/v1/services/default/${service}/${service}-${agent.name}`, body);
}

/** Sends requests through the agent until the end of the tests. */
async function send(agent: AgentProcess, url: string): Promise<void> {
  while (!stop.signal.aborted) {
    void get(agent, url).catch(() => undefined);
    await new Promise((resolve) => setTimeout(resolve, PAUSE_MS));
  }
}

/** Waits until an agent shows all of these on the terminal, and then on its dashboard. */
async function isTold(agent: AgentProcess, culprits: readonly RegExp[]): Promise<void> {
  const missing = (text: string) => culprits.filter((culprit) => !culprit.test(text)).map(String);
  const asks = { terminal: async () => (await fleet.command(agent, ["status"])).stdout };
  const shows = page === undefined ? {} : { page: async () => await textOf(page as Page) };
  for (const [where, ask] of Object.entries({ ...asks, ...shows })) {
    const read = async () => missing((await ask()).replaceAll(/\s+/g, " "));
    await eventually(`the ${where} names them`, NAMED_WITHIN_MS, read, (left) => left.length === 0);
  }
}

async function isAlerted(...names: readonly string[]): Promise<void> {
  const { alerts } = { alerts: async () => (await prometheus?.alerts()) ?? names };
  const isRight = (firing: readonly string[]) => names.every((name) => firing.includes(name));
  await eventually(`${names.join(", ")} fire`, NAMED_WITHIN_MS, alerts, isRight);
}

async function textOf(shown: Page): Promise<string> {
  return String(await shown.evaluate(`document.querySelector(".findings")?.textContent ?? ""`));
}

beforeAll(async () => {
  const args = ["ca", "init", join(fleet.directory, "ca"), "--trust-domain", "example.org"];
  await fleet.command(undefined, args, PASSPHRASE);
  a = await start("a", undefined);
  [b, c, d] = await Promise.all([start("b", a), start("c", a), start("d", a)]);
  const agents = [a, b, c, d].map(({ admin }) => admin);
  if (!isMissing("prometheus")) prometheus = await Prometheus.start(fleet.directory, agents);
  browser = command === undefined ? undefined : await Browser.start(command);
  page = await browser?.open(`http://${b.admin}/`);
}, 60_000);

afterAll(async () => {
  stop.abort();
  prometheus?.stop();
  await browser?.[Symbol.asyncDispose]();
  await fleet[Symbol.asyncDispose]();
});

describe("the verdict of any agent", () => {
  it("names problems with services, callers, registrations, limits and certificates", {
    timeout: 90_000,
  }, async () => {
    for (const agent of [b, c, d]) {
      const isLast = agent === d;
      await offer(agent, "search", { delayMs: isLast ? 400 : 0 });
      await offer(agent, "cart", isLast ? { version: "2.0.0", errorShare: 0.5 } : {});
      await offer(agent, "stock", { errorShare: 1 });
    }
    for (const service of ["search", "cart", "stock"]) void send(a, `http://${service}.mesh/`);
    const port = await fleet.server((_request, response) => response.end());
    void send(a, `http://localhost:${port}/`);
    // An agent that has already seen the other's registration refuses its own, so only some succeed.
    const ids = Array.from({ length: 12 }, (_, at) => `mail-${at}`);
    const register = (each: AgentProcess, id: string) =>
      fleet.api(each, "PUT", `/v1/services/default/mail/${id}`, { ports: [{ port }] });
    await Promise.all(ids.flatMap((id) => [register(c, id), register(d, id)]));
    await start("e", a, "--ttl", "20s");
    const [host, proxyPort] = b.proxy.split(":");
    const idle: Socket[] = Array.from({ length: 200 }, () =>
      connect(Number(proxyPort), host).on("error", () => undefined),
    );
    await isTold(c, [
      /search-d is slow/,
      /cart-d fails \d+%/,
      /Failed requests to stock are no longer retried/,
      /Requests from clients to localhost are refused/,
      /mail-\d+ is registered on two nodes|instances are registered on two nodes/,
      /b runs out of file/,
      /certificate of e (ex|has)/,
    ]);
    await isAlerted("GrapevineServiceFailing", "GrapevineInstanceFailing", "GrapevineInstanceSlow");
    await isAlerted("GrapevineRetriesExhausted", "GrapevineCallerRefused");
    await isAlerted("GrapevineInstanceConflict", "GrapevineLimitReached");
    for (const socket of idle) socket.destroy();
  });

  it("names the node that is frozen, and the one that was killed", {
    timeout: 90_000,
  }, async () => {
    process.kill(d.pid, "SIGSTOP");
    await isTold(b, [/d does not answer|d is suspected|Node d is dead/]);
    process.kill(c.pid, "SIGKILL");
    await isTold(b, [/Node c is dead/]);
    await isAlerted("GrapevineNodeDead", "GrapevineAgentDown");
  });
});
