/** Only the main thread can ask the privileged parent for a socket. All threads share its descriptors. */
import type { CallerOrigin } from "../../transport/http/dial.ts";
import type { ThreadUpdate, ToMain } from "./messages.ts";

export class ForwardedSockets {
  readonly #post: (message: ToMain) => void;
  readonly #pending = new Map<number, (descriptor: number | undefined) => void>();
  #lastRequest = 0;

  constructor(post: (message: ToMain) => void) {
    this.#post = post;
  }

  readonly open = (origin: CallerOrigin): Promise<number | undefined> =>
    new Promise((resolve) => {
      this.#lastRequest += 1;
      this.#pending.set(this.#lastRequest, resolve);
      this.#post({ kind: "callerSocket", request: this.#lastRequest, origin });
    });

  onAnswer({ request, descriptor }: Extract<ThreadUpdate, { kind: "callerSocket" }>): void {
    this.#pending.get(request)?.(descriptor);
    this.#pending.delete(request);
  }
}
