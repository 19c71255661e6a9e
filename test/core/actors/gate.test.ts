import { describe, expect, it } from "vitest";
import { defineActor } from "../../../core/actors/definition.ts";
import { GrapevineError } from "../../../core/errors.ts";
import { nodeId } from "../../agent/views.ts";
import { Cluster } from "./cluster.ts";

describe("calls that arrive at the actors of an agent", () => {
  it("are judged by their method before they run, from this host and from others", async () => {
    const ran: string[] = [];
    const Counter = defineActor("counter", () => ({
      read: async () => ran.push("read"),
      reset: async () => ran.push("reset"),
      fail: async () => {
        throw new Error("no");
      },
    }));
    const cluster = new Cluster("a", "b");
    const seen: string[] = [];
    const ends: string[] = [];
    cluster.policies.push({
      selects: (service) => service.includes("counter"),
      check: ({ caller, head: { kind, method } }) => {
        seen.push(`${caller}: ${kind} ${method}`);
        return method === "reset" ? new GrapevineError("egress_denied", "only read") : undefined;
      },
      onEnd: ({ status, error }) => ends.push(`${status} ${error?.short}`),
    });
    await cluster.host([Counter], "a");
    for (const from of ["a", "b"]) {
      const [read, reset, failed] = ["read", "reset", "fail"].map((method) =>
        cluster.node(from).call("counter", "x", method),
      );
      await cluster.clock.pass(500);
      await expect(read).resolves.toBeTypeOf("number");
      await expect(reset).rejects.toMatchObject({ short: "egress_denied", executed: "no" });
      await expect(failed).rejects.toThrow("no");
    }
    expect(ran).toEqual(["read", "read"]);
    expect(seen).toContain(`node ${nodeId("b")}: actor reset`);
    expect(seen).toHaveLength(6);
    expect(ends.sort()).toEqual([
      "200 undefined",
      "200 undefined",
      "500 undefined",
      "500 undefined",
    ]);
  });
});

it("judges a call that had to wait for the handover of its key", async () => {
  const cluster = new Cluster("a", "b", "c");
  cluster.policies.push({
    selects: () => true,
    check: () => new GrapevineError("access_denied", "not for anybody"),
  });
  await cluster.host([defineActor("vault", () => ({ open: async () => "secret" }))], "a", "b");
  const calls = [..."wxyz"].map((key) => cluster.node("c").call("vault", key, "open"));
  await cluster.clock.pass(1_000);
  for (const call of calls) await expect(call).rejects.toMatchObject({ short: "access_denied" });
});
