import { expect, it } from "vitest";
import { KeptHeads, readHead, signHead } from "../../../agent/audit/heads.ts";
import { fakeSigner, fakeVerifier, nodeId } from "../../membership/directory/directory-mesh.ts";
import { temporaryFolder } from "./folder.ts";

const HOUR_MS = 3_600_000;
const A = nodeId("a");
const headAt = (seq: number) => signHead({ seq, hash: "f".repeat(64), at: 0 }, fakeSigner(A));

it("accepts a head only as that of its signer", () => {
  expect(readHead(headAt(7), A, fakeVerifier)?.seq).toBe(7);
  expect(readHead(headAt(7), nodeId("b"), fakeVerifier)).toBeUndefined();
  expect(readHead("a head", A, fakeVerifier)).toBeUndefined();
});

it("keeps a day of heads, which a flood of new ones does not push out", async () => {
  const kept = new KeptHeads(temporaryFolder().folder);
  const numbers = () => kept.of(A).map((message) => readHead(message, A, fakeVerifier)?.seq);
  const range = (from: number, length: number) => Array.from({ length }, (_, at) => from + at);
  for (const hour of range(1, 30)) void kept.add(A, headAt(hour), hour * HOUR_MS);
  expect(numbers()).toEqual(range(7, 24));
  for (const seq of range(100, 100)) void kept.add(A, headAt(seq), 30 * HOUR_MS + seq);
  expect(await kept.add(A, headAt(199), 30 * HOUR_MS + 200)).toBe(true);
  expect(numbers()).toEqual([...range(8, 23), 199]);
});
