import { describe, expect, it } from "vitest";
import {
  at,
  certificateOf,
  content,
  directoryOf,
  HOUR,
  history,
  instance,
  NOW,
  nodeId,
  Outbox,
  TOPIC,
  WALL,
  wallAt,
} from "./directory-mesh.ts";

describe("what an owner publishes", () => {
  it("is sent immediately after a quiet period; further changes in quick succession are combined", () => {
    const directory = directoryOf("a");
    const out = new Outbox();
    directory.setOwn(content("a", [instance("web", "one")]), at(0), wallAt(0), out);
    expect(out.published).toHaveLength(1);
    directory.setOwn(content("a", [instance("web", "two")]), at(10), wallAt(10), out);
    directory.setOwn(content("a", [instance("web", "three")]), at(20), wallAt(20), out);
    expect(out.published).toHaveLength(1);
    expect(directory.get(nodeId("a"))?.instances[0]?.id).toBe("three");
    expect(directory.nextDeadline()).toBe(at(50));
    directory.onDeadline(at(50), wallAt(50), out);
    expect(out.published).toHaveLength(2);
    const reader = directoryOf("b");
    for (const { message } of out.published) {
      expect(reader.onPublished(TOPIC, message, at(1_000), wallAt(1_000), new Outbox())).toBe(
        "accept",
      );
    }
    expect(reader.get(nodeId("a"))?.instances.map(({ id }) => id)).toEqual(["three"]);
    expect(reader.root()).toBe(directory.root());
  });

  it("is not checked again, instance by instance, whenever one is added", () => {
    const readsFor = (count: number) => {
      const directory = directoryOf("a");
      const instances: ReturnType<typeof instance>[] = [];
      let reads = 0;
      for (let number = 0; number < count; number += 1) {
        const { tags, ...rest } = instance("web", `i${number}`);
        instances.push({
          ...rest,
          get tags() {
            reads += 1;
            return tags;
          },
        });
        directory.setOwn(content("a", [...instances]), at(0), wallAt(0), new Outbox());
      }
      return reads;
    };
    expect(readsFor(1_000) / readsFor(100)).toBeLessThan(12);
  });

  it("is not published again when nothing changed", () => {
    const directory = directoryOf("a");
    const out = new Outbox();
    directory.setOwn(content("a"), at(0), wallAt(0), out);
    directory.setOwn(content("a"), at(5_000), wallAt(5_000), out);
    expect(out.published).toHaveLength(1);
  });

  it("is refreshed between a third and a half of its lease", () => {
    const directory = directoryOf("a");
    const out = new Outbox();
    directory.setOwn(content("a"), at(0), wallAt(0), out);
    let refreshed = 0;
    for (let ms = 0; ms <= 12 * HOUR; ms += 60_000) {
      directory.onDeadline(at(ms), wallAt(ms), out);
      if (refreshed === 0 && out.published.length > 1) refreshed = ms;
    }
    expect(refreshed).toBeGreaterThanOrEqual(4 * HOUR);
    expect(refreshed).toBeLessThanOrEqual(6 * HOUR + 60_000);
  });

  it("omits what the certificate does not allow, and reports it", () => {
    const directory = directoryOf("a");
    const out = new Outbox();
    const own = content("a", [instance("web", "one"), instance("db", "two")]);
    directory.setOwn(
      { ...own, certificate: certificateOf("a", ["default/w*"]) },
      at(0),
      wallAt(0),
      out,
    );
    expect(out.reports.map(({ kind }) => kind)).toEqual(["not_offered"]);
    const [first] = out.published;
    const reader = directoryOf("b");
    const verdict = reader.onPublished(
      TOPIC,
      first?.message as Uint8Array,
      at(0),
      wallAt(0),
      new Outbox(),
    );
    expect(verdict).toBe("accept");
    expect(reader.get(nodeId("a"))?.instances.map(({ id }) => id)).toEqual(["one"]);
  });

  it("omits an instance that others would refuse instead of failing", () => {
    const directory = directoryOf("a");
    const out = new Outbox();
    const odd = instance("web", "odd", { weight: 0.5 });
    directory.setOwn(content("a", [odd, instance("web", "fine")]), at(0), wallAt(0), out);
    expect(out.reports).toMatchObject([{ kind: "not_offered", instance: "default/web/odd" }]);
    expect(directory.get(nodeId("a"))?.instances.map(({ id }) => id)).toEqual(["fine"]);
  });

  it("includes the current health, which later vitals override", () => {
    const directory = directoryOf("a");
    const reader = directoryOf("b");
    const out = new Outbox();
    directory.setFailing(["default/web/one"], at(0), wallAt(0), out);
    directory.setOwn(content("a", [instance("web", "one")]), at(0), wallAt(0), out);
    expect(out.published).toHaveLength(1);
    const deliver = () => {
      for (const { message } of out.published.splice(0)) {
        reader.onPublished(TOPIC, message, at(0), wallAt(0), new Outbox());
      }
    };
    deliver();
    expect([...reader.failing(nodeId("a"))]).toEqual(["default/web/one"]);
    directory.setFailing([], at(50), wallAt(50), out);
    expect(out.published).toHaveLength(1);
    deliver();
    expect([...reader.failing(nodeId("a"))]).toEqual([]);
    directory.setFailing(["default/web/one"], at(60), wallAt(60), out);
    expect(out.published).toHaveLength(0);
    directory.onDeadline(at(1_050), wallAt(1_050), out);
    deliver();
    expect([...reader.failing(nodeId("a"))]).toEqual(["default/web/one"]);
    expect(reader.root()).toBe(directory.root());
  });
});

describe("a document too large for one message", () => {
  const many = (count: number, version: string) =>
    Array.from({ length: count }, (_, index) =>
      instance("web", `i${index}`, { version, tags: { note: "x".repeat(150) } }),
    );

  it("travels in shards and appears only when it is complete", () => {
    const directory = directoryOf("a");
    const out = new Outbox();
    directory.setOwn(content("a", many(1_000, "1")), at(0), wallAt(0), out);
    const first = out.published.splice(0).map(({ message }) => message);
    expect(first.length).toBeGreaterThan(2);
    for (const message of first) expect(message.length).toBeLessThanOrEqual(65_536);
    directory.setOwn(content("a", many(1_000, "2")), at(2_000), wallAt(2_000), out);
    const second = out.published.splice(0).map(({ message }) => message);
    const reader = directoryOf("b");
    const read = (message: Uint8Array) =>
      reader.onPublished(TOPIC, message, at(3_000), wallAt(3_000), new Outbox());
    for (const message of first.toReversed()) expect(read(message)).toBe("accept");
    const seen = () => new Set(reader.get(nodeId("a"))?.instances.map(({ version }) => version));
    expect(reader.get(nodeId("a"))?.instances).toHaveLength(1_000);
    for (const message of second) {
      expect(seen()).toEqual(new Set(["1"]));
      expect(read(message)).toBe("accept");
    }
    expect(seen()).toEqual(new Set(["2"]));
    expect(reader.root()).toBe(directory.root());
  });

  it("signs only the shards in which something changed", () => {
    const directory = directoryOf("a");
    const out = new Outbox();
    directory.setOwn(content("a", many(1_000, "1")), at(0), wallAt(0), out);
    out.published.splice(0);
    const next = many(1_000, "1").map((entry, index) =>
      index === 500 ? { ...entry, weight: 1 } : entry,
    );
    directory.setOwn(content("a", next), at(2_000), wallAt(2_000), out);
    expect(out.published).toHaveLength(2);
  });
});

describe("a node that receives unknown statements under its own key", () => {
  it("supersedes those of a previous life whose disk was lost", () => {
    const old = history("a", [3, 4, 5], 9, 1);
    const directory = directoryOf("a", {}, { epoch: 2, nonce: 2 });
    const out = new Outbox();
    directory.setOwn(content("a", [instance("web", "new")]), NOW, WALL, out);
    directory.onPublished(TOPIC, old.at(-1) as Uint8Array, at(100), wallAt(100), out);
    directory.onDeadline(at(1_200), wallAt(1_200), out);
    expect(out.reports.map(({ kind }) => kind)).toContain("outrun");
    const reader = directoryOf("z");
    for (const message of [...old, ...out.published.map(({ message }) => message)]) {
      reader.onPublished(TOPIC, message, at(1_200), wallAt(1_200), new Outbox());
    }
    expect(reader.get(nodeId("a"))?.instances.map(({ id }) => id)).toEqual(["new"]);
    expect(reader.root()).toBe(directory.root());
  });

  it("supersedes them even if they arrive before it has published anything", () => {
    const old = history("a", [3], 9, 1);
    const directory = directoryOf("a", {}, { epoch: 2, nonce: 2 });
    const out = new Outbox();
    directory.onPublished(TOPIC, old[0] as Uint8Array, NOW, WALL, out);
    directory.setOwn(content("a"), NOW, WALL, out);
    expect(directory.get(nodeId("a"))?.instances).toEqual([]);
    const reader = directoryOf("z");
    for (const message of [...out.published.map(({ message }) => message), ...old]) {
      reader.onPublished(TOPIC, message, NOW, WALL, new Outbox());
    }
    expect(reader.get(nodeId("a"))?.instances).toEqual([]);
  });

  it("reports a clone that keeps publishing, and does not race it", () => {
    const one = directoryOf("a", {}, { nonce: 1 });
    const other = directoryOf("a", {}, { nonce: 2 });
    const outs = [new Outbox(), new Outbox()] as const;
    one.setOwn(content("a", [instance("web", "one")]), NOW, WALL, outs[0]);
    other.setOwn(content("a", [instance("web", "two")]), NOW, WALL, outs[1]);
    let published = 0;
    for (let ms = 0; ms < 50_000; ms += 100) {
      for (const [from, to, into] of [
        [outs[0], other, outs[1]],
        [outs[1], one, outs[0]],
      ] as const) {
        for (const { message } of from.published.splice(0)) {
          published += 1;
          to.onPublished(TOPIC, message, at(ms), wallAt(ms), into);
        }
      }
      one.onDeadline(at(ms), wallAt(ms), outs[0]);
      other.onDeadline(at(ms), wallAt(ms), outs[1]);
    }
    const kinds = new Set([...outs[0].reports, ...outs[1].reports].map(({ kind }) => kind));
    expect(kinds).toContain("duplicate_identity");
    expect(published).toBeLessThan(25);
  });
});
