/** S-R9: at rest, no request, stream or connection is left in use. */
import type { CreateChecker } from "../checker.ts";

export const noLeak: CreateChecker = () => ({
  name: "S-R9",
  statement: "at rest, no request, stream or connection is left in use",
  on: {
    settled: ({ node, inUse = {} }, report) => {
      const left = Object.entries(inUse).filter(([, count]) => count !== 0);
      if (left.length === 0) return;
      report(`n${node} has ${left.map(([what, count]) => `${what}: ${count}`).join(", ")}`, [node]);
    },
  },
});
