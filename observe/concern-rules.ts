/** What agents report about their containers and pods. Only they can judge these, so they word the findings. */
import type { Finding } from "./contract.ts";
import type { FindingsOf } from "./facts.ts";

export const concernFindings: FindingsOf = ({ parts, at }) =>
  [...parts.values()].flatMap(({ name, condition, missed }) =>
    (missed > 0 ? [] : (condition?.concerns ?? [])).map(
      ({ rule, subject, title, reason, remedy, isCritical, sinceMs }): Finding => ({
        // Agents that report the same subject make one finding.
        id: `${rule} ${subject}`,
        rule,
        level: isCritical ? "critical" : "warning",
        title,
        brief: title,
        reason,
        remedy,
        since: Math.min(sinceMs, at),
        service: null,
        node: name,
      }),
    ),
  );
