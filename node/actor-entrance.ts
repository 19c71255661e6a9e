/**
 * Turns HTTP requests for an actor type into calls. That happens on the caller's own agent, so that the
 * actor's host judges the call by the caller's certificate, like one from a program.
 */
import { CallTarget } from "../core/actors/call.ts";
import { traceOf, withSpanId } from "../core/actors/call-trace.ts";
import { actorTypeOf } from "../core/actors/definition.ts";
import { httpMethodsOf } from "../core/actors/http/methods.ts";
import { Refusal, readHead } from "../core/actors/http/request.ts";
import type { ActorCaller } from "../core/actors/idempotent-call.ts";
import { callPayload } from "../core/actors/payload.ts";
import { GrapevineError } from "../core/errors.ts";
import type { RequestHead } from "../core/http/message.ts";
import { fieldValue } from "../core/http/syntax.ts";
import type { Entrance, Wanted } from "../core/inbound/gate.ts";
import type { InboundAttempt } from "../core/inbound/inbound-attempt.ts";
import { ACTOR_CALL_TIMEOUT_MS } from "../core/limits.ts";
import type { OnCall } from "../core/link/mux-owner.ts";
import { type AttemptContext, acceptInMemory } from "../core/memory/memory-instance.ts";
import type { Clock } from "../core/seams.ts";
import type { AcceptStream } from "../core/stream/carrier.ts";
import type { Millis, NodeId, ServiceKey } from "../core/types.ts";
import { ACTOR_HTTP_PORT, type LocalInstance, type MeshView } from "../core/view.ts";
import { ActorExchange, type ExchangeCall } from "./actor-exchange.ts";

export interface ActorEntranceOptions {
  readonly self: NodeId;
  readonly clock: Clock;
  readonly view: () => MeshView;
  readonly gate: Pick<Entrance<LocalInstance>, "callerOf" | "admit">;
  readonly flushSoon: (callback: () => void) => void;
  /** Takes the calls, with this node as their peer. */
  readonly onCall: OnCall;
}

/** Has no service, because the policies of the type apply at its hosts. Its id is that of the type. */
interface ActorType extends LocalInstance {
  readonly methods: readonly string[];
}

const UNCHECKED: InboundAttempt = { answered: () => 0, end() {} };

export function acceptActorRequests(options: ActorEntranceOptions): AcceptStream {
  const { gate, view, flushSoon } = options;
  return acceptInMemory<ActorType>(
    {
      find: (_peer, wanted, kind) => findType(wanted, kind, view()),
      callerOf: (peer, workload) => gate.callerOf(peer, workload),
      // No other agent sees the request, so this one applies the policies of a route's service.
      admit: (peer, type, port, head, caller, addressed = []) =>
        addressed.length === 0 ? UNCHECKED : gate.admit(peer, type, port, head, caller, addressed),
    },
    (type, context, request, observer) => {
      const exchange = new ActorExchange(callOf(type, context, request, options), observer);
      if (request.body !== 0 || request.upgrade !== undefined) {
        flushSoon(() => exchange.onHeadRead(request.expectContinue));
      }
      return exchange;
    },
  );
}

function findType({ service, port }: Wanted, kind: string, view: MeshView) {
  const type = actorTypeOf(service as ServiceKey);
  const found = view.services.get(service as ServiceKey);
  if (found === undefined || found.instances.length === 0) {
    const why = "no live agent hosts it; `grapevine actors` lists what is hosted";
    return new GrapevineError("not_hosted", `actor type ${type} cannot be called: ${why}`);
  }
  if (kind !== "http" || port !== ACTOR_HTTP_PORT) {
    const what = `actor type ${type} only takes HTTP requests, on port ${ACTOR_HTTP_PORT}`;
    return new GrapevineError("unsupported", what);
  }
  const methods = httpMethodsOf(found);
  return { service: "" as ServiceKey, id: service, protocol: "actor", ports: [], methods } as const;
}

function callOf(
  { id, methods }: ActorType,
  { workload, deadlineLeftMs, requestId }: AttemptContext,
  request: RequestHead,
  options: ActorEntranceOptions,
): ExchangeCall | Refusal {
  const service = id as ServiceKey;
  const call = readHead(request, actorTypeOf(service), methods);
  if (call instanceof Refusal) return call;
  const sent = fieldValue(request.headers, "traceparent");
  return {
    ...call,
    caller: callerFor(workload, options),
    target: new CallTarget(service, call.key),
    timeoutMs: deadlineLeftMs ?? ACTOR_CALL_TIMEOUT_MS,
    trace: sent === undefined ? undefined : traceOf(withSpanId(sent, requestId)),
  };
}

function callerFor(workload: string, { self, clock, onCall }: ActorEntranceOptions): ActorCaller {
  return {
    now: () => clock.now(),
    after: (delayMs, callback) => void clock.at((clock.now() + delayMs) as Millis, callback),
    report: () => {},
    start(call) {
      call.workload = workload;
      const payload = callPayload(call, call.startedAt, true, false, true);
      if (payload instanceof GrapevineError) call.fail(payload);
      else {
        onCall(self, payload, call.dueAt - call.startedAt, (error, reply) => {
          if (reply !== undefined) call.answer(reply);
          else call.fail(error ?? new GrapevineError("internal", "a call ended without a result"));
        });
      }
    },
  };
}
