/** The reader's end of a stream (streams.ts): it sends pulls to the host that has opened it. */
import { GrapevineError } from "../errors.ts";
import { type CallTarget, PULL_MARK } from "./call.ts";
import type { ActorCaller } from "./idempotent-call.ts";
import { PromiseCall } from "./promise-call.ts";
import { PULL_TIMEOUT_MS } from "./streams.ts";

/** Other errors of a second try only say that no host has the stream. */
const OF_STREAMS: ReadonlySet<string> = new Set(["canceled", "overloaded", "access_denied"]);

export class StreamCursor {
  readonly #caller: ActorCaller;
  readonly #target: CallTarget;
  readonly #method: string;
  readonly #id: number;
  /** The actor's state is too new for its owner, so it runs on a host with the latest version. */
  #isOnLatest = false;
  #isFound = false;
  #pull: PromiseCall | undefined;

  constructor(caller: ActorCaller, target: CallTarget, method: string, id: number) {
    this.#caller = caller;
    this.#target = target;
    this.#method = method;
    this.#id = id;
  }

  /** `done` gets a list of encoded items, null at the end, or an error. */
  pull(done: (itemsOrError: unknown) => void): void {
    this.#send(false, done);
  }

  /** The pull under way fails with canceled. */
  giveUp(why: string): void {
    this.#pull?.giveUp(why);
  }

  /** If this is lost, the host closes the stream when its lease ends. */
  close(): void {
    this.#send(true, () => undefined);
  }

  /** Ids are random, so it does no harm to ask a host that does not have the stream. */
  #send(isClosing: boolean, done: (itemsOrError: unknown) => void, former?: GrapevineError): void {
    const found = (items: unknown) => {
      this.#isFound = true;
      done(items);
    };
    const failed = (error: unknown) => {
      if (!(error instanceof GrapevineError)) done(error);
      else if (former !== undefined) done(OF_STREAMS.has(error.short) ? error : former);
      else if (this.#isFound || error.short !== "actor_moved") done(error);
      else {
        this.#isOnLatest = true;
        this.#send(isClosing, done, error);
      }
    };
    const now = this.#caller.now();
    const args = [this.#id, isClosing];
    const dueAt = now + PULL_TIMEOUT_MS;
    const call = new PromiseCall(this.#target, this.#method, args, false, dueAt, found, failed);
    call.startedAt = now;
    call.idempotencyKey = PULL_MARK;
    call.isForLatest = this.#isOnLatest;
    this.#pull = call;
    this.#caller.start(call);
  }
}
