import { describe, expect, it } from "vitest";
import { READ, SCRATCH, writeText } from "../../../core/bytes/arena.ts";
import { readB3Multi, readB3Single } from "../../../core/http/b3.ts";
import { readFields, section } from "../../../core/http/field-lines.ts";
import { head } from "../../../core/http/head.ts";
import { parseRequest } from "../../../core/http/parse.ts";
import { rewriteRequest } from "../../../core/http/rewrite-head.ts";
import { joinTrace } from "../../../core/http/trace-fields.ts";
import { SeededRandom } from "../../../core/random.ts";
import type { Propagation } from "../../../core/trace.ts";

type Fields = Readonly<Record<string, string>>;

const SHORT = "8448eb211c80319c";
const TRACE = `0af7651916cd43dd${SHORT}`;
const PARENT = "b7ad6b7169203331";
const OWN = "00112233445566aa";
const EXPORTING = { isExporting: true };

function receive(fields: Fields): void {
  const lines = Object.entries(fields).map(([name, value]) => `${name}: ${value}\r\n`);
  const text = `GET / HTTP/1.1\r\nHost: a\r\n${lines.join("")}\r\n`;
  parseRequest(READ, writeText(text, READ), SCRATCH);
}

function forward(changes: Partial<Propagation>, sampledShare = 1) {
  const off = { isExporting: false, overridesParent: false, addsB3Single: false };
  const propagation = { ...off, addsB3Multi: false, ...changes };
  const recorded = joinTrace(OWN, { random: new SeededRandom(1), sampledShare, propagation });
  const flat = readFields(section.start, head.end).slice(2);
  const pairs = flat.flatMap((name, at) =>
    at % 2 === 0 ? [[name.toLowerCase(), flat[at + 1]]] : [],
  );
  const sent: Fields = Object.fromEntries(pairs);
  expect(Object.keys(sent)).toHaveLength(pairs.length);
  return { recorded, sent };
}

function pass(fields: Fields, changes: Partial<Propagation> = {}, sampledShare = 1) {
  receive(fields);
  return forward(changes, sampledShare);
}

describe("a traceparent", () => {
  const traceparent = `00-${TRACE}-${PARENT}-01`;

  it("stays as it is if the agent exports no spans", () => {
    expect(pass({ traceparent })).toEqual({ recorded: traceparent, sent: { traceparent } });
  });

  it("names the request's span as the parent of the next hop", () => {
    expect(
      pass({ "x-a": traceparent, TraceParent: traceparent, tracestate: "a=b" }, EXPORTING),
    ).toEqual({
      recorded: traceparent,
      sent: { "x-a": traceparent, traceparent: `00-${TRACE}-${OWN}-01`, tracestate: "a=b" },
    });
  });

  it("is left to a route that replaces or removes it", () => {
    for (const [kind, sent] of [
      ["set", { traceparent: "x" }],
      ["remove", {}],
    ] as const) {
      receive({ traceparent });
      rewriteRequest("/longer", undefined, [{ kind, name: "traceparent", value: "x" }]);
      expect(forward(EXPORTING)).toEqual({ recorded: traceparent, sent });
    }
  });

  it.each([
    ["01", 0, false, "01"],
    ["03", 0, true, "02"],
    ["00", 1, true, "01"],
    ["00", 0.6, true, "01"],
    ["01", 0.5, true, "00"],
  ])(
    "with flags %s, share %s and override %s gets flags %s",
    (flags, share, overridesParent, to) => {
      const fields = { traceparent: `00-${TRACE}-${PARENT}-${flags}` };
      expect(pass(fields, { ...EXPORTING, overridesParent }, share)).toEqual({
        recorded: `00-${TRACE}-${PARENT}-${to}`,
        sent: { traceparent: `00-${TRACE}-${OWN}-${to}` },
      });
    },
  );
});

describe("B3", () => {
  const multi = { "x-b3-traceid": TRACE, "x-b3-spanid": PARENT };

  it.each<[Fields, string, string]>([
    [{ b3: `${TRACE}-${PARENT}-1` }, TRACE, "01"],
    [{ b3: `${TRACE}-${PARENT}-0-${SHORT}` }, TRACE, "00"],
    [{ b3: `${SHORT}-${PARENT}-d` }, SHORT.padStart(32, "0"), "01"],
    [{ b3: `${TRACE}-${PARENT}` }, TRACE, "00"],
    [{ ...multi, "x-b3-sampled": "1" }, TRACE, "01"],
    [{ ...multi, "x-b3-sampled": "true" }, TRACE, "01"],
    [{ ...multi, "x-b3-flags": "1" }, TRACE, "01"],
    [{ ...multi, b3: "nonsense" }, TRACE, "00"],
    [{ "x-b3-traceid": SHORT, "x-b3-spanid": SHORT, b3: `${TRACE}-${PARENT}-1` }, TRACE, "01"],
  ])("in %j is joined, and passed on beside a traceparent", (fields, trace, flags) => {
    const traceparent = `00-${trace}-${PARENT}-${flags}`;
    expect(pass(fields, {}, 0)).toEqual({
      recorded: traceparent,
      sent: { ...fields, traceparent },
    });
  });

  it("names the request's span in the forms that the client has sent", () => {
    const traceparent = `00-${SHORT.padStart(32, "0")}-${OWN}-01`;
    expect(pass({ B3: `${SHORT}-${PARENT}-d` }, EXPORTING).sent).toEqual({
      b3: `${SHORT}-${OWN}-d-${PARENT}`,
      traceparent,
    });
    expect(pass({ "X-B3-TraceId": SHORT, "X-B3-SpanId": PARENT }, EXPORTING).sent).toEqual({
      "x-b3-traceid": SHORT,
      "x-b3-spanid": OWN,
      "x-b3-parentspanid": PARENT,
      "x-b3-sampled": "1",
      traceparent,
    });
  });

  it("follows a traceparent of the same trace, and is left alone beside another one", () => {
    const b3 = `${TRACE}-${SHORT}-1`;
    const same = pass({ b3, traceparent: `00-${TRACE}-${PARENT}-01` }, EXPORTING);
    expect(same.sent["b3"]).toBe(`${TRACE}-${OWN}-1-${PARENT}`);
    const traceparent = `00-${"1".repeat(32)}-${PARENT}-01`;
    expect(pass({ b3, traceparent }, EXPORTING)).toMatchObject({
      recorded: traceparent,
      sent: { b3 },
    });
  });

  it.each<[Fields, number, string]>([
    [{ b3: "0" }, 1, "00"],
    [{ "x-b3-sampled": "0" }, 1, "00"],
    [{ "x-b3-flags": "1" }, 0, "01"],
  ])("with only the decision %j begins a trace that keeps it", (fields, share, flags) => {
    expect(pass(fields, {}, share).recorded).toMatch(new RegExp(`-${OWN}-${flags}$`));
  });

  it("is added to all requests on demand", () => {
    const { recorded, sent } = pass({}, { addsB3Single: true, addsB3Multi: true });
    const trace = recorded.slice(3, 35);
    expect(sent).toEqual({
      traceparent: recorded,
      b3: `${trace}-${OWN}-1`,
      "x-b3-traceid": trace,
      "x-b3-spanid": OWN,
      "x-b3-sampled": "1",
    });
  });

  it.each<Fields>([
    { b3: `${"0".repeat(32)}-${PARENT}-1` },
    { b3: `${TRACE}0-${PARENT}` },
    { b3: `${TRACE}-${PARENT}-2` },
    { "x-b3-traceid": TRACE },
    { ...multi, "x-b3-spanid": "0".repeat(16) },
  ])("that is malformed, as %j, is not joined", (fields) => {
    receive(fields);
    expect([readB3Single(), readB3Multi()]).toEqual([undefined, undefined]);
    expect(forward(EXPORTING).recorded).toMatch(new RegExp(`^00-(?!${TRACE})\\w{32}-${OWN}-01$`));
  });
});
