import fc from "fast-check";
import { expect, it } from "vitest";
import { buffer, READ, SCRATCH, writeBytes } from "../../../core/bytes/arena.ts";
import { ByteQueue } from "../../../core/bytes/byte-queue.ts";

it("returns the bytes in their order, however they are added and removed", () => {
  const step = fc.tuple(
    fc.constantFrom("add", "add", "adopt", "drop"),
    fc.oneof(fc.nat(9), fc.nat(70_000)),
  );
  fc.assert(
    fc.property(fc.array(step, { maxLength: 30, size: "max" }), (steps) => {
      const queue = new ByteQueue();
      let model = Buffer.alloc(0);
      for (const [at, [action, length]] of steps.entries()) {
        if (action === "drop") {
          const first = buffer.subarray(SCRATCH, queue.peek());
          expect(first.equals(model.subarray(0, Math.max(1, first.length)))).toBe(true);
          queue.drop(Math.min(length, first.length));
          model = model.subarray(Math.min(length, first.length));
        } else {
          const bytes = Buffer.alloc(length, `${at} of a piece`);
          if (action === "add") queue.add(READ, writeBytes(bytes, READ));
          else queue.adopt(bytes);
          model = Buffer.concat([model, bytes]);
        }
        expect(queue.length).toBe(model.length);
      }
      expect(Buffer.concat(queue.take()).equals(model)).toBe(true);
    }),
  );
});
