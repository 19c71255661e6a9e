/** Each house rule is fed something that breaks it: a rule that cannot fail protects nothing. */
import { describe, expect, it } from "vitest";
import {
  daemonStaysSmall,
  deadExports,
  deadFiles,
  errorsAreDocumented,
  guests,
  importTable,
  leftovers,
  limitsExist,
  longFiles,
  names,
  partsStayInDaemon,
  plainLiterals,
  pureFilesAreTested,
  pureFolders,
  type Rule,
  shortFunctions,
  subfolderOrder,
} from "./rules.ts";
import { parseSource } from "./source.ts";

const check = (rule: Rule, sources: Readonly<Record<string, string>>) =>
  rule(Object.entries(sources).map(([path, text]) => parseSource(path, text)));

describe("the import table", () => {
  it.each([
    ["core/a.ts", "membership/b.ts"],
    ["membership/a.ts", "policies/b.ts"],
    ["policies/a.ts", "agent/b.ts"],
    ["transport/a.ts", "membership/b.ts"],
    ["agent/a.ts", "sim/b.ts"],
    ["sim/a.ts", "agent/daemon.ts"],
    ["sim/a.ts", "transport/b.ts"],
    ["cli/a.ts", "test/b.ts"],
  ])("refuses %s importing %s, also as a type or when it runs", (from, to) => {
    for (const statement of [
      `import { x } from "../${to}";`,
      `import type { x } from "../${to}";`,
      `export { x } from "../${to}";`,
      `void import("../${to}");`,
    ]) {
      const found = check(importTable, { [from]: statement });
      expect(found).toHaveLength(1);
      expect(found[0]).toContain(`${from}:1: must not import ${to}`);
    }
  });

  it.each([
    ["sim/a.ts", "node/mesh-node.ts"],
    ["agent/a.ts", "policies/b.ts"],
    ["membership/deep/a.ts", "core/b.ts"],
  ])("lets %s import %s", (from, to) => {
    const up = from.split("/").slice(1).fill("..").join("/");
    expect(check(importTable, { [from]: `import { x } from "${up}/${to}";` })).toEqual([]);
  });
});

describe("the order of subfolders", () => {
  it.each([
    ["core/router/a.ts", "../inbound/b.ts", "inbound does not come before router"],
    ["core/inbound/a.ts", "../outbound/b.ts", "outbound does not come before inbound"],
    ["agent/config/a.ts", "../api/b.ts", "api does not come before config"],
    ["agent/new/a.ts", "../api/b.ts", "give new a place in the order of agent"],
  ])("keeps %s from %s, even for a type", (from, to, why) => {
    expect(check(subfolderOrder, { [from]: `import type { T } from "${to}";` })[0]).toContain(why);
  });

  it("allows imports from earlier folders, the same folder and top-level files", () => {
    const source = 'import "../link/b.ts"; import "./c.ts"; import "../view.ts";';
    expect(check(subfolderOrder, { "core/router/a.ts": source })).toEqual([]);
  });

  it("keeps the parts of an agent in its daemon", () => {
    const source = 'import type { AgentParts } from "../daemon/parts.ts";';
    expect(check(partsStayInDaemon, { "agent/embedded/a.ts": source })).toHaveLength(1);
    expect(check(partsStayInDaemon, { "agent/daemon/a.ts": source })).toEqual([]);
  });

  it("allows the daemon twenty files", () => {
    const files = (length: number) =>
      Object.fromEntries(Array.from({ length }, (_, at) => [`agent/daemon/part-${at}.ts`, ""]));
    expect(check(daemonStaysSmall, files(20))).toEqual([]);
    expect(check(daemonStaysSmall, files(21))).toHaveLength(1);
  });
});

describe("pure folders", () => {
  it.each([
    ["Date", "const at = Date.now();", "Clock.wall()"],
    ["Date", "const at = new Date();", "Clock.wall()"],
    ["performance", "performance.now();", "`now` argument"],
    ["setTimeout", "setTimeout(() => {}, 1);", "nextDeadline()"],
    ["setInterval", "const start = setInterval;", "nextDeadline()"],
    ["setImmediate", "setImmediate(go);", "nextDeadline()"],
    ["queueMicrotask", "queueMicrotask(go);", "`out`"],
    ["Math.random", "Math.random();", "injected Random"],
    ["process", "process.env;", "a seam"],
    ["globalThis", "globalThis.Date;", "a seam"],
    ["crypto", "crypto.getRandomValues(x);", "injected Random"],
    ["Promise", "let x: Promise<void>;", "`out`"],
    ["EventEmitter", "class A extends EventEmitter {}", "`out`"],
    ["async", "async function go() {}", "`out`"],
    ["await", "await go;", "`out`"],
    ["fetch", "fetch(url);", "a seam"],
    ["WeakRef", "new WeakRef(x);", "a bounded collection"],
    ["a.localeCompare", "a.localeCompare(b);", "locales differ"],
    ["importing node:net", 'import { isIP } from "node:net";', "core/seams.ts"],
    ["importing ws", 'import WebSocket from "ws";', "core/seams.ts"],
    ["importing msgpackr", 'import { Packr } from "msgpackr";', "core/seams.ts"],
  ])("may not use %s", (what, text, instead) => {
    for (const folder of ["core", "membership", "policies", "sim"]) {
      const found = check(pureFolders, { [`${folder}/a.ts`]: text }).join("\n");
      expect(found).toContain(`${folder}/a.ts:1: ${what} is banned here`);
      expect(found).toContain(instead);
    }
    expect(check(pureFolders, { "agent/a.ts": text })).toEqual([]);
  });

  it("may use the words in strings, comments, properties and names", () => {
    const text = `
      /** Date and setTimeout. */
      const text = "Math.random()";
      interface Clock { Date: number; fetch(console: number): void }
      class A { process() { return this.process; } }
      const value = { performance: 1, crypto: text };
    `;
    expect(check(pureFolders, { "core/a.ts": text })).toEqual([]);
  });

  it("know msgpackr in the codec", () => {
    const codec = { "core/codec.ts": 'import { Packr } from "msgpackr";' };
    expect(check(pureFolders, codec)).toEqual([]);
    expect(check(guests, codec)).toEqual([]);
  });
});

describe("guests", () => {
  it.each([
    ["agent/a.ts", "libp2p"],
    ["cli/a.ts", "@libp2p/noise"],
    ["core/a.ts", "@multiformats/multiaddr"],
    ["agent/a.ts", "sodium-native"],
    ["transport/a.ts", "msgpackr"],
  ])("stay out of %s: %s", (path, name) => {
    expect(check(guests, { [path]: `import "${name}";` })[0]).toContain(
      `${path}:1: ${name} may only be imported in`,
    );
  });
});

describe("sizes", () => {
  const lines = (count: number) => "// a line\n".repeat(count);

  it("asks about files over 400 lines", () => {
    expect(check(longFiles, { "core/a.ts": lines(400) })).toEqual([]);
    expect(check(longFiles, { "core/a.ts": lines(401) })[0]).toContain("401 lines");
  });

  it("keeps functions below 70 lines, whatever their kind", () => {
    const body = lines(68);
    for (const text of [
      `function long() {\n${body}}`,
      `const long = () => {\n${body}};`,
      `class A {\n  long() {\n${body}}\n}`,
      `class A {\n  #long() {\n${body}}\n}`,
    ]) {
      expect(check(shortFunctions, { "core/a.ts": text }).join()).toMatch(/long has 70 lines/);
      expect(check(shortFunctions, { "core/a.ts": text.replace("// a line\n", "") })).toEqual([]);
      expect(check(shortFunctions, { "test/core/a.test.ts": text })).toEqual([]);
    }
  });
});

describe("object literals", () => {
  it("are not spread into each other to save lines", () => {
    const found = check(plainLiterals, { "core/a.ts": "f({ ...{ a: 1, b }, ...rest });" });
    expect(found).toEqual(["core/a.ts:1: write these properties one by one"]);
    const conditional = "f({ a, ...(b === undefined ? {} : { b }) });";
    expect(check(plainLiterals, { "core/a.ts": conditional })).toEqual([]);
  });
});

describe("dead exports", () => {
  it("are values that nothing imports", () => {
    const sources = {
      "core/a.ts": "export const used = 1;\nexport const dead = 2;\nexport function gone() {}",
      "core/b.ts": 'import { used } from "./a.ts";',
    };
    expect(check(deadExports, sources)).toEqual([
      "core/a.ts:2: nothing imports dead; remove it, or only its export",
      "core/a.ts:3: nothing imports gone; remove it, or only its export",
    ]);
  });

  it("are types that no signature names either", () => {
    const text =
      "export interface Dead {}\nexport interface Named {}\nexport type F = (x: Named) => F;";
    expect(check(deadExports, { "core/a.ts": text })).toEqual([
      "core/a.ts:1: nothing imports Dead; remove it, or only its export",
    ]);
  });

  it("are not what is imported whole, later, or passed on", () => {
    const sources = {
      "core/a.ts": "export const x = 1;",
      "core/b.ts": "export const x = 1;",
      "core/c.ts": "export const x = 1;",
      "test/d.test.ts":
        'import * as a from "../core/a.ts"; await import("../core/b.ts"); export { x } from "../core/c.ts"; import { x as y } from "./d.test.ts";',
    };
    expect(check(deadExports, sources)).toEqual([]);
  });

  it("include whole files", () => {
    const sources = {
      "core/a.ts": "",
      "core/b.ts": "",
      "test/a.test.ts": 'import "../core/a.ts";',
    };
    expect(check(deadFiles, sources)).toEqual(["core/b.ts: nothing imports this file; remove it"]);
  });
});

describe("leftovers", () => {
  it.each([
    ["// TODO later", "TODO"],
    ["/* FIXME */", "FIXME"],
    ["// @ts-ignore\nx();", "@ts-ignore"],
    ["// @ts-nocheck", "@ts-nocheck"],
    ["it.only('x', go);", "it.only"],
    ["describe.skip('x', go);", "describe.skip"],
    ["test.todo('x');", "test.todo"],
    ["console.log(1);", "console"],
    ["const x = y as any;", "any"],
    ["function f(x: any[]) {}", "any"],
  ])("%j", (text, found) => {
    expect(check(leftovers, { "agent/a.ts": text }).join()).toContain(found);
  });

  it("are not in strings", () => {
    expect(check(leftovers, { "agent/a.ts": 'const x = "TODO console.log as any";' })).toEqual([]);
  });
});

describe("names", () => {
  it.each([
    ["core/fooBar.ts", "", "kebab-case"],
    ["core/Foo.ts", "", "kebab-case"],
    ["core/utils.ts", "", "what it decides"],
    ["agent/socket-manager.ts", "", "what it decides"],
    ["core/a.ts", "export default 1;", "under a name"],
    ["core/a.ts", "export default function f() {}", "under a name"],
    ["core/a.ts", "const x = 1; export { x as default };", "under a name"],
  ])("%s: %j", (path, text, found) => {
    expect(check(names, { [path]: text }).join()).toContain(found);
  });

  it("leaves good ones alone", () => {
    expect(check(names, { "test/core/http2-request.test.ts": "export const x = 1;" })).toEqual([]);
  });
});

describe("unit tests of pure files", () => {
  const sources = {
    "core/link/mux.ts":
      'import { f } from "./lane.ts"; import { h } from "../hash.ts"; f(() => h());',
    "core/link/lane.ts": "export function f() {}",
    "core/hash.ts": "export const h = () => 1;",
    "core/lonely.ts": "export function g() {}",
    "core/numbers.ts": "export const LIMIT = 1;",
    "test/core/link/mux.test.ts": 'import "../../../core/link/mux.ts";',
  };

  it("reach files through their own folder, not by chance through others", () => {
    expect(check(pureFilesAreTested, sources)).toEqual([
      "core/lonely.ts: no unit test runs it; write test/core/lonely.test.ts",
    ]);
    const elsewhere = { ...sources, "test/core/link/mux.test.ts": "" };
    expect(check(pureFilesAreTested, elsewhere)).toHaveLength(4);
  });
});

it("errors without a row, rows without an error and double rows are found", () => {
  const document = "| `a` | 1 |\n| `b` | 1 |\n| `b` | 1 |\n";
  expect(errorsAreDocumented(["a", "b"], "| `a` | 1 |\n| `b` | 1 |\n")).toEqual([]);
  expect(errorsAreDocumented(["a", "c"], document)).toEqual([
    "docs/reference/errors.md: c of core/errors.ts has no row",
    "docs/reference/errors.md: b is not in core/errors.ts",
    "docs/reference/errors.md: b is not in core/errors.ts",
    "docs/reference/errors.md: b has two rows",
  ]);
});

it("rows about bounds that are gone are found", () => {
  const files = [parseSource("core/a.ts", "export const THINGS_MAX = 3;")];
  const document = "| `THINGS_MAX` | 3 |\n| `idleMs` | 4 |\n| `GONE_MAX` | 5 |\n";
  expect(limitsExist(files, ["idleMs"], document)).toEqual([
    "docs/reference/limits.md: GONE_MAX is no bound of the code",
  ]);
});
