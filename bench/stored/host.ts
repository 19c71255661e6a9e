/** node host.ts STORE: measures the part that its parent orders, and ends. */
import { createNode } from "../../index.ts";
import { ACTORS, PARTS } from "./parts.ts";

const store = process.argv[2] ?? "";
const node = await createNode({ dev: true, actors: ACTORS, store, logLevel: "error" });

process.once("message", async ({ part, size }: { part: keyof typeof PARTS; size: number }) => {
  const answer = await PARTS[part](node, size).then(
    (figures) => ({ figures }),
    (error: unknown) => ({ error: String(error) }),
  );
  await node.close();
  process.send?.(answer, () => process.exit());
});
process.on("disconnect", () => process.exit());
process.send?.({});
