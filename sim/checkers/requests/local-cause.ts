/**
 * L-R10: a request on sockets stalls or breaks only if a fault affected its caller or its instance.
 *
 * Unlike L-R4, this is judged while faults happen elsewhere. Callers give up stalled requests, so
 * nothing else would reveal that the data path has forgotten one.
 */
import type { CreateChecker, Reporter } from "../checker.ts";
import { Excuses } from "../excuses.ts";

/** Errors that neither the router nor a policy decides on. */
const BROKEN =
  /^(timeout|connection (closed|reset)|upstream_\w+|deadline_exceeded|canceled|bad_request|internal)$/;
/** Until a link that a fault has left silent is replaced. */
const AFTERMATH_US = 30_000_000;

/** Its record and its outcome come in either order. */
interface Asked {
  readonly at: number;
  readonly node: number;
  targets?: readonly number[];
  error?: string;
}

export const localCause: CreateChecker = () => {
  const excuses = new Excuses();
  const open = new Map<string, Asked>();
  const judge = (request: string, asked: Asked, report: Reporter) => {
    const { at, node, targets = [], error = "" } = asked;
    const since = at - AFTERMATH_US;
    const isUndisturbed = (each: number) =>
      excuses.isUpSince(each, at) &&
      !excuses.isStruck(each, since) &&
      excuses.areConnected(node, each, since);
    open.delete(request);
    if (![node, ...targets].every(isUndisturbed)) return;
    report.judged();
    if (!BROKEN.test(error)) return;
    report(`request ${request} of n${node} ended with ${error}`, [node, ...targets]);
  };
  const learn = (request: string, news: Partial<Asked>, report: Reporter) => {
    const asked = open.get(request);
    if (asked === undefined) return;
    const { targets, error } = Object.assign(asked, news);
    if (targets !== undefined && error !== undefined) judge(request, asked, report);
  };
  return {
    name: "L-R10",
    statement:
      "a request on sockets stalls or breaks only if a fault affected its caller or its instance",
    countsCases: true,
    on: {
      ...excuses.on,
      request: ({ at, node, request, isOnSockets }) => {
        if (isOnSockets === true) open.set(request, { at, node });
      },
      record: ({ request, attempts }, report) =>
        learn(request, { targets: attempts.map(({ target }) => target) }, report),
      outcome: ({ request, error }, report) => learn(request, { error }, report),
    },
    atEnd: (_now, report) => {
      for (const [request, asked] of open) judge(request, asked, report);
    },
  };
};
