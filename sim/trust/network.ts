/** The simulator's network, with what the real transport adds: certificates in handshakes, and the exchange. */
import { decode, encode } from "../../core/codec.ts";
import type { NodeId } from "../../core/types.ts";
import type { Exchange } from "../../membership/trust/contract.ts";
import type { EventKind } from "../engine/agenda.ts";
import type { Lane } from "../engine/lane.ts";
import { type Dialler, Network } from "../network/network.ts";
import type { Half } from "../network/stream.ts";
import type { Machine } from "./machine.ts";

const EXCHANGE_MS_MAX = 5_000;
const REFUSAL_US = 10_000;

export class CheckedNetwork extends Network {
  readonly #machines: Machine[] = [];

  add(machine: Machine): void {
    this.#machines[machine.index] = machine;
    for (const address of [machine.address, exchangeAddress(machine.address)])
      this.own(address, machine.index);
  }

  override dial(address: string, kind: EventKind, expect: NodeId | undefined, from: Dialler): void {
    const [here, there] = [
      this.#machines[from.lane.host],
      this.#machines.find((each) => each.address === address),
    ];
    const [dialer, target] = [here?.agent?.member, there?.agent?.member];
    const isOpen =
      here &&
      there &&
      !this.paths.blocked(here.index, there.index) &&
      !this.paths.blocked(there.index, here.index);
    const [refusal, own] =
      isOpen && dialer && target ? [target.refusalOf(dialer), dialer.refusalOf(target)] : [];
    const detail = refusal ?? own;
    if (detail === undefined) {
      super.dial(address, kind, expect, from);
      return;
    }
    const reason = {
      kind: "rejected" as const,
      detail,
      ...(refusal === undefined ? {} : { refusal }),
    };
    this.world.plan(this.world.now + REFUSAL_US, from.lane, "dial", () => from.failed(reason));
  }

  /** A sealed box is modelled by the recipient's id. */
  exchangeOf(id: NodeId, lane: Lane): Exchange {
    return {
      ask: (address, question, done) => this.#ask(id, lane, address, question, done),
      seal: (recipient, plain) => new Uint8Array(encode([recipient, plain])),
      open: (sealed) => {
        const [recipient, plain] = decode(sealed) as [NodeId, Uint8Array];
        return recipient === id ? plain : undefined;
      },
    };
  }

  answerAt(
    { address, signer: { id } }: Machine,
    lane: Lane,
    answer: (question: Uint8Array, done: (answer: Uint8Array) => void) => void,
  ): void {
    const accept = (half: Half) => {
      const onMessage = (question: Uint8Array) => answer(question, (bytes) => half.send(bytes));
      half.listener = { onMessage, onDrain: () => {}, onClosed: () => {} };
    };
    this.listen(exchangeAddress(address), { lane, id, accept });
  }

  #ask(
    id: NodeId,
    lane: Lane,
    address: string,
    question: Uint8Array,
    done: (answer: Uint8Array | string) => void,
  ): void {
    let connection: Half | undefined;
    let isOver = false;
    const end = (result: Uint8Array | string) => {
      if (isOver) return;
      isOver = true;
      connection?.close("the exchange is over");
      done(result);
    };
    this.world.plan(this.world.now + EXCHANGE_MS_MAX * 1_000, lane, "timer", () =>
      end("no answer"),
    );
    // The exchange has no handshake, so an issuer may ask itself.
    super.dial(exchangeAddress(address), "packet", undefined, {
      lane,
      id: `${id} asks` as NodeId,
      timeoutMs: EXCHANGE_MS_MAX,
      failed: ({ detail }) => end(detail),
      opened: (half) => {
        connection = half;
        half.listener = {
          onMessage: end,
          onDrain: () => {},
          onClosed: ({ detail }) => end(detail),
        };
        half.send(question);
      },
    });
  }
}

function exchangeAddress(address: string): string {
  return `${address}1`;
}
