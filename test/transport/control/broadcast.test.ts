import { afterEach, describe, expect, it } from "vitest";
import { until } from "../../support/polling.ts";
import { bytes, connect, startNode, stopNodes } from "./cluster.ts";

afterEach(stopNodes);

const pause = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms));

describe("broadcast", () => {
  it("reaches every agent once, via other agents", async () => {
    const nodes = await Promise.all(["a", "b", "c", "d", "e"].map((name) => startNode(name)));
    for (let index = 1; index < nodes.length; index += 1) {
      await connect(nodes[index - 1] as (typeof nodes)[0], nodes[index] as (typeof nodes)[0]);
    }
    await until(() =>
      nodes.every(
        (node, index) =>
          node.transport.snapshot().subscribers["documents"] === (index % 4 === 0 ? 1 : 2),
      ),
    );
    nodes[0]?.transport.publish("documents", bytes("to all"));
    await until(() => nodes.slice(1).every((node) => node.events.published.length === 1));
    expect(nodes[0]?.events.published).toEqual([]);
    expect(nodes[4]?.events.published[0]).toMatchObject({
      topic: "documents",
      from: nodes[3]?.id,
      text: "to all",
    });
  });

  it("is not forwarded by an agent that does not accept it", async () => {
    const [a, b, c] = [await startNode("a"), await startNode("b"), await startNode("c")];
    b.events.verdict = "ignore";
    await connect(a, b);
    await connect(b, c);
    await until(() => b.transport.snapshot().subscribers["documents"] === 2);
    a.transport.publish("documents", bytes("bad"));
    await until(() => b.events.published.length === 1);
    await pause(200);
    expect(c.events.published).toEqual([]);
  });

  it("without subscribers, or repeated, is not an error", async () => {
    const a = await startNode("a");
    a.transport.publish("documents", bytes("x"));
    a.transport.publish("documents", bytes("x"));
    await pause(50);
    expect(a.events.reports).toEqual([]);
  });

  it("continues after one of two parallel connections is closed", async () => {
    const [a, b] = [
      await startNode("a", { upkeepMs: 100 }),
      await startNode("b", { upkeepMs: 100 }),
    ];
    await connect(a, b);
    for (let index = 0; index < 3; index += 1) a.transport.dial(b.transport.address, undefined);
    await until(() => a.events.connected.length === 4);
    await until(() => b.transport.snapshot().connections.length === 3);
    // What is published before the streams are repaired is lost.
    let published = 0;
    await until(() => {
      published += 1;
      a.transport.publish("documents", bytes(`after ${published}`));
      b.transport.publish("documents", bytes(`back ${published}`));
      return b.events.published.length > 0 && a.events.published.length > 0;
    });
  });
});
