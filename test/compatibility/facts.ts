/** What a program can rely on in an output, as lines of text. A later version must have them all. */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";

/** Programs branch on the values of these fields. Of other fields, only the type counts. */
const WORDS = new Set(
  `status state health protocol type code outcome breaker origin change kind apiVersion name
  namespace service workload agent version weight servicePort source mode`.split(/\s+/),
);

export function factsOf(value: unknown, path = ""): string[] {
  if (Array.isArray(value))
    return [`${path} is a list`, ...value.flatMap((item) => factsOf(item, `${path}[]`))];
  if (value === null) return [`${path} exists`];
  if (typeof value === "object") {
    return Object.entries(value).flatMap(([key, field]) => {
      // Which percentiles describe a captured distribution depends on the measured times.
      const inner = `${path}.${path.endsWith(".time") ? key.replace(/^p[\d.]+$/, "pN") : key}`;
      return [`${inner} exists`, ...factsOf(field, inner)];
    });
  }
  const key = path.slice(path.lastIndexOf(".") + 1);
  // The version of an agent changes, unlike that of an instance, and its id is random.
  // Which findings there are depends on how busy the machine is.
  const isWord =
    WORDS.has(key) &&
    !path.includes(".findings") &&
    !/^(?:\d+\.\d+\.\d+|12D3Koo)/.test(String(value));
  return [isWord ? `${path} = ${JSON.stringify(value)}` : `${path} is a ${typeof value}`];
}

/** Takes Prometheus' text format. */
export function factsOfMetrics(text: string): string[] {
  return text.split("\n").flatMap((line) => {
    if (line.startsWith("#")) return line.startsWith("# TYPE") ? [line] : [];
    const [, name, labels = ""] = /^(\w+)(?:\{(.*)\})? /.exec(line) ?? [];
    if (name === undefined) return [];
    const pairs = [...labels.matchAll(/(\w+)="([^"]*)"/g)].map(([pair, label = ""]) =>
      WORDS.has(label) && label !== "version" ? pair : label,
    );
    return [name, ...pairs.map((label) => `${name}{${label}}`)];
  });
}

/** The names of the files, and the fields of those that are JSON. */
export function factsOfFolder(folder: string): string[] {
  const files = readdirSync(folder, { withFileTypes: true }).filter((entry) => entry.isFile());
  return files.flatMap(({ name }) => [
    name,
    ...factsOf(parsed(readFileSync(join(folder, name), "utf8")), name),
  ]);
}

/** The format, tables, columns and keys of a state database, and the fields of its documents. */
export function factsOfState(dataDir: string): string[] {
  using database = new DatabaseSync(join(dataDir, "state.db"), { readOnly: true });
  const all = (query: string) => database.prepare(query).all();
  const tables = all("SELECT name FROM sqlite_schema WHERE type = 'table'").map(({ name }) =>
    String(name),
  );
  return [
    `format ${all("PRAGMA user_version")[0]?.["user_version"]}`,
    ...tables.flatMap((table) => [
      ...all(`PRAGMA table_info(${table})`).map(
        ({ cid, name }) => `${table}: column ${cid} is ${name}`,
      ),
      ...all(`SELECT * FROM ${table}`).flatMap(({ key, value, document }) => {
        // Only a slow run lasts until the agent tests whether it can write.
        if (key === "written") return [];
        if (table === "facts") return [`fact ${key}`, ...factsOf(parsed(value), `fact ${key}`)];
        return factsOf(parsed(document), table);
      }),
    ]),
  ];
}

export function parsed(text: unknown): unknown {
  try {
    return JSON.parse(String(text));
  } catch {
    return null;
  }
}

export function missingIn(later: Iterable<string>, earlier: Iterable<string>): readonly string[] {
  const known = new Set(later);
  return [...new Set(earlier)].filter((fact) => !known.has(fact));
}
