import { describe, expect, it } from "vitest";
import { Awareness } from "../../../bench/swim/reference/awareness.ts";
import { LIFEGUARD, SWIM, type SwimConfig } from "../../../bench/swim/reference/config.ts";
import { Table } from "../../../bench/swim/reference/table.ts";
import { TestHost } from "./test-host.ts";

function tableOf(config: SwimConfig = LIFEGUARD, members = 100) {
  const host = new TestHost(0);
  const awareness = new Awareness(config.awarenessMax);
  const table = new Table(config, host, awareness, host);
  for (let node = 0; node < members; node += 1) table.admit(node);
  return { host, awareness, table };
}

const broadcasts = (table: Table) => table.broadcasts.take(1_400, 8);

describe("a member that is suspected", () => {
  it("is dead after alpha * log10(n) seconds in plain SWIM, whichever members confirm it", () => {
    const { host, table } = tableOf(SWIM);
    table.suspect({ node: 5, incarnation: 1, from: 1 });
    table.suspect({ node: 5, incarnation: 1, from: 2 });
    host.run(9_999);
    expect(host.modes).toEqual([[5, "suspect"]]);
    host.run(1);
    expect(host.modes).toEqual([
      [5, "suspect"],
      [5, "dead"],
    ]);
  });

  it("is dead only after six times as long in Lifeguard while no member confirms it", () => {
    const { host, table } = tableOf();
    table.suspect({ node: 5, incarnation: 1, from: 1 });
    table.suspect({ node: 5, incarnation: 1, from: 1 });
    host.run(59_999);
    expect(table.get(5)?.mode).toBe("suspect");
    host.run(1);
    expect(table.get(5)?.mode).toBe("dead");
  });

  it("is dead at the minimum once three others confirm it, and each confirmation is forwarded", () => {
    const { host, table } = tableOf();
    table.suspect({ node: 5, incarnation: 1, from: 1 });
    broadcasts(table);
    for (const from of [2, 3, 4]) {
      table.suspect({ node: 5, incarnation: 1, from });
      expect(broadcasts(table)).toEqual([{ kind: "suspect", node: 5, incarnation: 1, from }]);
    }
    table.suspect({ node: 5, incarnation: 1, from: 9 });
    expect(broadcasts(table)[0]?.from).toBe(4);
    host.run(10_000);
    expect(table.get(5)?.mode).toBe("dead");
  });

  it("stays alive if it announces a higher incarnation in time", () => {
    const { host, table } = tableOf();
    table.suspect({ node: 5, incarnation: 1, from: 1 });
    table.apply({ kind: "alive", node: 5, incarnation: 1, from: 5 });
    expect(table.get(5)?.mode).toBe("suspect");
    table.apply({ kind: "alive", node: 5, incarnation: 2, from: 5 });
    expect(table.get(5)?.mode).toBe("alive");
    host.run(100_000);
    expect(table.get(5)?.mode).toBe("alive");
    table.suspect({ node: 5, incarnation: 1, from: 1 });
    expect(table.get(5)?.mode).toBe("alive");
  });

  it("refutes with an incarnation above the accused one, and counts it against its own health", () => {
    const { awareness, table } = tableOf();
    table.suspect({ node: 0, incarnation: 4, from: 1 });
    expect(table.get(0)?.mode).toBe("alive");
    expect(broadcasts(table)).toEqual([{ kind: "alive", node: 0, incarnation: 5, from: 0 }]);
    expect(awareness.score).toBe(1);
  });
});

describe("a table received by push/pull", () => {
  it("makes dead members only suspect, so that they can refute", () => {
    const { table } = tableOf();
    table.merge([{ node: 5, incarnation: 1, mode: "dead" }]);
    expect(table.get(5)?.mode).toBe("suspect");
  });
});

describe("dead members", () => {
  it("are forgotten with the round of probes that begins 30 s later", () => {
    const { host, table } = tableOf();
    table.apply({ kind: "dead", node: 5, incarnation: 1, from: 1 });
    host.run(29_000);
    table.reset();
    expect(table.get(5)?.mode).toBe("dead");
    host.run(2_000);
    table.reset();
    expect(table.get(5)).toBeUndefined();
    table.apply({ kind: "alive", node: 5, incarnation: 2, from: 5 });
    expect(table.get(5)?.mode).toBe("alive");
  });
});
