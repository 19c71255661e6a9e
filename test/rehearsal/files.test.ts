/** Mesh files, scenario files and phrases, as people type them. */
import { readFileSync } from "node:fs";
import fc from "fast-check";
import { describe, expect, it } from "vitest";
import { parseAllDocuments } from "yaml";
import { GrapevineError } from "../../core/errors.ts";
import { readMeshText } from "../../rehearsal/files/mesh-file.ts";
import { readScenarioText } from "../../rehearsal/files/scenario-file.ts";
import { Mesh } from "../../rehearsal/mesh.ts";

const SHOP = readFileSync(new URL("../../examples/shop/mesh.yaml", import.meta.url), "utf8");
const read = (text: string) => readMeshText(text, "m.yaml");
const shop = new Mesh(read(SHOP));

describe("a mesh file", () => {
  it.each([
    ["    workers:", "    wokers:", /m.yaml:\d+:5: services.payments.wokers: .*mean "workers"/],
    ["to: reviews", "to: review", /m.yaml:15:\d+: .*no service "review"; did you mean "reviews"/],
    ["hosts: [c]", "hosts: [wset]", /no host or zone "wset"; did you mean "west"/],
    ["timeout: 500ms", "timeout: 500", /timeout: must be a duration such as 2s, or none, not 500/],
    ["4 or 1?", "4 or 1", /a guess ends in "\?"/],
    ["4 or 1?", "4 or many?", /not "many"/],
    ["writes: 100%,", "writes: 100,", /writes: must be a share from 0% to 100%/],
    ["p99: 72ms", "p99: 7ms", /p99: is less than a lower percentile/],
    ["p99: 72ms }", "p99: 72ms }\n    calls: [web]", /m.yaml:22:13: .*cycle, web > reviews > web/],
    ["west: [c]", "west: [c, a]", /the host a is listed twice/],
    ["version: 1", "version: 2", /^m.yaml:2:10: version: must be 1; upgrade Grapevine$/],
    ["  west", "\twest", /m.yaml:6:1: the line is indented with a tab/],
    ["attempts: 2", "atempts: 2", /m.yaml:40:\d+: .*did you mean "attempts"/],
    ["{ to: web, rate: 8", "{ rate: 8", /must have either to or gateway/],
  ])("with %j as %j is refused with its place", (right, wrong, message) => {
    expect(SHOP).toContain(right);
    expect(() => read(SHOP.replace(right, wrong))).toThrow(message);
  });

  it("may be JSON, begin with policies, use anchors, and leave out its version", () => {
    const [mesh, route] = parseAllDocuments(SHOP).map((document) => document.toJS());
    const { version: _, ...rest } = mesh;
    const anchored = SHOP.replace("hosts: [b, c]", "hosts: &both [b, c]").replaceAll(
      "hosts: [b, c]",
      "hosts: *both",
    );
    for (const text of [
      JSON.stringify([route, rest]),
      JSON.stringify(mesh) + JSON.stringify(route),
      anchored,
    ]) {
      expect({ ...new Mesh(read(text)) }).toEqual({ ...shop });
    }
  });

  it("is read or refused, whatever a typo does to it", () => {
    const typos = fc.tuple(fc.nat(SHOP.length), fc.nat(6), fc.string({ maxLength: 3 }));
    const property = fc.property(typos, ([at, length, text]) => {
      try {
        expect(
          new Mesh(read(SHOP.slice(0, at) + text + SHOP.slice(at + length))).hosts,
        ).not.toEqual([]);
      } catch (error) {
        if (!(error instanceof GrapevineError)) throw error;
        expect(error.message).toMatch(/^m.yaml/);
      }
    });
    fc.assert(property, { seed: 33, numRuns: 300 });
  });
});

describe("a scenario file", () => {
  const scenarios = (text: string) => readScenarioText(text, "s.yaml", shop);
  const ONE = "{ do: power west, expect: errors < 1% }";

  it.each([`- ${ONE}\n- ${ONE}`, `${ONE}\n---\n${ONE}`, `version: 1\nscenarios: [${ONE}, ${ONE}]`])(
    "may be %j",
    (text) => {
      expect(scenarios(text)).toMatchObject([
        { name: "power west", steps: [{ hosts: ["c"] }] },
        {},
      ]);
    },
  );

  it.each([
    ["do: [pwoer west]", /s.yaml:2:8: .*did you mean "power"/],
    ["do: [slow paymnts 2x]", /did you mean "payments"/],
    ["do: [slow payments]", /slow needs a factor/],
    ["do: [fail payments 30]", /fail needs a share/],
    ["do: [hang reviews@a]", /reviews has no instance there; it runs on c/],
    ["do: [load catalog 2x]", /no client "catalog", only all, web, orders/],
    ["do: [kill a b]", /join several by commas/],
    ["do: [kill a at 40s]", /outlasts the 30 s/],
    ["for: 30", /must be a duration/],
  ])("refuses %s", (line, message) => {
    expect(() => scenarios(`- expect: errors < 1%\n  ${line}`)).toThrow(message);
  });

  it.each([
    ["- do: kill a", /expect is missing/],
    ["- expect: errors < 1", /needs a percentage/],
    ["- expect: erors < 1%", /did you mean "errors"/],
    ["- expect: errors > 1%", /an expectation looks like/],
    ["", /has no scenarios/],
  ])("refuses %j, which could not gate anything", (text, message) => {
    expect(() => scenarios(text)).toThrow(message);
  });
});
