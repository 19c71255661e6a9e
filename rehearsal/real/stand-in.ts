/** The applications of one host as real HTTP servers that do what the mesh file says. */
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import type { Call, Service } from "../mesh.ts";
import type { Condition } from "../model/instance.ts";
import type { Change, Setup } from "./contract.ts";
import { send } from "./send.ts";

class StandIn {
  #condition: Condition = { slowness: 1, failing: 0, isHanging: false, isDown: false };
  readonly #service: Service;
  readonly #setup: Setup;
  readonly #waiting: (() => void)[] = [];
  #busy = 0;

  constructor(service: Service, setup: Setup) {
    this.#service = service;
    this.#setup = setup;
  }

  change(condition: Condition): void {
    this.#condition = condition;
    this.#admit();
  }

  async listen(): Promise<number> {
    const server = createServer({ keepAliveTimeout: 0 }, async (request, response) => {
      const { traceparent } = request.resume().headers;
      await new Promise<void>((resolve) => this.#admit(resolve));
      const isGood = await this.#work(this.#service.passesTrace ? String(traceparent) : undefined);
      response.writeHead(isGood ? 200 : 500).end();
      this.#busy -= 1;
      this.#admit();
    });
    await once(server.listen(0, "127.0.0.1"), "listening");
    return (server.address() as AddressInfo).port;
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
    const { proxy, authorities } = this.#setup;
    const [authority, isWrite] = [authorities[call.to] as string, Math.random() < call.writes];
    const cause = await send(call, { proxy, authority, isWrite, traceparent });
    return cause === undefined || call.isOptional;
  }
}

process.once("message", async (setup: Setup) => {
  const standIns = new Map(setup.own.map((service) => [service.name, new StandIn(service, setup)]));
  process.on("message", ({ service, condition }: Change) =>
    standIns.get(service)?.change(condition),
  );
  const ports = [...standIns].map(async ([name, standIn]) => [name, await standIn.listen()]);
  process.send?.(Object.fromEntries(await Promise.all(ports)));
});
process.on("disconnect", () => process.exit());
