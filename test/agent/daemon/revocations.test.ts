import { expect, it } from "vitest";
import type { AgentParts } from "../../../agent/daemon/parts.ts";
import { revoke } from "../../../agent/daemon/revocations.ts";
import { Revocations, signRevocations } from "../../../core/trust/revocations.ts";
import { idOf, realVerifier, signerOf } from "../../core/trust/authorities.ts";

it("a revocation that is already in force is stored, because that may have failed before", async () => {
  const disk = { isFull: true, lists: 0 };
  const authority = signerOf(idOf("A"));
  const trustDomain = "example.org";
  const revocations = new Revocations(() => {
    return { trustDomain, roots: [authority.id], verifier: realVerifier };
  });
  const parts = {
    node: {
      control: { revoke: (list: Uint8Array) => revocations.take(list) },
      view: () => ({ members: new Map() }),
    },
    clock: { wall: () => 1 },
    trust: { revocations, credentials: { revocations } },
    state: {
      putRevocations: async (all: readonly Uint8Array[]) => {
        if (disk.isFull) throw new Error("the disk is full");
        disk.lists = all.length;
      },
    },
  } as unknown as AgentParts;
  const list = signRevocations({ trustDomain, number: 1, entries: [] }, authority);
  await expect(revoke(parts, list)).rejects.toThrow("full");
  disk.isFull = false;
  expect(await revoke(parts, list)).toMatchObject({ isNew: false });
  expect(disk.lists).toBe(1);
});
