/** S-T3: no request is retried after its deadline, or if it may have run and must not run twice. */
import { isActorRecord } from "../actors/actor-record.ts";
import type { CreateChecker } from "../checker.ts";

/** Requests of the workload have a deadline of 10 s; times are rounded. */
const DEADLINE_US = 10_050_000;

export const futileRetry: CreateChecker = () => {
  const open = new Map<string, { readonly until: number; readonly isIdempotent: boolean }>();
  return {
    name: "S-T3",
    statement:
      "no request is retried after its deadline, or if it may have run and must not run twice",
    countsCases: true,
    on: {
      request: ({ at, request, isIdempotent, isOnSockets }) => {
        const until = isOnSockets ? Number.POSITIVE_INFINITY : at + DEADLINE_US;
        open.set(request, { until, isIdempotent });
      },
      record: ({ node, request, service, attempts }, report) => {
        const known = open.get(request);
        open.delete(request);
        if (attempts.length < 2) return;
        report.judged();
        const mayRetry = known?.isIdempotent ?? !isActorRecord(service);
        for (const [index, { at, executed, instance }] of attempts.entries()) {
          if (known !== undefined && at > known.until) {
            report(`n${node} tried ${request} at ${instance} after its deadline`, [node]);
          }
          const isLast = index === attempts.length - 1;
          if (isLast || mayRetry || executed !== "unknown") continue;
          report(`n${node} retried ${request}, which may have run at ${instance}`, [node]);
        }
      },
    },
  };
};
