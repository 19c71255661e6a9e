/** The agent's end of the connection to its privileged parent. */
import { EventEmitter } from "node:events";
import {
  CHANNEL_VARIABLE,
  type EngineState,
  type NetworkNamespace,
  type ParentRequest,
  type ToAgent,
} from "./contract.ts";
import { receiveDescriptors } from "./descriptor-channel.ts";

interface Yields {
  load: boolean;
  listen: number[];
  relay: number[];
  resolver: number[];
  forwarder: number[];
  caller: number[];
  addresses: string[];
  survey: NetworkNamespace[];
}

type Yield<Kind> = Kind extends keyof Yields ? Yields[Kind] : undefined;

export class ParentLink extends EventEmitter<{ engine: [] }> {
  /** Undefined until the parent has first asked the engine. */
  engine: EngineState | undefined;
  /** Why the last socket for a caller's address could not be made; "" if it could. */
  callerProblem = "";
  readonly #channel: number;
  readonly #pending = new Map<number, PromiseWithResolvers<unknown>>();
  #lastId = 0;
  #awaitedSinceMs = 0;
  /** Until the agent handles them, signals end it, as they would without a parent. */
  #onSignal = (signal: NodeJS.Signals): void => void process.kill(process.pid, signal);

  constructor(channel: number) {
    super();
    this.#channel = channel;
    process.on("message", (message: ToAgent) => this.#onMessage(message));
    process.on("disconnect", () => {
      for (const { reject } of this.#pending.values()) reject(parentGone());
      this.#pending.clear();
      this.#onSignal("SIGTERM");
    });
  }

  /** For how long the parent has owed an answer without giving any. */
  get silentMs(): number {
    return this.#pending.size === 0 ? 0 : performance.now() - this.#awaitedSinceMs;
  }

  /** The end of the parent counts as SIGTERM. */
  onSignal(handler: (signal: NodeJS.Signals) => void): void {
    this.#onSignal = handler;
  }

  /** Descriptors in the result belong to the caller. */
  ask<Request extends ParentRequest>(request: Request): Promise<Yield<Request["kind"]>> {
    if (!process.connected) return Promise.reject(parentGone());
    if (this.#pending.size === 0) this.#awaitedSinceMs = performance.now();
    this.#lastId += 1;
    const pending = Promise.withResolvers<unknown>();
    this.#pending.set(this.#lastId, pending);
    // A failure to send is followed by "disconnect".
    process.send?.({ ...request, id: this.#lastId }, () => {});
    return pending.promise as Promise<Yield<Request["kind"]>>;
  }

  /** Undefined if it fails: a call from the node's address is better than none. */
  async openCallerSocket(origin: { path: string; address: string }): Promise<number | undefined> {
    try {
      const [descriptor] = await this.ask({ kind: "caller", ...origin });
      this.callerProblem = "";
      return descriptor;
    } catch (error) {
      // A pod that has just ended is no problem.
      const { message } = error as Error;
      if (!/ENOENT|not a namespace/.test(message)) this.callerProblem = message;
      return undefined;
    }
  }

  #onMessage(message: ToAgent): void {
    if (message.kind === "signal") this.#onSignal(message.signal);
    else if (message.kind === "engine") {
      this.engine = message.state;
      this.emit("engine");
    } else {
      const { id, value, descriptors, error } = message;
      const pending = this.#pending.get(id);
      this.#pending.delete(id);
      this.#awaitedSinceMs = performance.now();
      try {
        if (error !== undefined) throw new Error(error);
        pending?.resolve(descriptors ? receiveDescriptors(this.#channel, descriptors) : value);
      } catch (failure) {
        pending?.reject(failure);
      }
    }
  }
}

function parentGone(): Error {
  return new Error("the agent's privileged parent has ended");
}

let link: ParentLink | undefined;

/** Undefined unless this process was started by a privileged parent. */
export function parentLink(): ParentLink | undefined {
  const channel = process.env[CHANNEL_VARIABLE];
  if (link !== undefined || channel === undefined || process.send === undefined) return link;
  delete process.env[CHANNEL_VARIABLE];
  // The parent has passed on the sockets of systemd.
  if (process.env["LISTEN_PID"] === String(process.ppid))
    process.env["LISTEN_PID"] = String(process.pid);
  link = new ParentLink(Number(channel));
  return link;
}

/** For the main thread. */
export async function openCallerSocket(origin: {
  path: string;
  address: string;
}): Promise<number | undefined> {
  return await parentLink()?.openCallerSocket(origin);
}
