/**
 * The calling application: it sends one request through its agent, reads the response, and reports
 * to the trace how the request ended and whether the response was the right one.
 */

import type { RequestHead } from "../../core/http/message.ts";
import type { ExchangeObserver } from "../../core/memory/exchange.ts";
import { openExchange } from "../../core/memory/memory-client.ts";
import { serviceKey } from "../../core/names.ts";
import {
  type Content,
  methodOf,
  type Payload,
  PayloadReader,
  PayloadWriter,
  pathOf,
  requestContent,
  responseContent,
} from "../workload/payload.ts";
import type { SimAgent } from "./agent.ts";
import { LIMITED_SERVICE } from "./limited.ts";

const DEADLINE_MS = 10_000;
const DESTINATION = { kind: "mesh", instance: undefined, port: 80 } as const;

export interface Question {
  /** In the namespace "default". */
  readonly service: string;
  readonly key: string | undefined;
  readonly isIdempotent: boolean;
  readonly payload: Payload;
  /** Who the application says that it is. */
  readonly workload?: string | undefined;
}

export interface ResponseObserver extends Pick<ExchangeObserver, "onBody" | "onEnd"> {
  onHead(head: { readonly status: number }): void;
  onError(error: { readonly short: string }): void;
}

/** `onOver` is called once. */
export function ask(
  agent: SimAgent,
  question: Question,
  onOver: (isAnswered: boolean) => void,
): void {
  const { fleet, host, wire } = agent;
  const { service, isIdempotent, payload } = question;
  const reader = new PayloadReader(responseContent(payload));
  let ends = 0;
  let status = 0;
  let request = "";
  const end = (error: string, flaw: string) => {
    ends += 1;
    if (ends === 1) onOver(isAnswer(error, service));
    fleet.emit({ kind: "outcome", node: host.index, request, status, error, flaw });
  };
  const observer: ResponseObserver = {
    onHead: (answer) => {
      status = answer.status;
    },
    onBody: (chunk) => reader.add(chunk),
    onEnd: (trailers) => end("", reader.end(trailers)),
    onError: ({ short }) => end(short, reader.flaw),
  };
  const onOpened = (id: string) => {
    request = id;
    fleet.emit({
      kind: "request",
      node: host.index,
      request,
      isIdempotent,
      service: `default/${service}`,
      ...(wire && { isOnSockets: true }),
    });
  };
  if (wire === undefined) sendInMemory(agent, question, observer, onOpened);
  else onOpened(wire.callers.send(question, observer));
}

function sendInMemory(
  { node }: SimAgent,
  question: Question,
  observer: ResponseObserver,
  onOpened: (request: string) => void,
): void {
  const { service, key, payload, workload } = question;
  const body = requestContent(payload);
  const { requestId, exchange } = openExchange(
    node.requests,
    {
      head: headOf(question, body),
      key,
      user: workload === undefined ? undefined : { service: workload, isAuthenticated: true },
      listener: "sim",
      remote: "127.0.0.1:1",
      deadlineLeftMs: DEADLINE_MS,
      destination: { ...DESTINATION, service: serviceKey("default", service) },
    },
    { ...observer, onRequestDrain: () => writer.resume(), onInformational: () => {} },
  );
  onOpened(requestId);
  const writer = new PayloadWriter(
    body,
    (chunk) => {
      if (!exchange.writeBody(chunk)) writer.pause();
    },
    (trailers) => exchange.endBody(trailers),
  );
  writer.resume();
}

/** A policy that refuses is an answer, too. */
function isAnswer(error: string, service: string): boolean {
  if (error === "" || (error === "overloaded" && service === LIMITED_SERVICE)) return true;
  return ["rate_limited", "access_denied"].includes(error);
}

function headOf({ service, isIdempotent, payload }: Question, content: Content): RequestHead {
  const { body } = content;
  const framing = typeof body === "number" && body > 0 ? ["Content-Length", String(body)] : [];
  return {
    kind: "http",
    method: methodOf(isIdempotent, content),
    path: pathOf(payload),
    authority: `${service}.mesh`,
    headers: ["Host", `${service}.mesh`, ...framing],
    body,
    upgrade: undefined,
    expectContinue: false,
  };
}
