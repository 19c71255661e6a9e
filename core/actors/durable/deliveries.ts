/** Takes an activation's messages from the store to the point where their methods may run. */
import { GrapevineError } from "../../errors.ts";
import type { ActivationOwner } from "../activation.ts";
import type { TimerTurn } from "../context.ts";
import type { Batched } from "../store/batches.ts";
import type { ActorId, Input, OutgoingMessage, Output } from "../store/contract.ts";
import { InboxReader, type MessageTurn } from "./inbox.ts";
import { reconcile } from "./reminders.ts";
import type { DurableRuntime } from "./runtime.ts";
import { type Persistence, persist } from "./save.ts";
import type { Transaction } from "./transaction.ts";
import { planTry, type Verdict } from "./tries.ts";

/** The steps of an activation that deliveries use. */
export interface Receiver {
  readonly actor: ActorId;
  isStarted(): boolean;
  isRunning(turn: TimerTurn): boolean;
  /** Returns false if the activation takes no more turns. */
  queue(turn: TimerTurn): boolean;
  /** Commits the turns that have run. If that fails, `next` is not called, and the turn ends. */
  flush(turn: TimerTurn, next: () => void): void;
  /** Likewise for a request to the store. */
  ask<Name extends Batched>(
    turn: TimerTurn,
    name: Name,
    input: Input<Name>[number],
    next: (output: Output<Name>[number]) => void,
  ): void;
  /** Goes on with a message that may run. */
  run(turn: MessageTurn): void;
  /** Ends a turn that runs nothing. */
  pass(): void;
}

type Runtime = Pick<DurableRuntime, "onMessageFailed" | "pacersOf" | "isolate">;

export class Deliveries {
  readonly inbox = new InboxReader();
  readonly #receiver: Receiver;
  readonly #runtime: Runtime;
  readonly #owner: Pick<ActivationOwner, "now" | "random">;

  constructor(
    receiver: Receiver,
    runtime: Runtime,
    owner: Pick<ActivationOwner, "now" | "random">,
  ) {
    this.#receiver = receiver;
    this.#runtime = runtime;
    this.#owner = owner;
  }

  queueNext(): void {
    const turn = this.inbox.next();
    if (turn === undefined) return;
    const { reads, messages } = this.#runtime.pacersOf(this.#receiver.actor.type);
    const pacer = turn === this.inbox.readTurn ? reads : messages;
    pacer.admit(() => !turn.isCanceled && this.#receiver.queue(turn));
  }

  /** The method of a message begins, or will not. */
  onBegun(): void {
    this.#runtime.pacersOf(this.#receiver.actor.type).messages.onBegun();
  }

  /** The token was read first: if another activation consumes one of these, our commit fails. */
  read(): void {
    const { inbox } = this;
    const receiver = this.#receiver;
    receiver.flush(inbox.readTurn, () => {
      inbox.onReading();
      receiver.ask(inbox.readTurn, "inboxes", receiver.actor, (found) => {
        this.#runtime.pacersOf(receiver.actor.type).reads.onBegun();
        inbox.onRead(found, this.#owner.now());
        receiver.pass();
      });
    });
  }

  /** Decides whether the message runs now. This precedes the factory, which may end the process too. */
  clear(turn: MessageTurn): void {
    const receiver = this.#receiver;
    const plan = planTry(turn.message, {
      nowMs: this.inbox.storeTime(this.#owner.now()),
      isInherited: turn.isInherited,
      isStarted: receiver.isStarted(),
      random: () => this.#owner.random(),
      isolate: () => this.#runtime.isolate(() => receiver.isRunning(turn)),
    });
    if ("note" in plan) {
      receiver.flush(turn, () => this.#note(turn, plan, plan.kind === "note and run"));
    } else if (plan.kind === "run") {
      turn.stage = "cleared";
      receiver.run(turn);
    } else {
      this.#skip(turn);
      receiver.pass();
    }
  }

  /** Compares the reminders that the factory has set, at least one, with those in the store. */
  reconcileReminders(
    transaction: Transaction,
    persistence: Persistence,
    done: (error: GrapevineError | undefined) => void,
  ): void {
    const wanted = new Map(transaction.reminders.map((each) => [`${each.name}`, each]));
    const revised = new Map<string, OutgoingMessage | undefined>();
    let hasFailed = false;
    const finish = () => {
      transaction.revise(revised);
      this.inbox.onEffects(transaction.effects);
      for (const [name, reminder] of wanted) {
        if (revised.get(name) === undefined) this.inbox.onFactoryReminder(name, reminder);
      }
      done(undefined);
    };
    for (const [name, reminder] of wanted) {
      persist(persistence, "reminders", { ...transaction.actor, name }, (stored) => {
        if (hasFailed) return;
        hasFailed = stored instanceof GrapevineError;
        if (stored instanceof GrapevineError) done(stored);
        else if (revised.set(name, reconcile(reminder, stored)).size === wanted.size) finish();
      });
    }
  }

  #skip(turn: MessageTurn): void {
    this.inbox.skip(turn);
    this.onBegun();
  }

  #note(turn: MessageTurn, { note, problem }: Verdict, thenRuns: boolean): void {
    const receiver = this.#receiver;
    receiver.ask(turn, "noteTries", note, (isNoted) => {
      if (isNoted && problem !== undefined) this.#runtime.onMessageFailed(receiver.actor, problem);
      if (isNoted && thenRuns) {
        turn.message = { ...turn.message, tries: note.tries, error: note.error };
        turn.stage = "noted";
        receiver.run(turn);
        return;
      }
      this.#skip(turn);
      // A message that has changed, or is parked, no longer holds back the others.
      if (!isNoted || note.dueAtMs === null) this.inbox.onWake();
      receiver.pass();
    });
  }
}
