/** How a modelled application calls a service through its agent: by HTTP, by gRPC, or as an actor. */
import { CallTarget } from "../../core/actors/call.ts";
import { traceOf } from "../../core/actors/call-trace.ts";
import { PromiseCall } from "../../core/actors/promise-call.ts";
import { GrapevineError } from "../../core/errors.ts";
import type { RawHeaders, ResponseHead } from "../../core/http/message.ts";
import { fieldValue, NO_FIELDS } from "../../core/http/syntax.ts";
import { ACTOR_CALL_TIMEOUT_MS } from "../../core/limits.ts";
import type { Exchange, ExchangeObserver } from "../../core/memory/exchange.ts";
import { openExchange } from "../../core/memory/memory-client.ts";
import { SeededRandom } from "../../core/random.ts";
import type { GatewayEntry, OutboundRequest } from "../../core/router/front.ts";
import type { ServiceKey } from "../../core/types.ts";
import { gatewayPorts } from "../../policies/gateways/gateway-routing.ts";
import { drawBelow, drawFloat, mix } from "../../sim/engine/draws.ts";
import type { SimAgent } from "../../sim/node/agent.ts";
import { inputError } from "../files/mesh-file.ts";
import type { Call, Mesh, Service } from "../mesh.ts";
import type { Done, Flight } from "./flight.ts";

/** Carries the key of a flight to the instance. */
export const KEY_FIELD = "x-flight";
export const ACTOR_METHOD = "call";
const GAVE_UP = new GrapevineError("canceled", "the caller gave up");
const TIMEOUTS = ["deadline_exceeded", "idle_timeout"];
/** Indexes of a flight's draws. */
const DRAW = { write: 1, hot: 5, key: 6 };

/** What all requests of one call have in common. */
interface Template extends Pick<OutboundRequest, "destination" | "user"> {
  readonly authority: string;
  readonly headers: readonly string[];
  readonly isGrpc: boolean;
}

class Response implements ExchangeObserver {
  readonly #flight: Flight;
  readonly #done: Done;
  #failure: string | undefined;

  constructor(flight: Flight, done: Done) {
    this.#flight = flight;
    this.#done = done;
  }

  onHead({ status, headers }: ResponseHead): void {
    if (status >= 400) this.#failure = `status ${status}`;
    else this.#readStatus(headers);
  }

  onEnd(trailers: RawHeaders): void {
    this.#readStatus(trailers);
    const { cause, call } = this.#flight;
    this.#done(this.#failure && (cause ?? `${call.to}: ${this.#failure}`));
  }

  onError(error: GrapevineError): void {
    this.#done(causeOf(this.#flight, error.short));
  }

  onBody(): void {}
  onInformational(): void {}
  onRequestDrain(): void {}

  #readStatus(fields: RawHeaders): void {
    const status = fields.length === 0 ? undefined : fieldValue(fields, "grpc-status");
    if (status !== undefined && status !== "0") this.#failure = `gRPC status ${status}`;
  }
}

function causeOf(flight: Flight, code: string): string {
  return TIMEOUTS.includes(code) ? flight.delay : `${flight.call.to}: ${code}`;
}

export class Calls {
  readonly #mesh: Mesh;
  readonly #templates = new Map<Call, Template>();
  readonly #entries = new WeakMap<SimAgent, Map<Call, GatewayEntry>>();

  constructor(mesh: Mesh) {
    this.#mesh = mesh;
  }

  /** Returns a function with which the caller gives up. */
  start(agent: SimAgent, flight: Flight, done: Done): () => void {
    const { call } = flight;
    const service = call.gateway ? undefined : this.#mesh.services.get(call.to);
    if (service?.protocol === "actor") return callActor(agent, service, flight, done);
    const exchange = this.#open(agent, flight, done);
    exchange.endBody(NO_FIELDS);
    return () => exchange.cancel(GAVE_UP);
  }

  #open(agent: SimAgent, flight: Flight, done: Done): Exchange {
    const { call, key, parent } = flight;
    const { destination, user, authority, headers, isGrpc } = this.#templateOf(agent, call);
    const isWrite = isGrpc || drawFloat(key, DRAW.write) < call.writes;
    const fields = headers.concat(KEY_FIELD, `${key}`);
    if (parent?.traceparent !== undefined) fields.push("traceparent", parent.traceparent);
    const front: OutboundRequest = {
      head: {
        kind: "http",
        method: call.method ?? (isWrite ? "POST" : "GET"),
        path: call.path,
        authority,
        headers: fields,
        body: 0,
        upgrade: undefined,
        expectContinue: false,
      },
      destination,
      user,
      key: undefined,
      listener: "proxy",
      remote: "127.0.0.1:1",
      deadlineLeftMs: isGrpc && Number.isFinite(call.timeoutMs) ? call.timeoutMs : undefined,
      entry: call.gateway && this.#entryOf(agent, call),
    };
    return openExchange(agent.node.requests, front, new Response(flight, done)).exchange;
  }

  #templateOf(agent: SimAgent, call: Call): Template {
    const known = this.#templates.get(call);
    if (known !== undefined) return known;
    const { gateway, workload } = call;
    const service = gateway ? undefined : this.#mesh.services.get(call.to);
    const key = (gateway?.key ?? service?.key) as ServiceKey;
    const authority = gateway?.host ?? `${key.split("/").reverse().join(".")}.mesh`;
    const isGrpc = service?.protocol === "grpc";
    const port = service?.port ?? portOf(agent, call).port;
    const template: Template = {
      destination: { kind: "mesh", service: key, instance: undefined, port },
      user: workload === undefined ? undefined : { service: workload, isAuthenticated: true },
      authority,
      headers: [
        ...["Host", authority, ...call.headers],
        ...(isGrpc ? ["Content-Type", "application/grpc"] : []),
      ],
      isGrpc,
    };
    this.#templates.set(call, template);
    return template;
  }

  #entryOf(agent: SimAgent, call: Call): GatewayEntry {
    const entries = this.#entries.get(agent) ?? new Map<Call, GatewayEntry>();
    const entry = entries.get(call) ?? { table: portOf(agent, call).requests, scheme: "http" };
    this.#entries.set(agent, entries.set(call, entry));
    return entry;
  }
}

/** The first port of the client's Gateway that takes HTTP, or the one in its host. */
function portOf({ node, fleet, host }: SimAgent, { gateway }: Call) {
  const random = new SeededRandom(mix(fleet.world.seed, host.index));
  const wanted = Number(gateway?.host.split(":")[1] ?? 0);
  const found = gatewayPorts(node.policies.enforced(), random).find(
    (each) =>
      each.gateway === gateway?.key && each.wire === "HTTP" && [0, each.port].includes(wanted),
  );
  if (found !== undefined) return found;
  const what = `no Gateway ${gateway?.key} listens for HTTP${wanted > 0 ? ` on port ${wanted}` : ""}`;
  throw inputError(`${what}; add it to the policies in the mesh file`);
}

function callActor(agent: SimAgent, service: Service, flight: Flight, done: Done): () => void {
  const { key, call } = flight;
  const isHot = drawFloat(key, DRAW.hot) < service.hottest;
  const actor = isHot ? 0 : drawBelow(key, DRAW.key, service.keys);
  const now = agent.clock.now();
  const made = new PromiseCall(
    new CallTarget(service.key, `k${actor}`),
    ACTOR_METHOD,
    [key],
    false,
    now + (Number.isFinite(call.timeoutMs) ? call.timeoutMs : ACTOR_CALL_TIMEOUT_MS),
    (cause) => done(cause === "" ? undefined : String(cause)),
    (error) => done(causeOf(flight, (error as GrapevineError).short)),
  );
  made.startedAt = now;
  made.workload = call.workload ?? "";
  made.trace = traceOf(flight.parent?.traceparent);
  agent.node.actors.router.call(made);
  // Its deadline ends it.
  return () => undefined;
}
