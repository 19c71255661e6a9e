/**
 * The data path of two nodes in this process, under load. Sockets and links are in memory, so only
 * differences between subjects are meaningful, not totals.
 */
import type { DecisionRecord } from "../../core/record.ts";
import type { SimSocket } from "../../sim/wire/socket.ts";
import type { Mesh } from "../../test/core/proxy-mesh.ts";

const CLIENTS = 64;
const REQUEST = Buffer.from("GET /orders/7 HTTP/1.1\r\nHost: web.mesh\r\nAccept: */*\r\n\r\n");
const ANSWER = Buffer.from("HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok");

/** The services of the mesh under load. */
export const SERVICES = { "default/web": "http" } as const;

/** Makes a connection to an instance answer each request. */
export function answerAll(socket: SimSocket): void {
  socket.onData = () => socket.write(ANSWER);
}

export class DataPath {
  readonly name: string;
  readonly #mesh: Mesh;
  readonly #onRecord: (record: DecisionRecord) => void;
  readonly #sockets: readonly SimSocket[];
  #answered = 0;

  /** `onRecord`: what is done with the record of each request. */
  constructor(name: string, mesh: Mesh, onRecord: (record: DecisionRecord) => void = () => {}) {
    this.name = name;
    this.#mesh = mesh;
    this.#onRecord = onRecord;
    this.#sockets = Array.from({ length: CLIENTS }, () => mesh.http());
    for (const socket of this.#sockets) {
      socket.onData = (piece) => {
        if (piece.includes("ok")) this.#answered += 1;
      };
    }
  }

  /** CPU time per request, in microseconds. */
  measure(seconds: number): number {
    const { records, world } = this.#mesh;
    const before = this.#answered;
    const { user } = process.cpuUsage();
    const startedAt = performance.now();
    while (performance.now() - startedAt < seconds * 1_000) {
      for (const socket of this.#sockets) socket.write(REQUEST);
      world.run(20);
      for (const record of records) this.#onRecord(record);
      records.length = 0;
    }
    const answered = this.#answered - before;
    if (answered === 0) throw new Error("no request was answered");
    return (process.cpuUsage().user - user) / answered;
  }
}
