/**
 * S-P4: an agent never puts a policy or a list of revocations in force that its former one has replaced.
 *
 * This holds across restarts, too, unless the disk lost what it had not synced or was at fault.
 */
import type { CreateChecker } from "../checker.ts";
import { isReplacedBy, type Version } from "./versions.ts";

export const keptVersion: CreateChecker = () => {
  /** By node and subject: the version in force, and the one that a restart must restore. */
  const held = new Map<number, Map<string, Version>>();
  const owed = new Map<number, Map<string, Version>>();
  /** A power failure excuses one restart; what a full disk refused may be missing at any later one. */
  const hasLostPower = new Set<number>();
  const hadFullDisk = new Set<number>();
  return {
    name: "S-P4",
    statement: "an agent never returns to an older policy or list of revocations",
    on: {
      fault: ({ fault, left }) => {
        if (fault === "disk full") for (const node of left) hadFullDisk.add(node);
      },
      stop: ({ node, how }) => {
        if (how === "power") hasLostPower.add(node);
      },
      start: ({ node, disk }) => {
        const before = owed.get(node) ?? held.get(node);
        held.delete(node);
        owed.delete(node);
        const isExcused = hasLostPower.delete(node) || hadFullDisk.has(node) || disk !== "kept";
        if (before !== undefined && !isExcused) owed.set(node, before);
      },
      adopted: ({ node, subject, version, replaces }, report) => {
        const versions = held.get(node) ?? new Map<string, Version>();
        const former = versions.get(subject) ?? owed.get(node)?.get(subject);
        held.set(node, versions.set(subject, { version, replaces }));
        if (former === undefined || !isReplacedBy(version, former)) return;
        report(`n${node} went back from version ${former.version} of ${subject} to ${version}`, [
          node,
        ]);
      },
      // A restarted agent restores its disk before it connects to anyone.
      linked: ({ node }, report) => {
        const before = owed.get(node);
        if (before === undefined) return;
        owed.delete(node);
        for (const [subject, { version }] of before) {
          if (held.get(node)?.has(subject) === true) continue;
          report(`n${node} has lost version ${version} of ${subject} in a restart`, [node]);
        }
      },
    },
  };
};
