/**
 * The applications of one host of a shop, written as ordinary servers. They share no code with the
 * model, and take nothing from the mesh file but their names: the file is captured from them.
 */
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import * as grpc from "@grpc/grpc-js";
import { Pool } from "undici";
import { type ActorConnection, connect, defineActor, withOptions } from "../../index.ts";

interface Health {
  slowness: number;
  failing: number;
  isHanging: boolean;
}

let proxy: Pool;
let taxes: grpc.Client;
let actors: ActorConnection;
const health = new Map<string, Health>();

class Visit {
  readonly #service: string;
  readonly #traceparent: string;

  constructor(service: string, traceparent: unknown = "") {
    this.#service = service;
    this.#traceparent = String(traceparent);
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
      traceparent: this.#traceparent,
      cookie: "session=planted",
      "proxy-authorization": `Basic ${btoa(`shop.${this.#service}:`)}`,
    };
    const { statusCode, body } = await proxy.request({ path, method, headers, signal });
    await body.dump();
    if (statusCode !== 200) throw new Error(`${service} answered ${statusCode}`);
  }

  askForTax(): Promise<unknown> {
    const metadata = new grpc.Metadata();
    metadata.set("traceparent", this.#traceparent);
    metadata.set("proxy-authorization", `Basic ${btoa(`shop.${this.#service}:`)}`);
    const options = { deadline: Date.now() + 400 };
    return new Promise((resolve, reject) => {
      taxes.makeUnaryRequest(RATE.path, Buffer.from, String, "tea", metadata, options, (error) =>
        error ? reject(error) : resolve(undefined),
      );
    });
  }

  /** One customer in five is a wholesaler with a single basket. */
  fillBasket(): Promise<void> {
    const key = Math.random() < 0.2 ? "planted" : `planted-${Math.floor(Math.random() * 500)}`;
    return actors.actor(Basket, key)[withOptions]({ traceparent: this.#traceparent }).add();
  }
}

const Basket = defineActor("shop/basket", () => ({
  add: () => new Visit("basket").compute(20, 40),
}));
const RATE = {
  path: "/shop.Tax/Rate",
  requestStream: false,
  responseStream: false,
  requestSerialize: Buffer.from,
  requestDeserialize: String,
  responseSerialize: Buffer.from,
  responseDeserialize: String,
};

function serveTax(): Promise<[string, number]> {
  const server = new grpc.Server();
  const rate: grpc.handleUnaryCall<string, string> = async (_call, answer) => {
    await new Visit("tax").compute(20, 50);
    answer(null, "7%");
  };
  server.addService({ rate: RATE }, { rate });
  return new Promise((resolve) => {
    server.bindAsync("127.0.0.1:0", grpc.ServerCredentials.createInsecure(), (_error, port) =>
      resolve(["tax", port]),
    );
  });
}

async function checkOut(visit: Visit): Promise<void> {
  await visit.compute(15, 25);
  await visit.askForTax();
  await visit.fillBasket();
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
  checkout: checkOut,
  "checkout-next": checkOut,
  reviews: (visit) => visit.compute(30, 70),
  payments: (visit) => withLine(() => visit.compute(190, 270)),
};

async function serve(name: string): Promise<[string, number]> {
  const server = createServer(async (request, response) => {
    request.resume();
    while (health.get(name)?.isHanging) await sleep(20);
    try {
      await SERVICES[name]?.(new Visit(name, request.headers["traceparent"]));
      response.statusCode = Math.random() < (health.get(name)?.failing ?? 0) ? 500 : 200;
    } catch {
      response.statusCode = 500;
    }
    response.end();
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  return [name, (server.address() as AddressInfo).port];
}

process.once(
  "message",
  async (setup: { proxy: string; socket: string; own: { name: string }[] }) => {
    const names = setup.own.map(({ name }) => name);
    const checkout = names.find((name) => name.startsWith("checkout"));
    proxy = new Pool(`http://${setup.proxy}`);
    process.on("message", (change: { service: string; condition: Health }) => {
      health.set(change.service, change.condition);
    });
    if (checkout !== undefined) {
      const channel = { "grpc.default_authority": "tax.shop.mesh", "grpc.enable_http_proxy": 0 };
      taxes = new grpc.Client(setup.proxy, grpc.credentials.createInsecure(), channel);
      process.env["GRAPEVINE_WORKLOAD"] = `shop/${checkout}`;
      actors = await connect({
        socket: setup.socket,
        actors: names.includes("basket") ? [Basket] : [],
        onProblem() {},
      });
    }
    const servers = names
      .filter((name) => name !== "basket")
      .map((name) => (name === "tax" ? serveTax() : serve(name)));
    process.send?.(Object.fromEntries(await Promise.all(servers)));
  },
);
process.on("disconnect", () => process.exit());
