/**
 * The house rules that a machine can check. Each takes the repository's files and gives one line
 * for each violation: where, what, and what to do instead.
 */
import { posix } from "node:path";
import type { SourceFile } from "./source.ts";

export type Rule = (files: readonly SourceFile[]) => string[];

/** A longer file deserves the question which second idea is in it. */
const FILE_LINES_USUAL = 400;
const FUNCTION_LINES_MAX = 70;

function folderOf(path: string): string {
  return path.slice(0, path.indexOf("/"));
}

const PURE = ["core", "membership", "policies", "observe", "node"];

/** Who may import whom; what is not listed may import everything. */
const MAY_IMPORT: Readonly<Record<string, readonly string[]>> = {
  core: ["core"],
  membership: ["core", "membership"],
  policies: ["core", "policies"],
  observe: ["core", "observe"],
  node: ["core", "membership", "policies", "node"],
  transport: ["core", "transport"],
  dashboard: ["observe/contract.ts", "observe/format.ts", "dashboard"],
  agent: [
    ...["core", "membership", "policies", "observe", "node", "transport", "agent"],
    ...["package.json", "dashboard/page-files.ts"],
  ],
  sim: ["core", "membership", "policies", "node", "sim"],
  lab: ["core", "membership", "policies", "node", "transport", "agent", "sim", "lab"],
  cli: [
    "core",
    "membership",
    "policies",
    "observe",
    "transport",
    "agent",
    "sim",
    "lab",
    "rehearsal",
    "cli",
  ],
  rehearsal: [
    ...["core", "membership", "policies", "observe", "node", "transport", "agent", "sim", "lab"],
    ...["rehearsal", "dashboard/page-files.ts"],
  ],
  testing: [
    "core",
    "membership",
    "policies",
    "node",
    "transport",
    "agent",
    "sim",
    "lab",
    "testing",
  ],
};

export const importTable: Rule = (files) => {
  const problems: string[] = [];
  for (const { path, imports } of files) {
    const allowed = MAY_IMPORT[folderOf(path)];
    if (allowed === undefined) continue;
    for (const { target, line } of imports) {
      if (target === undefined) continue;
      if (allowed.includes(folderOf(target)) || allowed.includes(target)) continue;
      problems.push(
        `${path}:${line}: must not import ${target}: ${folderOf(path)} may import ` +
          `${allowed.join(", ")}; take what it needs as a seam or a parameter`,
      );
    }
  }
  return problems;
};

/** A subfolder may import only those of earlier groups. */
const SUBFOLDER_ORDER: Readonly<Record<string, string>> = {
  core:
    "bytes collections dns rate ring tls trust < http schema < http2 stream < link < router < " +
    "inbound outbound < actors memory",
  policies:
    "documents < limits network routes < access faults gateways < services < " +
    "egress privacy requirements review",
  agent:
    "actors queries registrations < config < client policies telemetry < identity < listeners < " +
    "names threads < capture < kubernetes < observe < audit < api < daemon < embedded",
};

/** Undefined for a file at the top of its folder. */
function subfolderOf(path: string): string | undefined {
  const [, subfolder, ...rest] = path.split("/");
  return rest.length === 0 ? undefined : subfolder;
}

/** Type imports count, too: they tie a folder to another just as much. */
export const subfolderOrder: Rule = (files) =>
  files.flatMap(({ path, imports }) => {
    const order = SUBFOLDER_ORDER[folderOf(path)];
    const own = subfolderOf(path);
    if (order === undefined || own === undefined) return [];
    const groups = order.split(" < ").map((group) => group.split(" "));
    const rankOf = (subfolder: string) => groups.findIndex((group) => group.includes(subfolder));
    if (rankOf(own) < 0) return [`${path}: give ${own} a place in the order of ${folderOf(path)}`];
    return imports.flatMap(({ target, line }) => {
      if (target === undefined || folderOf(target) !== folderOf(path)) return [];
      const other = subfolderOf(target) ?? own;
      if (other === own || rankOf(other) < rankOf(own)) return [];
      return [`${path}:${line}: must not import ${target}: ${other} does not come before ${own}`];
    });
  });

/** The table of kinds imports the code of every kind, so the reverse would close a circle. */
export const kindsUseTheirSchemas: Rule = (files) =>
  files.flatMap(({ path, imports }) => {
    if (folderOf(path) !== "policies" || subfolderOf(path) === undefined) return [];
    return imports
      .filter(({ target }) => target === "policies/kinds.ts")
      .map(({ line }) => `${path}:${line}: use the kind's own schema, not the table of kinds`);
  });

/** A module that picks from all parts of the agent hides what it needs. */
export const partsStayInDaemon: Rule = (files) =>
  files.flatMap(({ path, imports }) => {
    if (folderOf(path) !== "agent" || path.startsWith("agent/daemon/")) return [];
    return imports
      .filter(({ target }) => target === "agent/daemon/parts.ts")
      .map(({ line }) => `${path}:${line}: declare the options that it needs, not AgentParts`);
  });

const DAEMON_FILES_MAX = 20;

/** The daemon only assembles; what decides something belongs to the folder of its subject. */
export const daemonStaysSmall: Rule = (files) => {
  const { length } = files.filter(({ path }) => path.startsWith("agent/daemon/"));
  if (length <= DAEMON_FILES_MAX) return [];
  const remedy = "move one to the folder of its subject";
  return [`agent/daemon: ${length} files, and the limit is ${DAEMON_FILES_MAX}; ${remedy}`];
};

/** What the pure folders and the simulator must not use, and what they use instead. */
const AMBIENT: Readonly<Record<string, string>> = {
  Date: "the `now` argument, or Clock.wall() for leases and certificates",
  performance: "the `now` argument",
  setTimeout: "nextDeadline(), or Clock.at() on the data path",
  setInterval: "nextDeadline(), or Clock.at() on the data path",
  setImmediate: "nextDeadline(), or Clock.at() on the data path",
  queueMicrotask: "an effect on `out`",
  process: "a seam or the configuration",
  globalThis: "a seam",
  crypto: "the injected Random, Signer or Verifier",
  console: "an effect on `out`",
  Promise: "an effect on `out`",
  EventEmitter: "an effect on `out`",
  EventTarget: "an effect on `out`",
  fetch: "a seam",
  Intl: "plain comparison: locales differ between nodes",
  WeakRef: "a bounded collection: garbage collection is not reproducible",
  FinalizationRegistry: "a bounded collection: garbage collection is not reproducible",
};

const AMBIENT_MEMBERS: Readonly<Record<string, string>> = {
  "Math.random": "the injected Random",
};
const LOCALE_MEMBER = /\.(?:localeCompare|toLocale\w+)$/;

export const pureFolders: Rule = (files) => {
  const problems: string[] = [];
  for (const file of files) {
    if (!PURE.includes(folderOf(file.path)) && folderOf(file.path) !== "sim") continue;
    const add = (line: number, what: string, instead: string) =>
      problems.push(`${file.path}:${line}: ${what} is banned here; use ${instead}`);
    for (const { text, line } of file.references) {
      const instead = Object.hasOwn(AMBIENT, text) ? AMBIENT[text] : undefined;
      if (instead !== undefined) add(line, text, instead);
    }
    for (const { text, line } of file.members) {
      const instead = Object.hasOwn(AMBIENT_MEMBERS, text) ? AMBIENT_MEMBERS[text] : undefined;
      if (instead !== undefined) add(line, text, instead);
      if (LOCALE_MEMBER.test(text)) add(line, text, "plain comparison: locales differ");
    }
    for (const { text, line } of file.asyncs) add(line, text, "an effect on `out` and a new input");
    for (const { specifier, target, line } of file.imports) {
      if (target !== undefined || isPackageAllowed(file.path, specifier)) continue;
      add(line, `importing ${specifier}`, "a seam of core/seams.ts that transport/ implements");
    }
  }
  return problems;
};

/** Packages that compute and touch nothing, each known to one file alone. */
const PURE_PACKAGES: Readonly<Record<string, string>> = {
  "core/codec.ts": "msgpackr",
  "core/dns/message.ts": "dns-packet",
  "core/trust/sha256.ts": "@noble/hashes/sha2.js",
  "policies/documents/pattern.ts": "re2js",
};

function isPackageAllowed(path: string, specifier: string): boolean {
  return PURE_PACKAGES[path] === specifier;
}

/** Packages that only some folders may know. */
const GUESTS: readonly { readonly name: RegExp; readonly folders: readonly string[] }[] = [
  { name: /^(?:libp2p|@libp2p\/.*|@multiformats\/.*)$/, folders: ["transport", "test", "bench"] },
  { name: /^sodium-native$/, folders: ["transport", "test", "bench"] },
  { name: /^koffi$/, folders: ["transport"] },
  { name: /^msgpackr$/, folders: ["core", "bench"] },
  { name: /^dns-packet$/, folders: ["core", "test"] },
];

export const guests: Rule = (files) =>
  files.flatMap(({ path, imports }) =>
    imports.flatMap(({ specifier, line }) => {
      const guest = GUESTS.find(({ name }) => name.test(specifier));
      if (guest === undefined || guest.folders.includes(folderOf(path))) return [];
      if (isPackageAllowed(path, specifier)) return [];
      return [`${path}:${line}: ${specifier} may only be imported in ${guest.folders.join(", ")}`];
    }),
  );

export const shortFunctions: Rule = (files) =>
  files.flatMap(({ path, functions }) => {
    // A describe block holds many tests; its length says nothing.
    if (path.endsWith(".test.ts")) return [];
    return functions
      .filter(({ lineCount }) => lineCount >= FUNCTION_LINES_MAX)
      .map(({ text, line, lineCount }) => {
        const limit = `keep functions below ${FUNCTION_LINES_MAX}`;
        return `${path}:${line}: ${text} has ${lineCount} lines; ${limit}`;
      });
  });

/** Not a rule: what to look at when a file is changed next. */
export const longFiles: Rule = (files) =>
  files
    .filter(({ lineCount }) => lineCount > FILE_LINES_USUAL)
    .map(({ path, lineCount }) => `${path}: ${lineCount} lines; is there a second idea in it?`);

export const plainLiterals: Rule = (files) =>
  files.flatMap(({ path, literalSpreads }) =>
    literalSpreads.map(({ line }) => `${path}:${line}: write these properties one by one`),
  );

/** Read by people and tools, and not imported by anything. */
const ENTRY_POINTS = new Set([
  ...["index.ts", "testing/index.ts", "agent/daemon.ts", "vitest.config.ts", "dashboard/build.ts"],
  ...["test/integration/actor-host.ts", "test/integration/calling-service.ts"],
  ...[
    "test/support/packaged-command.ts",
    "test/support/seed-properties.ts",
    "test/fidelity/shop.ts",
  ],
  ...["test/programs/install.ts", "test/programs/report.ts"],
  ...["test/transport/loop/ending-threads.ts", "test/transport/tls/ending-threads.ts"],
  "transport/storage/writer-thread.ts",
  ...["transport/actor-store/sqlite-thread.ts", "rehearsal/real/stand-in.ts"],
]);
const isEntryPoint = (path: string) => ENTRY_POINTS.has(path) || /\bmain\.tsx?$/.test(path);

/** An export that nothing imports. A type may also be exported because a signature names it. */
export const deadExports: Rule = (files) => {
  const used = new Map<string, Set<string>>();
  for (const { imports } of files) {
    for (const { target, names } of imports) {
      if (target === undefined) continue;
      const known = used.get(target) ?? new Set();
      for (const name of names) known.add(name);
      used.set(target, known);
    }
  }
  return files.flatMap(({ path, exports, references }) => {
    const names = used.get(path);
    if (isEntryPoint(path) || names?.has("*") === true) return [];
    return exports.flatMap(({ name, isType, line }) => {
      const inSignature = isType && references.some(({ text }) => text === name);
      if (name === "*" || names?.has(name) === true || inSignature) return [];
      return [`${path}:${line}: nothing imports ${name}; remove it, or only its export`];
    });
  });
};

/** Files that no other file, script or test uses. */
export const deadFiles: Rule = (files) => {
  const used = new Set(files.flatMap(({ imports }) => imports.map(({ target }) => target)));
  return files.flatMap(({ path }) => {
    const isEntry =
      isEntryPoint(path) || /^(?:bench|examples)\//.test(path) || path.endsWith(".test.ts");
    return isEntry || used.has(path) ? [] : [`${path}: nothing imports this file; remove it`];
  });
};

const UNFINISHED = /\b(?:TODO|FIXME|XXX|HACK)\b/;
const SILENCED = /@ts-(?:ignore|nocheck)\b/;
const NARROWED = /^(?:it|test|describe)\.(?:only|skip|todo|fails)$/;

export const leftovers: Rule = (files) =>
  files.flatMap(({ path, comments, members, anys, references }) => [
    ...comments.flatMap(({ text, line }) => {
      const found = (UNFINISHED.exec(text) ?? SILENCED.exec(text))?.[0];
      return found === undefined ? [] : [`${path}:${line}: ${found}; finish it, or file an issue`];
    }),
    ...members.flatMap(({ text, line }) =>
      NARROWED.test(text) ? [`${path}:${line}: ${text} silences tests; remove it`] : [],
    ),
    ...references.flatMap(({ text, line }) =>
      text === "console" ? [`${path}:${line}: console; report to the caller or to the log`] : [],
    ),
    ...anys.map(({ line }) => `${path}:${line}: the type any; use unknown and look at it`),
  ]);

const KEBAB = /^[a-z0-9]+(?:-[a-z0-9]+)*(?:\.test|\.d)?\.tsx?$/;
const VAGUE = /^(?:utils?|helpers?|common|misc|\w*-?manager)(?:\.test)?\.ts$/;

export const names: Rule = (files) =>
  files.flatMap(({ path, exports }) => {
    const file = path.slice(path.lastIndexOf("/") + 1);
    const problems: string[] = [];
    if (!KEBAB.test(file)) problems.push(`${path}: file names are in kebab-case`);
    if (VAGUE.test(file)) problems.push(`${path}: name the file after what it decides`);
    const whole = exports.find(({ name }) => name === "default");
    if (whole !== undefined) problems.push(`${path}:${whole.line}: export it under a name`);
    return problems;
  });

/** Schemas and reviews are the entries of one table, and are tested through it. */
const ENTERED_THROUGH: Readonly<Record<string, string>> = {
  "policies/documents": "policies/kinds.ts",
  "policies/review": "policies/kinds.ts",
};

/**
 * Every pure file that does something is run by a test of its own folder: the test imports it, or a
 * file of that folder which does. Parts of one machine are tested through the machine.
 */
export const pureFilesAreTested: Rule = (files) => {
  const byPath = new Map(files.map((file) => [file.path, file]));
  const reachedFrom = new Map<string, Set<string>>();
  const reached = (folder: string) => {
    const known = reachedFrom.get(folder);
    if (known !== undefined) return known;
    const seen = new Set<string>();
    const waiting = files.filter(
      ({ path }) => path.startsWith(`test/${folder}/`) && path.endsWith(".test.ts"),
    );
    for (let file = waiting.pop(); file !== undefined; file = waiting.pop()) {
      for (const { target, typeOnly } of file.imports) {
        if (target === undefined || typeOnly || seen.has(target)) continue;
        seen.add(target);
        const next = byPath.get(target);
        const near =
          target.startsWith(`${folder}/`) ||
          isFixtureOf(folder, target) ||
          ENTERED_THROUGH[folder] === target;
        if (next !== undefined && near) waiting.push(next);
      }
    }
    reachedFrom.set(folder, seen);
    return seen;
  };
  return files.flatMap(({ path, functions }) => {
    if (!PURE.includes(folderOf(path)) || functions.length === 0) return [];
    if (reached(path.slice(0, path.lastIndexOf("/"))).has(path)) return [];
    return [`${path}: no unit test runs it; write test/${path.replace(/\.ts$/, ".test.ts")}`];
  });
};

/** Sibling folders share the fixtures that lie directly in their parent's tests. */
function isFixtureOf(folder: string, path: string): boolean {
  return (
    path.startsWith(`test/${folder}/`) || `test/${folder}`.startsWith(`${posix.dirname(path)}/`)
  );
}

/** Compares the catalogue of errors with the table rows of docs/reference/errors.md. */
export function errorsAreDocumented(codes: readonly string[], document: string): string[] {
  const rows = [...document.matchAll(/^\| `([a-z_]+)` \|/gm)].map(([, code]) => code as string);
  return [
    ...codes
      .filter((code) => !rows.includes(code))
      .map((code) => `docs/reference/errors.md: ${code} of core/errors.ts has no row`),
    ...rows
      .filter((code) => !codes.includes(code))
      .map((code) => `docs/reference/errors.md: ${code} is not in core/errors.ts`),
    ...rows
      .filter((code, at) => rows.indexOf(code) !== at)
      .map((code) => `docs/reference/errors.md: ${code} has two rows`),
  ];
}

/** Rows of docs/reference/limits.md that name no constant of the code and no field of `settings`. */
export function limitsExist(
  files: readonly SourceFile[],
  settings: readonly string[],
  document: string,
): string[] {
  const known = new Set(settings);
  for (const { constants } of files) for (const { text } of constants) known.add(text);
  return [...document.matchAll(/^\| `(\w+)` \|/gm)]
    .map(([, name]) => name as string)
    .filter((name) => !known.has(name))
    .map((name) => `docs/reference/limits.md: ${name} is no bound of the code`);
}
