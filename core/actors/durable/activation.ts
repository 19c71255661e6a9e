/**
 * An activation whose turns are transactions. It knows nothing about placement, and stays safe when
 * several hosts run the same key: a turn is answered only after the store has accepted its commit,
 * or, if it changed nothing, has confirmed that the state was current. A refusal ends the activation.
 */
import { GrapevineError } from "../../errors.ts";
import type { Millis, ServiceKey } from "../../types.ts";
import {
  Activation,
  type ActivationOwner,
  type Failure,
  type Serving,
  type Turn,
} from "../activation.ts";
import { type ActorCall, WAKE_METHOD } from "../call.ts";
import { type ActorContext, actorTypeOf } from "../definition.ts";
import { type RemoteError, remoteError } from "../remote-error.ts";
import type { Batched } from "../store/batches.ts";
import type {
  ActorId,
  Commit,
  Done,
  Entry,
  EntryRange,
  Input,
  Output,
  StoredActor,
} from "../store/contract.ts";
import { nameOf } from "../store/contract.ts";
import { StreamSource } from "../streams.ts";
import { decodeCopy } from "../values.ts";
import { encodeResult, fingerprintOf, type Outcome, replay, settle } from "./answers.ts";
import type { AnyDurableDefinition, Durability } from "./api.ts";
import { Attempts } from "./attempt.ts";
import { type DurableContextOwner, extendContext } from "./context.ts";
import { Deliveries, type Receiver } from "./deliveries.ts";
import type { InboxReader, MessageTurn } from "./inbox.ts";
import type { DurableRuntime } from "./runtime.ts";
import { conflict, type Persistence, persist, save } from "./save.ts";
import { StreamGuard } from "./stream-guard.ts";
import { Transaction } from "./transaction.ts";
import { failureOf } from "./tries.ts";

/** Turns that share one commit, if the type has `batch`. */
const BATCH_TURNS_MAX = 256;
/** How long a turn that has ended waits for others to begin that would share its commit. */
const BATCH_MS_MAX = 50;
/** A deadline that passes after this long without an answer from the store is blamed on the store. */
const STORE_SLOW_MS = 1_000;

export class DurableActivation extends Activation implements DurableContextOwner {
  readonly #runtime: DurableRuntime;
  readonly #durability: Durability;
  readonly #actor: ActorId;
  /** Undefined until the state is loaded. */
  #transaction: Transaction | undefined;
  #deliveries: Deliveries | undefined;
  /** Calls that have run, and wait for the commit. */
  #held: { readonly call: ActorCall; readonly outcome: Outcome }[] = [];
  readonly #attempts: Attempts;
  #streamGuard: StreamGuard | undefined;
  #turnsInBatch = 0;
  #batchEndsAt = 0;
  /** The next turn begins right after the last one, so no other code has run between them. */
  #isChaining = false;
  #needsConfirmation = false;
  #isCommitting = false;
  /** It has run, and stopped in good order. */
  #hasEnded = false;
  /** A wake-up has come here because no host has a later version. */
  #isLatest = false;
  /** Of the running turn. */
  #callId: string | undefined;
  #fingerprint: Uint8Array | undefined;
  /** Since when a request to the store is unanswered, and its last error. */
  #askedAt: number | undefined;
  #trouble: GrapevineError | undefined;

  constructor(
    service: ServiceKey,
    definition: AnyDurableDefinition,
    key: string,
    owner: ActivationOwner,
    runtime: DurableRuntime,
  ) {
    super(service, definition, key, owner);
    this.#runtime = runtime;
    this.#durability = definition.durability;
    this.#actor = { type: actorTypeOf(service), key };
    this.#attempts = new Attempts(this, owner);
  }

  override get isIdle(): boolean {
    return super.isIdle && this.#inbox()?.readTurn.isQueued !== true;
  }

  override push(call: ActorCall): void {
    if (call.isPull) {
      super.push(call);
      return;
    }
    const isWake = call.method === WAKE_METHOD;
    const refusal = isWake ? this.#checkSender(call) : (this.#checkKey() ?? call.copyArguments());
    if (refusal === undefined && !isWake) {
      this.enqueue(call);
      return;
    }
    this.owner.forgetDeadline(call);
    if (refusal !== undefined) {
      call.fail(refusal);
      if (!this.isStarted && this.isIdle) this.stop();
    } else {
      this.#isLatest ||= call.isForLatest;
      this.#wake();
      call.succeed(undefined);
    }
  }

  override publish(topic: string, item: Uint8Array): void {
    if (this.#transaction === undefined) return;
    this.#transaction.checkOpen("publish()");
    this.#needsConfirmation = true;
    this.#transaction.afterSave(() => super.publish(topic, item));
  }

  override abandon(why: GrapevineError): void {
    this.#dropTransaction();
    super.abandon(why);
    this.#answer(why);
  }

  /** DurableContextOwner. */

  defer<Value>(): PromiseWithResolvers<Value> {
    return this.#runtime.defer();
  }

  readEntries(range: EntryRange, done: Done<Entry[]>): void {
    const turn = this.running;
    const isWanted = () => turn !== undefined && this.running === turn && !isOver(turn);
    persist(this.#persistence(isWanted), "entries", range, (entries) => {
      if (this.running === turn) this.#askedAt = this.#trouble = undefined;
      done(entries);
    });
  }

  callId(): string {
    this.#callId ??= `${this.#runtime.newToken().toString(36)}-turn`;
    return this.#callId;
  }

  whyNotCallable(method: string): string | undefined {
    return this.isStarted ? this.lacks(method)?.message : undefined;
  }

  /** The steps of a turn. */

  protected override begin(turn: Turn): void {
    const transaction = this.#transaction;
    const inbox = this.#inbox();
    this.#callId = this.#fingerprint = undefined;
    if (transaction === undefined) this.#load(turn);
    else if (turn === inbox?.readTurn) this.#deliveries?.read();
    else if (isMessage(turn) && turn.stage === "offered") this.#deliveries?.clear(turn);
    else if (!this.isStarted) {
      transaction.open("its factory", false);
      this.start(turn);
    } else if (isMessage(turn)) this.#runMessage(turn, inbox as InboxReader, transaction);
    else if ("callback" in turn || turn.idempotencyKey === undefined) this.#run(turn, transaction);
    else this.#runOnce(turn, turn.idempotencyKey, transaction);
  }

  protected override get turnScope(): Serving | undefined {
    return this.#attempts.running;
  }

  protected override extend(context: ActorContext): ActorContext {
    return extendContext(context, this.#transaction as Transaction, this);
  }

  /** The factory is a transaction of its own, so that a failed first call does not undo it. */
  protected override onStarted(turn: Turn): void {
    const transaction = this.#transaction as Transaction;
    try {
      const lack = this.#durability.staleReads.map((name) => this.lacks(name)).find(Boolean);
      if (lack !== undefined) throw new TypeError(`staleReads is wrong: ${lack.message}`);
      transaction.keep();
      transaction.state.onStarted();
    } catch (thrown) {
      this.failToStart(turn, thrown);
      return;
    }
    const goOn = () => {
      this.expireIfLate(turn);
      if ("callback" in turn && turn.isCanceled) this.conclude();
      else this.begin(turn);
    };
    if (transaction.reminders.length === 0) {
      this.#inbox()?.onEffects(transaction.effects);
      this.#flush(turn, goOn);
      return;
    }
    const persistence = this.#persistence(() => this.running === turn && !isOver(turn));
    this.#openDeliveries().reconcileReminders(transaction, persistence, (error) => {
      if (this.running !== turn) return;
      if (error === undefined) this.#flush(turn, goOn);
      else this.#giveUp(turn, error);
    });
  }

  protected override failToStart(turn: Turn, thrown: unknown): void {
    this.#dropTransaction();
    const error = this.startFailure(thrown);
    this.#runtime.onStartFailed(this.#actor, error);
    if ("callback" in turn) this.#runtime.failMessages(this.#actor, error);
    super.failToStart(turn, thrown);
  }

  protected override onResult(turn: Turn, value: unknown, failure: Failure | undefined): void {
    const transaction = this.#transaction as Transaction;
    const isCall = "method" in turn;
    const isStaleRead = isCall && this.#durability.staleReads.includes(turn.method);
    const outcome =
      this.#attempts.running?.taint ??
      (failure === undefined
        ? this.#keep(turn, value, isStaleRead, transaction)
        : remoteError(failure.thrown));
    if (outcome instanceof Error) transaction.rollBack();
    if (isCall) {
      this.#needsConfirmation ||= !isStaleRead;
      this.#held.push({ call: turn, outcome });
    } else if (outcome instanceof Error) {
      if (isMessage(turn)) this.#postpone(turn, outcome, transaction);
      else this.owner.onTimerFailed(this.type, this.key, failure?.thrown ?? outcome);
    }
    this.conclude();
  }

  protected override conclude(): void {
    const turn = this.running as Turn;
    const transaction = this.#transaction;
    // A turn that is still open was refused before its method ran.
    this.#attempts.keep();
    this.#turnsInBatch += 1;
    const mayShare =
      this.#durability.batch &&
      transaction?.isLarge === false &&
      (transaction.hasChanges || this.#needsConfirmation) &&
      this.#turnsInBatch < BATCH_TURNS_MAX &&
      // The next turn may end the process, and this message would be blamed.
      !(isMessage(turn) && turn.stage === "noted");
    if (mayShare && this.state === "active" && this.#extendBatch()) return;
    this.#flush(turn, () => {
      this.#deliveries?.queueNext();
      super.conclude();
    });
  }

  /** Begins another turn before the commit. Returns false if none waits, or the time is up. */
  #extendBatch(): boolean {
    const now = this.owner.now();
    if (this.#turnsInBatch === 1) this.#batchEndsAt = now + BATCH_MS_MAX;
    if (now >= this.#batchEndsAt) return false;
    this.#deliveries?.queueNext();
    this.#isChaining = true;
    const hasBegun = this.takeTurn(now);
    this.#isChaining = false;
    return hasBegun;
  }

  protected override onStuck(turn: Turn, problem: GrapevineError): void {
    const transaction = this.#transaction;
    if (transaction?.isOpen === true && isMessage(turn) && !this.isStarted) {
      this.#runtime.failMessages(this.#actor, problem);
    } else if (transaction?.isOpen === true && isMessage(turn)) {
      // Otherwise the next activation would begin with the same message, and so would all others.
      transaction.rollBack();
      this.#postpone(turn, problem, transaction);
      const commit = transaction.toCommit(this.#runtime.newToken());
      this.#runtime.batches.request("commit", commit, () => undefined);
    }
    this.#dropTransaction();
    this.#answer(problem);
    super.onStuck(turn, problem);
  }

  protected override onEnded(): void {
    this.#hasEnded = this.isStarted && this.#transaction !== undefined && !this.isReleased;
    if (!this.isStarted || this.#transaction?.isTouched() !== true) return;
    const what = `${this.type}/${this.key} changed its state outside a turn, or in onStop`;
    this.owner.report(new GrapevineError("state_invalid", `${what}; that change is lost`));
  }

  protected override onOver(): void {
    this.#attempts.end();
    this.#streamGuard?.end();
    if (this.#hasEnded && this.#inbox()?.hasWork === true) this.#runtime.wakeSuccessor(this.#actor);
  }

  protected override lateness(call: ActorCall, now: number): GrapevineError {
    const waitedMs = Math.round(now - (this.#askedAt ?? now));
    if (this.#trouble === undefined && waitedMs < STORE_SLOW_MS) return super.lateness(call, now);
    const why = this.#trouble?.message ?? `the store has not answered for ${waitedMs} ms`;
    const what = `${this.type}/${this.key} did not answer ${call.method} in time: ${why}`;
    const executed = call.stage === "waiting" ? "no" : "unknown";
    return new GrapevineError("store_unavailable", what, { executed });
  }

  #load(turn: Turn): void {
    const resting = this.#runtime.whyResting(this.#actor);
    if (resting !== undefined) {
      if ("method" in turn) this.refuse(turn, resting);
      else this.#skipRead();
      return;
    }
    this.#read(turn, "load", this.#actor, (stored) => {
      try {
        this.#transaction = this.#newTransaction(stored);
      } catch (thrown) {
        if (thrown instanceof GrapevineError && thrown.executed === "no") this.#fail(turn, thrown);
        else this.failToStart(turn, thrown);
        return;
      }
      this.begin(turn);
    });
  }

  #newTransaction(stored: StoredActor): Transaction {
    const warn = (topic: string, text: string) =>
      this.owner.warn(`${this.type} ${topic}`, new GrapevineError("state_invalid", text));
    const options = {
      actor: this.#actor,
      durability: this.#durability,
      attempts: this.#attempts,
      warn,
    };
    return new Transaction(options, stored);
  }

  #dropTransaction(): void {
    this.#attempts.abandon(this.#transaction?.state.value);
    this.#transaction = undefined;
  }

  /** The store has keys as UTF-8, in which all lone surrogates are the same character. */
  #checkKey(): GrapevineError | undefined {
    if (this.key.isWellFormed()) return undefined;
    const what = `${this.type} cannot be called: the key is not well-formed Unicode`;
    return new GrapevineError("bad_request", what);
  }

  #open(turn: Turn, transaction: Transaction): void {
    const mayHaveChanged = !this.#isChaining;
    this.#isChaining = false;
    transaction.open("method" in turn ? turn.method : (turn.label ?? "a timer"), mayHaveChanged);
  }

  #run(turn: Turn, transaction: Transaction): void {
    this.#open(turn, transaction);
    this.invoke(turn);
  }

  #runOnce(call: ActorCall, id: string, transaction: Transaction): void {
    const uncommitted = transaction.effects
      .flatMap((effect) => (effect.kind === "receipt" ? [effect.receipt] : []))
      .find((receipt) => receipt.id === id);
    const run = (receipt: Output<"receipts">[number]) => {
      if (receipt === null) {
        this.#callId = `${this.#actor.type}/${this.key}/${id}`;
        this.#fingerprint = fingerprintOf(call);
        this.#run(call, transaction);
        return;
      }
      if (this.admit(call)) this.#held.push({ call, outcome: replay(call, receipt) });
      this.conclude();
    };
    if (uncommitted !== undefined) run(uncommitted);
    // A receipt that is stored after this read changes the token, so the commit would be refused.
    else this.#read(call, "receipts", { ...this.#actor, id }, run);
  }

  #runMessage(turn: MessageTurn, inbox: InboxReader, transaction: Transaction): void {
    const { id, nonce, method, args: bytes } = turn.message;
    const consumption = inbox.take(turn);
    this.#deliveries?.onBegun();
    this.idleChecks = 0;
    this.#callId = `${nonce.toString(36)}-${id}`;
    const args = decodeCopy(bytes);
    const problem = Array.isArray(args)
      ? this.lacks(method)
      : new GrapevineError("store_damaged", "its arguments cannot be decoded");
    if (problem !== undefined) {
      this.#postpone(turn, problem, transaction);
      this.conclude();
      return;
    }
    this.#open(turn, transaction);
    transaction.add(consumption);
    this.callMethod(method, args as unknown[]);
  }

  /** Ends a turn whose method has returned. */
  #keep(turn: Turn, value: unknown, isStaleRead: boolean, transaction: Transaction): Outcome {
    try {
      const method = "method" in turn ? turn.method : "";
      const source = "method" in turn && value instanceof StreamSource ? value : undefined;
      const result = encodeResult(method === "" || source ? undefined : value, method);
      const refusal = source && this.streams.refusalOf(turn as ActorCall);
      if (refusal !== undefined) return refusal;
      if (isStaleRead && transaction.isTouched()) {
        const what = `${method} of ${this.type} is listed in staleReads, so it must change nothing`;
        return new GrapevineError("state_invalid", what, { saved: "no" });
      }
      const [id, fingerprint] = [this.serving?.idempotencyKey, this.#fingerprint];
      if (id !== undefined && fingerprint !== undefined) {
        const receipt = { id, fingerprint, result: new Uint8Array(result) };
        transaction.add({ kind: "receipt", receipt }, result.length);
      }
      const effects = transaction.keep();
      this.#inbox()?.onEffects(effects);
      if (source === undefined) return result;
      const { answer, subscribe } = this.streams.open(turn as ActorCall, source);
      // Earlier turns of the batch publish first: their changes are in the state that this one saw.
      transaction.afterSave(subscribe);
      this.#guardStreams();
      return { answer };
    } catch (thrown) {
      return thrown instanceof GrapevineError ? thrown : remoteError(thrown);
    }
  }

  #guardStreams(): void {
    const guarded = {
      actor: this.#actor,
      hasStreams: () => this.streams.size > 0,
      restingToken: () => (this.#isCommitting ? undefined : this.#transaction?.token),
      stop: () => this.stop(),
    };
    this.#streamGuard ??= new StreamGuard(guarded, this.#runtime.batches, this.owner);
    this.#streamGuard.onOpened();
  }

  #postpone(turn: MessageTurn, cause: GrapevineError | RemoteError, transaction: Transaction) {
    const { postponement, problem } = failureOf(turn.message, cause);
    transaction.postpone(postponement);
    this.#runtime.onMessageFailed(this.#actor, problem);
  }

  /** Commits or confirms the turns that have run, answers them, and goes on with `next`. */
  #flush(turn: Turn, next: () => void): void {
    const transaction = this.#transaction;
    const needsConfirmation = this.#needsConfirmation;
    this.#needsConfirmation = false;
    this.#turnsInBatch = 0;
    const end = (error: GrapevineError | undefined, commit?: Commit) => {
      if (this.running !== turn) return;
      this.#askedAt = this.#trouble = undefined;
      this.#isCommitting = false;
      if (error !== undefined) {
        this.#giveUp(turn, error);
        return;
      }
      if (commit !== undefined) transaction?.onCommitted(commit);
      if (commit !== undefined || needsConfirmation) this.#streamGuard?.onConfirmed();
      transaction?.onSaved();
      this.#answer(undefined);
      if (commit !== undefined) this.#wakeReceivers(commit);
      if (this.running === turn) next();
    };
    if (transaction?.hasChanges === true) {
      const commit = transaction.toCommit(this.#runtime.newToken());
      const persistence = this.#persistence(() => this.running === turn);
      this.#isCommitting = true;
      save(persistence, commit, (error) => end(error, commit));
    } else if (transaction !== undefined && needsConfirmation) this.#confirm(transaction, end);
    else end(undefined);
  }

  /** On outdated state, even a write may change nothing, and must not be acknowledged. */
  #confirm({ token }: Transaction, done: Done<undefined>): void {
    const isWanted = () => this.#held.some(({ call }) => call.stage !== "over");
    persist(this.#persistence(isWanted), "tokens", this.#actor, (current) => {
      if (current instanceof GrapevineError) {
        const options = { executed: "unknown", saved: "no" } as const;
        done(new GrapevineError(current.short, current.message, options));
      } else done(current === token ? undefined : conflict(this.#actor));
    });
  }

  /** What is in memory can no longer be trusted. Waiting calls go to the next activation. */
  #giveUp(turn: Turn, error: GrapevineError): void {
    this.#dropTransaction();
    if (error.short === "state_conflict") this.#runtime.watch.onConflict(this.#actor.type);
    // Messages stay in the store and are tried again, so their conflicts are routine.
    const isRoutine = error.short === "state_conflict" && ("message" in turn || "method" in turn);
    if (this.#held.length === 0 && !isRoutine) this.owner.report(error);
    this.stop();
    this.#answer(error);
    if ("method" in turn && turn.stage === "waiting") {
      this.refuse(turn, new GrapevineError(error.short, error.message, { executed: "no" }));
    } else if (this.running === turn) super.conclude();
  }

  #answer(error: GrapevineError | undefined): void {
    if (this.#held.length === 0) return;
    const held = this.#held;
    this.#held = [];
    this.idleChecks = 0;
    for (const { call, outcome } of held) {
      this.owner.forgetDeadline(call);
      settle(call, error ?? outcome);
    }
  }

  /** Reads what a turn needs before it can run. */
  #read<Name extends Batched>(
    turn: Turn,
    name: Name,
    input: Input<Name>[number],
    next: (output: Output<Name>[number]) => void,
  ): void {
    const isWanted = () => this.running === turn && "method" in turn && !isOver(turn);
    persist(this.#persistence(isWanted), name, input, (output) => {
      if (this.running !== turn) return;
      this.#askedAt = this.#trouble = undefined;
      if (output instanceof GrapevineError) this.#fail(turn, output);
      else {
        this.expireIfLate(turn);
        next(output);
      }
    });
  }

  /** The turn cannot run. */
  #fail(turn: Turn, error: GrapevineError): void {
    if ("method" in turn) {
      this.refuse(turn, new GrapevineError(error.short, error.message, { executed: "no" }));
      return;
    }
    if (error.short === "state_too_new" && !this.#isLatest) this.#runtime.wake(this.#actor, true);
    else if (error.short === "store_damaged") this.#runtime.failMessages(this.#actor, error);
    else if (error.short !== "store_unavailable") this.owner.report(error);
    if (isMessage(turn)) this.#inbox()?.skip(turn);
    this.#skipRead();
  }

  /** The next scan wakes the actor again. */
  #skipRead(): void {
    this.#inbox()?.onReading();
    this.conclude();
  }

  #persistence(isWanted: () => boolean): Persistence {
    const { owner } = this;
    this.#askedAt = owner.now();
    return {
      batches: this.#runtime.batches,
      after: (delayMs, callback) => void owner.at((owner.now() + delayMs) as Millis, callback),
      onTrouble: (error) => {
        this.#trouble = error;
        return this.state !== "over" && isWanted();
      },
    };
  }

  /** Messages. */

  #checkSender(wake: ActorCall): GrapevineError | undefined {
    if (wake.args()?.[0] === this.#runtime.identity) return undefined;
    const what = `the hosts of ${this.type} use another store than the sender`;
    return new GrapevineError("store_mismatch", `${what}; both types must share one`);
  }

  #wake(): void {
    const deliveries = this.#openDeliveries();
    deliveries.inbox.onWake();
    // A turn that is running queues the next one when it ends, behind the calls that came meanwhile.
    if (!this.isBusy) deliveries.queueNext();
  }

  #openDeliveries(): Deliveries {
    if (this.#deliveries !== undefined) return this.#deliveries;
    const receiver: Receiver = {
      actor: this.#actor,
      isStarted: () => this.isStarted,
      isRunning: (turn) => this.running === turn,
      queue: (turn) => {
        if (this.state === "active") this.pushTimer(turn);
        return this.state === "active";
      },
      flush: (turn, next) => this.#flush(turn, next),
      ask: (turn, name, input, next) => this.#read(turn, name, input, next),
      run: (turn) => this.begin(turn),
      pass: () => {
        // Wake-ups pass no policy, so one in vain must not hold a place among the activations.
        const isNeeded = this.isStarted || this.waiting > 0 || this.#inbox()?.hasWork;
        if (!isNeeded) this.stop();
        this.conclude();
      },
    };
    this.#deliveries = new Deliveries(receiver, this.#runtime, this.owner);
    return this.#deliveries;
  }

  #inbox(): InboxReader | undefined {
    return this.#deliveries?.inbox;
  }

  #wakeReceivers({ sent }: Commit): void {
    if (sent.length === 0) return;
    const due = sent.filter(({ name, afterMs }) => name === null || afterMs === 0);
    for (const [name, receiver] of new Map(due.map((message) => [nameOf(message), message]))) {
      if (name === nameOf(this.#actor)) this.#wake();
      else this.#runtime.wake(receiver);
    }
  }
}

function isMessage(turn: Turn): turn is MessageTurn {
  return "message" in turn;
}

function isOver(turn: Turn): boolean {
  return "method" in turn && turn.stage === "over";
}
