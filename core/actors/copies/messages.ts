/**
 * The question with which one host asks another for its mark. It is a call over the link of their agents,
 * with a first byte that differs from the version of an actor call, and from those of a handover:
 *
 *     [asked host, asking host, token, is apart]   ->   "found", "missing" or "failing"
 *
 * Hosts are named by the keys of their marks. Only hosts that publish such a key are asked.
 */
import { decode, encode } from "../../codec.ts";
import type { Token } from "../store/contract.ts";
import { isMarkKey } from "./marks.ts";

const MARK_QUESTION = 0xc8;
const ANSWERS = ["found", "missing", "failing"] as const;

export interface MarkQuestion {
  readonly asked: string;
  readonly asker: string;
  readonly token: Token;
  /** The asker has seen that the two use different copies. */
  readonly isApart: boolean;
}

/** "failing": the store of the asked host answers with an error. "silent": nothing is known. */
export type MarkAnswer = (typeof ANSWERS)[number] | "silent";

export function isMarkQuestion(payload: Uint8Array): boolean {
  return payload[0] === MARK_QUESTION;
}

export function encodeQuestion({ asked, asker, token, isApart }: MarkQuestion): Uint8Array {
  return Uint8Array.of(MARK_QUESTION, ...encode([asked, asker, token, isApart]));
}

/** Returns undefined if the question is malformed. */
export function decodeQuestion(payload: Uint8Array): MarkQuestion | undefined {
  const fields = decode(payload.subarray(1));
  const [asked, asker, token, isApart] = Array.isArray(fields) ? (fields as unknown[]) : [];
  if (!isMarkKey(asked) || !isMarkKey(asker) || typeof token !== "number") return undefined;
  return { asked, asker, token, isApart: isApart === true };
}

export function decodeAnswer(reply: Uint8Array | undefined): MarkAnswer {
  const answer = reply === undefined ? undefined : decode(reply);
  return ANSWERS.find((each) => each === answer) ?? "silent";
}
