import { expect, it } from "vitest";
import type { Statement } from "../../../membership/directory/document-codec.ts";
import { FingerprintTree } from "../../../membership/directory/fingerprint-tree.ts";
import { isRetained } from "../../support/garbage.ts";
import { nodeId } from "./directory-mesh.ts";

it("the directory's tree lets go of statements that were replaced", async () => {
  const tree = new FingerprintTree();
  const owner = nodeId("a");
  const references = Array.from({ length: 100 }, (_, seq) => {
    const order = { owner, epoch: 1, seq, hash: `${seq}`.padStart(32, "0") };
    const vitals = { owner, epoch: 1, seq, failing: [] };
    const statement: Statement = {
      kind: "vitals",
      ...order,
      part: 32,
      message: new Uint8Array(1),
      vitals,
    };
    tree.put(statement);
    return new WeakRef(statement);
  });
  expect(await isRetained(references[90] as WeakRef<object>)).toBe(false);
  expect(tree.get(owner)?.part(32)?.seq).toBe(99);
});
