/** The applications of one host as real servers and actors that do what the mesh file says. */
import { once } from "node:events";
import { createServer } from "node:http";
import * as http2 from "node:http2";
import type { AddressInfo, Server } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { connect } from "../../agent/client/connect.ts";
import type { Call, Service } from "../mesh.ts";
import type { Condition } from "../model/instance.ts";
import { actorTypeFor, Caller, EMPTY_MESSAGE } from "./caller.ts";
import type { Change, Setup } from "./contract.ts";

class StandIn {
  #condition: Condition = { slowness: 1, failing: 0, isHanging: false, isDown: false };
  readonly #service: Service;
  readonly #setup: Setup;
  readonly #caller: Caller;
  readonly #waiting: (() => void)[] = [];
  #busy = 0;

  constructor(service: Service, setup: Setup, caller: Caller) {
    this.#caller = caller;
    this.#service = service;
    this.#setup = setup;
  }

  change(condition: Condition): void {
    this.#condition = condition;
    this.#admit();
  }

  /** Resolves with whether the request has succeeded. */
  async serve(traceparent?: unknown): Promise<boolean> {
    await new Promise<void>((resolve) => this.#admit(resolve));
    const isGood = await this.#work(this.#service.passesTrace ? String(traceparent) : undefined);
    this.#busy -= 1;
    this.#admit();
    return isGood;
  }

  async listen(): Promise<number> {
    const server = this.#service.protocol === "grpc" ? this.#grpcServer() : this.#httpServer();
    await once(server.listen(0, "127.0.0.1"), "listening");
    return (server.address() as AddressInfo).port;
  }

  #httpServer(): Server {
    return createServer({ keepAliveTimeout: 0 }, async (request, response) => {
      const isGood = await this.serve(request.resume().headers["traceparent"]);
      response.writeHead(isGood ? 200 : 500).end();
    });
  }

  #grpcServer(): Server {
    return http2.createServer(async (request, response) => {
      const isGood = await this.serve(request.resume().headers["traceparent"]);
      if (response.stream.destroyed) return;
      response.writeHead(200, { "content-type": "application/grpc" });
      response.addTrailers({ "grpc-status": isGood ? "0" : "13" });
      response.end(EMPTY_MESSAGE);
    });
  }

  #admit(...starts: (() => void)[]): void {
    this.#waiting.push(...starts);
    const { isHanging } = this.#condition;
    while (!isHanging && this.#busy < this.#service.workers && this.#waiting.length > 0) {
      this.#busy += 1;
      this.#waiting.shift()?.();
    }
  }

  async #work(traceparent: string | undefined): Promise<boolean> {
    const { timesUs, steps, errors } = this.#service;
    const us = timesUs[Math.floor(Math.random() * timesUs.length)] as number;
    await sleep((us * this.#condition.slowness) / 1_000);
    for (const step of steps) {
      const calls = step.flatMap((call) =>
        Array<Call>(Math.floor(call.times + Math.random())).fill(call),
      );
      const results = await Promise.all(calls.map((call) => this.#call(call, traceparent)));
      if (results.includes(false)) return false;
    }
    return Math.random() >= Math.max(errors, this.#condition.failing);
  }

  async #call(call: Call, traceparent: string | undefined): Promise<boolean> {
    const isWrite = Math.random() < call.writes;
    const cause = await this.#caller.send(call, this.#setup, { isWrite, traceparent });
    return cause === undefined || call.isOptional;
  }
}

process.once("message", async (setup: Setup) => {
  const { own, services, socket } = setup;
  const caller = new Caller(services);
  const standIns = new Map(
    own.map((service) => [service.name, new StandIn(service, setup, caller)]),
  );
  const standInOf = ({ name }: Service) => standIns.get(name) as StandIn;
  process.on("message", ({ service, condition }: Change) =>
    standIns.get(service)?.change(condition),
  );
  const { types = [], servers = [] } = Object.groupBy(own, ({ protocol }) =>
    protocol === "actor" ? "types" : "servers",
  );
  const actors = types.map((type) => actorTypeFor(type, () => standInOf(type).serve()));
  if (actors.length > 0) await connect({ socket, actors, onProblem() {} });
  const ports = servers.map(async (service) => [service.name, await standInOf(service).listen()]);
  process.send?.(Object.fromEntries(await Promise.all(ports)));
});
process.on("disconnect", () => process.exit());
