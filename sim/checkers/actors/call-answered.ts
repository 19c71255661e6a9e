/** L-A7: in quiet times every actor call is answered. */
import type { CreateChecker } from "../checker.ts";
import { Excuses } from "../excuses.ts";
import { QUIET_MS } from "../quiet.ts";

export const callAnswered: CreateChecker = () => {
  const excuses = new Excuses();
  const open = new Map<string, number>();
  return {
    name: "L-A7",
    statement: "in quiet times every actor call is answered",
    countsCases: true,
    on: {
      ...excuses.on,
      call: ({ at, call }) => {
        open.set(call, at);
      },
      called: ({ node, call, actor, error }, report) => {
        const since = (open.get(call) ?? 0) - QUIET_MS * 1_000;
        open.delete(call);
        if (since < 0 || !excuses.isQuiet(since) || !excuses.isHealthy(node, since)) return;
        report.judged();
        if (error !== "")
          report(`call ${call} of ${actor} from n${node} ended with ${error}`, [node]);
      },
    },
  };
};
