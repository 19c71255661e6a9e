/** Two nodes in virtual time, with many streams that stay open from clients of one to instances of the other. */
import type { InboundPolicy } from "../../core/inbound/inbound-policy.ts";
import type { LinkConfig } from "../../core/link/config.ts";
import type { SimSocket } from "../../sim/wire/socket.ts";
import { Mesh } from "./proxy-mesh.ts";

const SERVICES = {
  "default/web": "http",
  "default/other": "http",
  "default/db": "tcp",
  "default/watch": "grpc",
} as const;

const get = (path: string, fields = "") =>
  `GET ${path} HTTP/1.1\r\nHost: web.mesh\r\n${fields}\r\n`;
const UPGRADE = "Connection: Upgrade\r\nUpgrade: websocket\r\n";
const OPENINGS = {
  websocket: get("/socket", UPGRADE),
  events: get("/events"),
  unanswered: get("/unanswered"),
  connect: "CONNECT db.mesh:5432 HTTP/1.1\r\nHost: db.mesh:5432\r\n\r\n",
  tcp: "",
};
/** Greetings and news are single bytes, which no agent can split into chunks. */
const ANSWERS: Readonly<Record<string, string>> = {
  "/socket": `HTTP/1.1 101 Switching Protocols\r\n${UPGRADE}\r\n`,
  "/events": "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n1\r\n#\r\n",
  "/": "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok",
};
/** Fewer than may be active at one instance. */
const BATCH = 1_000;

export class CrowdedMesh {
  readonly mesh: Mesh;
  #clients: { readonly socket: SimSocket; text: string }[] = [];
  #served: SimSocket[] = [];

  /** `link`: of the node with the instances. `serveGrpc` gets the connections to the service "watch". */
  constructor(
    link: Partial<LinkConfig> = {},
    policies: readonly InboundPolicy[] = [],
    serveGrpc: (socket: SimSocket) => void = () => {},
  ) {
    const answer = (socket: SimSocket, target: string) => {
      if (target.startsWith("default/watch")) serveGrpc(socket);
      else if (target.startsWith("default/db")) this.#serveTcp(socket);
      else this.#serveHttp(socket);
    };
    this.mesh = new Mesh(1, SERVICES, answer, policies, undefined, undefined, link);
    this.mesh.keepRemoteInstances();
  }

  /** Streams whose instance has answered. */
  get answered(): number {
    return this.#clients.filter(({ text }) => /#|Switching/.test(text)).length;
  }

  open(kind: keyof typeof OPENINGS, count: number): void {
    for (let opened = 1; opened <= count; opened += 1) {
      const socket = kind === "tcp" ? this.mesh.tcp("default/db") : this.mesh.http();
      this.#clients.push(this.#listen(socket));
      socket.write(OPENINGS[kind]);
      if (opened % BATCH === 0 || opened === count) this.mesh.run(400);
    }
  }

  /** Returns the response to an ordinary request. */
  ask(service: string): string {
    const client = this.#listen(this.mesh.http());
    client.socket.write(`GET / HTTP/1.1\r\nHost: ${service}.mesh\r\n\r\n`);
    this.mesh.run(100);
    return client.text;
  }

  /** Lets the instances write to all streams. Returns how many clients have received it. */
  push(): number {
    for (const socket of this.#served) socket.write("1\r\n!\r\n");
    this.mesh.run(500);
    return this.#clients.filter(({ text }) => text.includes("!")).length;
  }

  close(): void {
    for (const { socket } of this.#clients) socket.reset();
    this.#clients = [];
    this.#served = [];
    this.mesh.run(500);
  }

  #listen(socket: SimSocket) {
    const client = { socket, text: "" };
    socket.onData = (piece) => {
      client.text += piece.toString("latin1");
    };
    return client;
  }

  #serveTcp(socket: SimSocket): void {
    this.#served.push(socket);
    socket.write("#");
  }

  #serveHttp(socket: SimSocket): void {
    let head = "";
    socket.onData = (piece) => {
      head += piece.toString("latin1");
      if (!head.endsWith("\r\n\r\n")) return;
      const [, path = ""] = head.split(" ");
      head = "";
      if (path !== "/") this.#served.push(socket);
      socket.write(ANSWERS[path] ?? "");
    };
  }
}
