/**
 * The applications of one host of a shop, written as ordinary servers. They share no code with the
 * model, and take nothing from the mesh file but their names: the file is captured from them.
 */
import { once } from "node:events";
import { createServer, type IncomingMessage } from "node:http";
import type { AddressInfo } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { Pool } from "undici";

interface Health {
  slowness: number;
  failing: number;
  isHanging: boolean;
}

let proxy: Pool;
const health = new Map<string, Health>();

class Visit {
  readonly #service: string;
  readonly #request: IncomingMessage;

  constructor(service: string, request: IncomingMessage) {
    this.#service = service;
    this.#request = request;
  }

  compute(leastMs: number, mostMs: number): Promise<void> {
    const ms = leastMs + (mostMs - leastMs) * Math.random();
    return sleep(ms * (health.get(this.#service)?.slowness ?? 1));
  }

  async fetch(
    service: string,
    path: string,
    method = "GET",
    signal: AbortSignal | null = null,
  ): Promise<void> {
    const headers = {
      host: `${service}.shop.mesh`,
      traceparent: this.#request.headers["traceparent"],
      cookie: "session=planted",
      "proxy-authorization": `Basic ${btoa(`shop.${this.#service}:`)}`,
    };
    const { statusCode, body } = await proxy.request({ path, method, headers, signal });
    await body.dump();
    if (statusCode !== 200) throw new Error(`${service} answered ${statusCode}`);
  }
}

/** The payment provider allows each instance two connections. */
const lines = [Promise.resolve(), Promise.resolve()].map((isFree) => ({ isFree }));
let turn: Promise<unknown> = Promise.resolve();

async function withLine(use: () => Promise<void>): Promise<void> {
  const taken = turn.then(async () => {
    const line = await Promise.race(lines.map((each) => each.isFree.then(() => each)));
    line.isFree = use();
    return { isDone: line.isFree };
  });
  turn = taken;
  await (await taken).isDone;
}

const SERVICES: Record<string, (visit: Visit) => Promise<unknown>> = {
  async web(visit) {
    await visit.compute(8, 16);
    const stars = visit.fetch("reviews", "/planted/stars", "GET", AbortSignal.timeout(500));
    await Promise.all([visit.fetch("catalog", "/planted/tea"), stars.catch(() => undefined)]);
  },
  async orders(visit) {
    await visit.compute(10, 20);
    await visit.fetch("catalog", "/stock?of=planted");
    await visit.fetch("payments", "/charge", "POST");
  },
  catalog: (visit) => (Math.random() < 0.7 ? visit.compute(10, 20) : visit.compute(40, 80)),
  reviews: (visit) => visit.compute(30, 70),
  payments: (visit) => withLine(() => visit.compute(190, 270)),
};

async function serve(name: string): Promise<[string, number]> {
  const server = createServer(async (request, response) => {
    request.resume();
    while (health.get(name)?.isHanging) await sleep(20);
    try {
      await SERVICES[name]?.(new Visit(name, request));
      response.statusCode = Math.random() < (health.get(name)?.failing ?? 0) ? 500 : 200;
    } catch {
      response.statusCode = 500;
    }
    response.end();
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  return [name, (server.address() as AddressInfo).port];
}

process.once("message", async (setup: { proxy: string; own: { name: string }[] }) => {
  proxy = new Pool(`http://${setup.proxy}`);
  process.on("message", (change: { service: string; condition: Health }) => {
    health.set(change.service, change.condition);
  });
  process.send?.(Object.fromEntries(await Promise.all(setup.own.map(({ name }) => serve(name)))));
});
process.on("disconnect", () => process.exit());
