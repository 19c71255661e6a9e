/** Makes the calls of a mesh file for real: by HTTP or gRPC through an agent's proxy, at a Gateway, or to an actor. */
import * as http from "node:http";
import * as http2 from "node:http2";
import { type ActorConnection, connect } from "../../agent/client/connect.ts";
import { actorTypeOf, defineActor, withOptions } from "../../core/actors/definition.ts";
import type { Call, Service } from "../mesh.ts";
import type { Entrance } from "./contract.ts";

export interface Sending {
  readonly isWrite: boolean;
  readonly traceparent?: string | undefined;
  /** For a client of a Gateway. */
  readonly gatewayPort?: number | undefined;
}

/** The cause of a failure, or undefined. */
type Result = Promise<string | undefined>;

/** A gRPC message without content. */
export const EMPTY_MESSAGE = Buffer.alloc(5);

/** `turn` resolves with whether it has succeeded. */
export function actorTypeFor({ key }: Service, turn: () => Promise<boolean>) {
  return defineActor(actorTypeOf(key), () => ({ call: turn }));
}

export class Caller implements AsyncDisposable {
  readonly #services: ReadonlyMap<string, Service>;
  readonly #connections = new http.Agent({ keepAlive: true });
  /** By proxy. */
  readonly #sessions = new Map<string, http2.ClientHttp2Session>();
  /** By socket. */
  readonly #programs = new Map<string, Promise<ActorConnection>>();

  constructor(services: ReadonlyMap<string, Service>) {
    this.#services = services;
  }

  send(call: Call, entrance: Entrance, sending: Sending): Result {
    const { gateway, workload } = call;
    const { isWrite, traceparent, gatewayPort } = sending;
    const service = gateway ? undefined : this.#services.get(call.to);
    if (service?.protocol === "actor") return this.#callActor(call, service, entrance);
    const user = btoa(`${workload?.replace("/", ".")}:`);
    const headers = [
      ...call.headers,
      ...(workload === undefined || gateway ? [] : ["proxy-authorization", `Basic ${user}`]),
      ...(traceparent === undefined ? [] : ["traceparent", traceparent]),
    ];
    const method = call.method ?? (isWrite ? "POST" : "GET");
    if (service === undefined) {
      const place = { host: entrance.gatewayHost, port: gatewayPort, path: call.path };
      return this.#request(call, {
        ...place,
        method,
        headers: ["Host", `${gateway?.host}`, ...headers],
      });
    }
    const authority = `${service.key.split("/").reverse().join(".")}.mesh:${service.port}`;
    if (service.protocol === "grpc")
      return this.#callGrpc(call, entrance.proxy, authority, headers);
    const [host, port] = entrance.proxy.split(":");
    const place = { host, port, path: `http://${authority}${call.path}` };
    return this.#request(call, { ...place, method, headers: ["Host", authority, ...headers] });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#connections.destroy();
    for (const session of this.#sessions.values()) session.destroy();
    await Promise.allSettled(
      [...this.#programs.values()].map(async (each) => (await each).close()),
    );
  }

  #request(call: Call, options: http.RequestOptions): Result {
    return new Promise((resolve) => {
      const unanswered = () => resolve(`${call.to}: no answer`);
      const all = { ...options, ...deadlineOf(call), agent: this.#connections };
      const request = http.request(all, (response) => {
        const { statusCode = 0 } = response;
        response.resume().on("close", () => {
          if (!response.complete) unanswered();
          else resolve(statusCode < 400 ? undefined : `${call.to}: status ${statusCode}`);
        });
      });
      request.on("error", unanswered).end();
    });
  }

  #callGrpc(call: Call, proxy: string, authority: string, fields: readonly string[]): Result {
    const pairs = fields.flatMap((name, at) => (at % 2 === 0 ? [[name, fields[at + 1]]] : []));
    const headers = {
      ...Object.fromEntries(pairs),
      ":method": "POST",
      ":authority": authority,
      ":path": call.path,
      "content-type": "application/grpc",
      te: "trailers",
      ...(Number.isFinite(call.timeoutMs) && { "grpc-timeout": `${Math.ceil(call.timeoutMs)}m` }),
    };
    return new Promise((resolve) => {
      let cause: string | undefined = `${call.to}: no answer`;
      const read = ({ "grpc-status": status }: http2.IncomingHttpHeaders) => {
        if (status !== undefined)
          cause = status === "0" ? undefined : `${call.to}: gRPC status ${status}`;
      };
      const stream = this.#sessionTo(proxy).request(headers, deadlineOf(call));
      stream
        .on("response", read)
        .on("trailers", read)
        .on("error", () => undefined);
      stream
        .on("close", () => resolve(cause))
        .resume()
        .end(EMPTY_MESSAGE);
    });
  }

  #sessionTo(proxy: string): http2.ClientHttp2Session {
    const known = this.#sessions.get(proxy);
    if (known !== undefined && !known.closed && !known.destroyed) return known;
    // Its streams report the failure.
    const session = http2.connect(`http://${proxy}`).on("error", () => undefined);
    this.#sessions.set(proxy, session);
    return session;
  }

  async #callActor(call: Call, service: Service, { socket }: Entrance): Result {
    const number = Math.random() < service.hottest ? 0 : Math.floor(Math.random() * service.keys);
    const program = this.#programs.get(socket) ?? connect({ socket, onProblem() {} });
    this.#programs.set(socket, program);
    program.catch(() => this.#programs.delete(socket));
    try {
      const actor = (await program).actor(
        actorTypeFor(service, async () => true),
        `k${number}`,
      );
      const options = Number.isFinite(call.timeoutMs)
        ? { timeoutMs: Math.ceil(call.timeoutMs) }
        : {};
      return (await actor[withOptions](options).call()) ? undefined : `${call.to}: its own errors`;
    } catch (error) {
      return `${call.to}: ${(error as { short?: string }).short ?? "no answer"}`;
    }
  }
}

function deadlineOf({ timeoutMs }: Call): { readonly signal?: AbortSignal } {
  return Number.isFinite(timeoutMs) ? { signal: AbortSignal.timeout(Math.ceil(timeoutMs)) } : {};
}
