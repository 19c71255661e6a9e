/** Runs code in the threads of an agent that was started with INSPECTED, through Node's inspector. */
import { once } from "node:events";
import { existsSync, rmSync } from "node:fs";
import { WebSocket } from "ws";
import type { AgentProcess } from "../support/fleet.ts";
import { until } from "../support/polling.ts";

export const INSPECTED = { NODE_OPTIONS: "--inspect=127.0.0.1:0" };

interface Message {
  readonly id?: number;
  readonly result?: unknown;
  readonly method?: string;
  readonly params?: {
    readonly sessionId?: string;
    readonly workerInfo?: { readonly title: string };
  };
}

export class Inspector implements Disposable {
  readonly #socket: WebSocket;
  /** Sessions with the data threads. */
  readonly #workers: string[] = [];
  #lastId = 0;

  private constructor(socket: WebSocket) {
    this.#socket = socket;
    socket.on("message", (data) => {
      const { method, params } = JSON.parse(String(data)) as Message;
      if (method !== "NodeWorker.attachedToWorker" || params?.sessionId === undefined) return;
      if (params.workerInfo?.title.includes(" data ")) this.#workers.push(params.sessionId);
    });
  }

  static async attach(agent: AgentProcess): Promise<Inspector> {
    const [address = ""] = /ws:\/\/\S+/.exec(agent.log()) ?? [];
    const socket = new WebSocket(address);
    await once(socket, "open");
    const inspector = new Inspector(socket);
    await inspector.send("NodeWorker.enable", { waitForDebuggerOnStart: false });
    return inspector;
  }

  /** Resolves once the code has run in the main thread. */
  async run(code: string): Promise<void> {
    await this.send("Runtime.evaluate", { expression: code });
  }

  /** Does the work while the main thread is blocked. The thread creates `file`, and waits until it is gone. */
  async whileBlocked(file: string, work: () => Promise<void>): Promise<void> {
    const blocked = this.run(`{
      const { existsSync, writeFileSync } = process.getBuiltinModule("node:fs");
      writeFileSync(${JSON.stringify(file)}, "");
      while (existsSync(${JSON.stringify(file)})) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 5);
    }`);
    try {
      await until(() => existsSync(file));
      await work();
    } finally {
      rmSync(file, { force: true });
      await blocked;
    }
  }

  /** Starts the code in one of the data threads. */
  async runInDataThread(code: string): Promise<void> {
    const message = { id: 1, method: "Runtime.evaluate", params: { expression: code } };
    await this.send("NodeWorker.sendMessageToWorker", {
      sessionId: this.#workers[0],
      message: JSON.stringify(message),
    });
  }

  [Symbol.dispose](): void {
    this.#socket.close();
  }

  /** Calls a method of the inspector's protocol in the main thread, and returns its result. */
  send(method: string, params: object = {}): Promise<unknown> {
    this.#lastId += 1;
    const id = this.#lastId;
    const answered = new Promise((resolve) => {
      const onMessage = (data: unknown) => {
        const message = JSON.parse(String(data)) as Message;
        if (message.id !== id) return;
        this.#socket.off("message", onMessage);
        resolve(message.result);
      };
      this.#socket.on("message", onMessage);
    });
    this.#socket.send(JSON.stringify({ id, method, params }));
    return answered;
  }
}
