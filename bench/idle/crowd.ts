/** Clients and instances of many idle streams, each in a process of their own. */
import type { ChildProcess } from "node:child_process";
import { ask, firstMessage, type Workplace } from "../harness/processes.ts";
import type { Order, Ports, StreamKind } from "./peer.ts";

const PEER = new URL("peer.ts", import.meta.url);

export class Crowd {
  /** Where the instances listen. */
  readonly ports: Ports;
  readonly #clients: ChildProcess;

  private constructor(ports: Ports, clients: ChildProcess) {
    this.ports = ports;
    this.#clients = clients;
  }

  static async start(place: Workplace): Promise<Crowd> {
    const ports = await firstMessage<Ports>(place.fork(PEER, [], { execArgv: [] }));
    const clients = place.fork(PEER, [], { execArgv: [] });
    await firstMessage(clients);
    return new Crowd(ports, clients);
  }

  /** Returns how many of the streams have reached their instance. */
  open(kind: StreamKind, port: number, count: number): Promise<number> {
    return this.#order({ open: kind, port, count });
  }

  /** Returns how many of all streams still work. */
  echo(): Promise<number> {
    return this.#order({ echo: true });
  }

  async #order(order: Order): Promise<number> {
    return (await ask<{ succeeded: number }>(this.#clients, order)).succeeded;
  }
}

export const PROTOCOL_OF = { websocket: "http", events: "http", tcp: "tcp", grpc: "grpc" } as const;
