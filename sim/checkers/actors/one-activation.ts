/**
 * S-A1: connected nodes hold at most one activation of an actor, except during a hand-over.
 *
 * A hand-over takes a second at most, also while hosts join, leave and die. Nodes that a fault has
 * separated may each hold an activation until they agree again, but no longer. Two activations in
 * one process are a violation immediately.
 */

import type { CreateChecker, Reporter } from "../checker.ts";
import { Excuses } from "../excuses.ts";
import { mayDisagree } from "./disagreement.ts";

interface Life {
  readonly node: number;
  readonly activation: number;
}

interface Overlap {
  readonly actor: string;
  readonly lives: readonly [Life, Life];
  readonly since: number;
}

const HANDOVER_US = 1_000_000;

/** Pairs of lives that overlap, until one ends or the overlap lasts too long. */
function watchOverlaps(excuses: Excuses, agreeUs: number) {
  let overlaps: Overlap[] = [];
  return {
    add: (overlap: Overlap) => {
      overlaps.push(overlap);
    },
    end: (isOver: (life: Life) => boolean) => {
      overlaps = overlaps.filter(({ lives }) => !lives.some(isOver));
    },
    judge: (now: number, report: Reporter) => {
      if (overlaps.length === 0) return;
      const isOverdue = ({ lives: [one, other], since }: Overlap) =>
        now - since > HANDOVER_US && !mayDisagree(excuses, one.node, other.node, now - agreeUs);
      const over = overlaps.filter(isOverdue);
      if (over.length === 0) return;
      overlaps = overlaps.filter((overlap) => !over.includes(overlap));
      for (const { actor, lives, since } of over) {
        const [one, other] = lives;
        const ms = (now - since) / 1_000;
        report(`${actor} has lived on n${one.node} and on n${other.node} for ${ms} ms`, [
          one.node,
          other.node,
        ]);
      }
    },
  };
}

export const oneActivation: CreateChecker = ({ detectMs, nodes }) => {
  const excuses = new Excuses();
  const lives = new Map<string, Life[]>();
  const overlaps = watchOverlaps(excuses, detectMs * 1_000);
  const { judge, end } = overlaps;
  return {
    name: "S-A1",
    statement: "connected nodes hold at most one activation of an actor, except during a hand-over",
    on: {
      start: (event) => excuses.onStart(event),
      fault: (event, report) => {
        judge(event.at, report);
        excuses.onFault(event);
      },
      stop: (event, report) => {
        judge(event.at, report);
        excuses.onStop(event);
        const { node } = event;
        for (const [actor, known] of lives) {
          if (known.some((life) => life.node === node)) {
            lives.set(
              actor,
              known.filter((life) => life.node !== node),
            );
          }
        }
        end((life) => life.node === node);
      },
      activated: ({ at, node, actor, activation }, report) => {
        judge(at, report);
        const known = lives.get(actor) ?? [];
        const mine = { node, activation };
        for (const life of known) {
          if (life.node === node) report(`${actor} lives twice on n${node}`, [node]);
          // A clone has its own number and another node's key.
          else if (node < nodes && life.node < nodes) {
            overlaps.add({ actor, lives: [life, mine], since: at });
          }
        }
        lives.set(actor, [...known, mine]);
      },
      deactivated: ({ at, actor, activation }, report) => {
        judge(at, report);
        const known = lives.get(actor) ?? [];
        lives.set(
          actor,
          known.filter((life) => life.activation !== activation),
        );
        end((life) => life.activation === activation);
      },
    },
    atEnd: (now, report) => judge(now, report),
  };
};
