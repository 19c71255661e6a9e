/** Runs code in the threads of an agent that was started with INSPECTED, through Node's inspector. */
import { once } from "node:events";
import { WebSocket } from "ws";
import type { AgentProcess } from "../support/fleet.ts";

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
