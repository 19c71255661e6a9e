/**
 * S-D2: a document is replaced only by a later one of the same owner and part.
 *
 * A document that was dropped while its lease was over by the node's own clock is gone, so one that
 * is accepted after that replaces nothing.
 */
import { CLOCK_TOLERANCE_MS } from "../../../core/trust/certificate.ts";
import type { CreateChecker } from "../checker.ts";

interface Stored {
  readonly epoch: number;
  readonly seq: number;
}

export const monotoneStore: CreateChecker = () => {
  const stored = new Map<number, Map<string, Stored>>();
  const leases = new Map<string, number>();
  return {
    name: "S-D2",
    statement: "a document is replaced only by a later one of the same owner and part",
    on: {
      start: ({ node }) => {
        stored.set(node, new Map());
      },
      published: ({ node, part, epoch, seq, notAfter }) => {
        leases.set(`${node}/${part}/${epoch}.${seq}`, notAfter);
      },
      expired: ({ node, owner, wallMs }) => {
        const parts = stored.get(node);
        for (const [key, { epoch, seq }] of parts ?? []) {
          if (!key.startsWith(`${owner}/`)) continue;
          const notAfter = leases.get(`${key}/${epoch}.${seq}`);
          if (notAfter !== undefined && notAfter + CLOCK_TOLERANCE_MS < wallMs) parts?.delete(key);
        }
      },
      stored: ({ node, owner, part, epoch, seq }, report) => {
        const parts = stored.get(node) ?? new Map<string, Stored>();
        stored.set(node, parts);
        const key = `${owner}/${part}`;
        const previous = parts.get(key);
        parts.set(key, { epoch, seq });
        if (previous === undefined) return;
        const isLater = epoch > previous.epoch || (epoch === previous.epoch && seq >= previous.seq);
        if (isLater) return;
        report(
          `n${node} replaced part ${part} of n${owner} at ${previous.epoch}.${previous.seq} ` +
            `by ${epoch}.${seq}`,
          [node, owner],
        );
      },
    },
  };
};
