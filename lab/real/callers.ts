/**
 * The clients of a real run: they send the plan's requests at the planned times through their
 * agent's proxy, and report the outcomes. They never retry, and use the same timeout as their
 * simulated counterparts.
 */
import * as http from "node:http";
import type { Plan } from "../../sim/plans/plan.ts";
import type { TraceEventOf } from "../../sim/trace.ts";
import {
  methodOf,
  PayloadReader,
  pathOf,
  requestContent,
  responseContent,
} from "../../sim/workload/payload.ts";
import { type DrawnRequest, drawRequest } from "../../sim/workload/requests.ts";
import type { AgentProcess } from "./agent-process.ts";
import { framingOf, REQUEST_HEADER, sendBody } from "./applications.ts";
import type { Journal } from "./journal.ts";

const GIVE_UP_MS = 10_000;

type Ending = Pick<TraceEventOf<"outcome">, "status" | "error" | "flaw">;

export class Callers {
  readonly counts = { sent: 0, answered: 0, failed: 0 };
  readonly #plan: Plan;
  readonly #agents: readonly AgentProcess[];
  readonly #journal: Journal;
  #timer: NodeJS.Timeout | undefined;
  #number = 0;
  #dueMs = 0;

  constructor(plan: Plan, agents: readonly AgentProcess[], journal: Journal) {
    this.#plan = plan;
    this.#agents = agents;
    this.#journal = journal;
  }

  /** Sends requests from now until `stop`. */
  start(): void {
    const { requestsPerSecond, services } = this.#plan.workload;
    this.#dueMs = performance.now();
    if (requestsPerSecond > 0 && services > 0) this.#sendLater();
  }

  stop(): void {
    clearTimeout(this.#timer);
  }

  #sendLater(): void {
    this.#number += 1;
    const number = this.#number;
    const drawn = drawRequest(this.#plan, number);
    this.#dueMs += drawn.pauseUs / 1_000;
    this.#timer = setTimeout(
      () => {
        void this.#send(number, drawn);
        this.#sendLater();
      },
      Math.max(0, this.#dueMs - performance.now()),
    );
  }

  async #send(number: number, drawn: DrawnRequest): Promise<void> {
    const { node, service, key, isIdempotent } = drawn;
    const life = this.#agents[node]?.life;
    if (life === undefined || life.isPaused) return;
    const request = `c${number}`;
    this.counts.sent += 1;
    this.#journal.emit({
      kind: "request",
      node,
      request,
      service: `default/${service}`,
      isIdempotent,
    });
    const headers = {
      host: `${service}.mesh`,
      [REQUEST_HEADER]: request,
      ...(key === undefined ? {} : { "grapevine-key": key }),
    };
    const ending = await send(life.proxy, headers, drawn);
    this.counts[ending.error === "" ? "answered" : "failed"] += 1;
    this.#journal.emit({ kind: "outcome", node, request, ...ending });
  }
}

function send(
  proxy: string,
  headers: Record<string, string>,
  { payload, isIdempotent }: DrawnRequest,
): Promise<Ending> {
  const [host = "", port = ""] = proxy.split(":");
  const content = requestContent(payload);
  const reader = new PayloadReader(responseContent(payload));
  return new Promise((resolve) => {
    const request = http.request({
      host,
      port,
      path: pathOf(payload),
      method: methodOf(isIdempotent, content),
      agent: false,
      headers: content.body === 0 ? headers : { ...headers, ...framingOf(content) },
    });
    const timer = setTimeout(() => fail(0, "deadline_exceeded"), GIVE_UP_MS);
    const end = (ending: Ending) => {
      clearTimeout(timer);
      resolve(ending);
      request.destroy();
    };
    const fail = (status: number, error: string) => end({ status, error, flaw: reader.flaw });
    request.on("error", (error) => fail(0, codeOf(error)));
    request.once("response", (response) => {
      const status = response.statusCode ?? 0;
      const explained = String(response.headers["grapevine-error"] ?? "").split(";")[0] ?? "";
      response.on("error", (error) => fail(status, codeOf(error)));
      // Error responses by the agent itself are for humans.
      response.on("data", (chunk: Buffer) => explained === "" && reader.add(chunk));
      response.once("end", () => {
        if (explained !== "") fail(status, explained);
        else end({ status, error: "", flaw: reader.end(response.rawTrailers) });
      });
    });
    sendBody(request, content);
  });
}

function codeOf(error: Error): string {
  return (error as NodeJS.ErrnoException).code ?? error.message;
}
