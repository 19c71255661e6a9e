/**
 * Parses the agent's YAML file into settings and declared registrations. All errors are reported at
 * once, with file, line and column. Durations, addresses and names must be strings, as on the
 * command line: a number in their place is an error, not converted.
 */
import { readFileSync, statSync } from "node:fs";
import { dirname } from "node:path";
import {
  isAlias,
  isMap,
  isScalar,
  isSeq,
  LineCounter,
  type Node,
  parseDocument,
  type YAMLMap,
} from "yaml";
import { decodeFileText } from "../../core/file-text.ts";
import { closest } from "../../core/schema/closest.ts";
import { kindOf } from "../registrations/fields.ts";
import type { Registration } from "../registrations/registration.ts";
import { readDeclared } from "./declared.ts";
import type { Given, GivenText } from "./given.ts";
import { SETTING_KEYS, SETTINGS, type SettingKey } from "./settings.ts";
import { explainYamlErrors, problemOfEncoding } from "./yaml-errors.ts";

/** Far more than any configuration; prevents a wrong path from filling memory. */
const CONFIG_BYTES_MAX = 1024 * 1024;
const SERVICES_KEY = "services";
/** Keys that only hold anchors, as in Compose files. */
const ANCHORS_PREFIX = "x-";
const LIST = "a list of strings";

export interface ConfigFile {
  readonly given: Given;
  readonly services: readonly Registration[];
  /** Each starts with its position in the file. */
  readonly problems: readonly string[];
}

export function readConfigFile(path: string): ConfigFile {
  let text: string;
  try {
    if (statSync(path).size > CONFIG_BYTES_MAX) return failed(`${path}: is larger than 1 MiB`);
    text = decodeFileText(readFileSync(path));
  } catch (cause) {
    const { code, message } = cause as NodeJS.ErrnoException;
    return failed(
      code === "ENOENT"
        ? `${path}: file not found; correct or remove --config`
        : `${path}: cannot be read: ${message}`,
    );
  }
  return readConfigText(text, path);
}

/** Exported for tests, which need no files this way. */
export function readConfigText(text: string, path: string): ConfigFile {
  const problem = problemOfEncoding(text);
  if (problem !== "") return failed(`${path}: ${problem}`);
  return new YamlReader(text, path).read();
}

function failed(problem: string): ConfigFile {
  return { given: new Map(), services: [], problems: [problem] };
}

/** Locates nodes in a parsed file. */
export interface Places {
  /** "FILE:LINE:COLUMN" of the node. */
  of(node: Node | null | undefined): string;
}

type Mapping = YAMLMap<Node, Node | null>;

class YamlReader implements Places {
  readonly #source: string;
  readonly #path: string;
  readonly #lines = new LineCounter();
  readonly #document: ReturnType<typeof parseDocument>;
  readonly #given = new Map<SettingKey, GivenText[]>();
  readonly #problems: string[] = [];

  constructor(text: string, path: string) {
    this.#source = text;
    this.#path = path;
    this.#document = parseDocument(text, {
      lineCounter: this.#lines,
      prettyErrors: false,
      strict: true,
      merge: true,
    });
  }

  of(node: Node | null | undefined): string {
    return this.#at(node?.range?.[0] ?? 0);
  }

  read(): ConfigFile {
    // An unknown tag is only a warning to the library, but an error here.
    const { errors, warnings } = this.#document;
    for (const { message, offset } of explainYamlErrors(this.#source, [...errors, ...warnings])) {
      this.#problems.push(`${this.#at(offset)}: ${message}`);
    }
    if (this.#problems.length > 0) return this.#result([]);
    const root = this.#document.contents;
    if (root === null || (isScalar(root) && root.value === null)) return this.#result([]);
    if (!isMap<Node, Node | null>(root)) {
      this.#problems.push(`${this.of(root)}: expects KEY: VALUE lines, such as bind: 0.0.0.0:7946`);
      return this.#result([]);
    }
    let services: readonly Registration[] = [];
    for (const [name, { key, value }] of this.#pairsOf(root)) {
      const node = this.#resolve(value);
      const known = SETTING_KEYS.find((candidate) => candidate === name);
      if (known !== undefined) {
        this.#setting(known, node);
      } else if (name === SERVICES_KEY) {
        services = readDeclared(node, this.#document, this, this.#problems);
      } else if (!name.startsWith(ANCHORS_PREFIX)) {
        this.#unknown(name, key);
      }
    }
    return this.#result(services);
  }

  /** The pairs of a map, by name, with those that its merge keys add. `visited` ends cycles. */
  #pairsOf(
    map: Mapping,
    visited = new Set<Mapping>(),
  ): ReadonlyMap<string, Mapping["items"][number]> {
    const pairs = new Map<string, Mapping["items"][number]>();
    visited.add(map);
    for (const pair of map.items) {
      const name: unknown = isScalar(pair.key) ? pair.key.value : "";
      if (typeof name !== "symbol") {
        pairs.set(String(name), pair);
        continue;
      }
      const merged = this.#resolve(pair.value);
      for (const item of isSeq<Node>(merged) ? merged.items : [merged]) {
        const source = this.#resolve(item);
        if (!isMap<Node, Node | null>(source)) {
          this.#problems.push(`${this.of(pair.key)}: << expects the alias of KEY: VALUE lines`);
        } else if (!visited.has(source)) {
          for (const [key, each] of this.#pairsOf(source, visited)) {
            if (!pairs.has(key)) pairs.set(key, each);
          }
        }
      }
    }
    return pairs;
  }

  #result(services: readonly Registration[]): ConfigFile {
    return { given: this.#given, services, problems: this.#problems };
  }

  #at(offset: number): string {
    const { line, col } = this.#lines.linePos(offset);
    return `${this.#path}:${line}:${col}`;
  }

  #unknown(name: string, key: Node): void {
    const meant = closest(name, [...SETTING_KEYS, SERVICES_KEY]);
    const flag = SETTING_KEYS.find((candidate) => SETTINGS[candidate].flag === name);
    const advice = flag ?? meant;
    const hint = advice === undefined ? "" : `; did you mean "${advice}"?`;
    this.#problems.push(`${this.of(key)}: unknown key "${name}"${hint}`);
  }

  #resolve(node: Node | null): Node | null {
    return isAlias(node) ? (node.resolve(this.#document) ?? null) : node;
  }

  #setting(key: SettingKey, node: Node | null): void {
    if (node === null || (isScalar(node) && node.value === null)) {
      const advice = "remove the line to use the default";
      this.#problems.push(`${this.of(node)}: ${key} has no value; ${advice}`);
      return;
    }
    const { kind, placeholder } = SETTINGS[key];
    switch (kind) {
      case "switch":
        if (isScalar(node) && typeof node.value === "boolean") {
          this.#put(key, node, String(node.value));
        } else {
          this.#wrongType(key, "true or false", node);
        }
        break;
      case "one":
        this.#put(key, node, this.#text(key, node));
        break;
      case "number":
        if (isScalar(node) && (typeof node.value === "number" || isWord(node.value))) {
          this.#put(key, node, String(node.value));
        } else {
          this.#wrongType(key, placeholder, node);
        }
        break;
      case "many":
        this.#many(key, node);
        break;
      case "pairs":
        this.#pairs(key, node);
        break;
      default:
        kind satisfies never;
    }
  }

  #text(key: string, given: Node): string | undefined {
    const node = this.#resolve(given) ?? given;
    if (isScalar(node) && typeof node.value === "string") return node.value;
    this.#wrongType(key, "a string", node);
    return undefined;
  }

  #many(key: SettingKey, node: Node): void {
    if (isSeq<Node>(node)) {
      this.#given.set(key, []);
      for (const item of node.items) this.#put(key, item, this.#text(key, item));
    } else {
      this.#wrongType(key, LIST, node);
    }
  }

  #pairs(key: SettingKey, node: Node): void {
    if (!isMap<Node, Node | null>(node)) {
      this.#wrongType(key, "KEY: VALUE lines", node);
      return;
    }
    this.#given.set(key, []);
    for (const [name, pair] of this.#pairsOf(node)) {
      const value = pair.value === null ? "" : this.#text(`${key}.${name}`, pair.value);
      this.#put(key, pair.key, value === undefined ? undefined : `${name}=${value}`);
    }
  }

  #put(key: SettingKey, node: Node, text: string | undefined): void {
    if (text === undefined) return;
    const texts = this.#given.get(key) ?? [];
    texts.push({ text, place: `${this.of(node)}: ${key}`, folder: dirname(this.#path) });
    this.#given.set(key, texts);
  }

  #wrongType(key: string, wanted: string, node: Node): void {
    const value: unknown = isScalar(node) ? node.value : isSeq(node) ? [] : {};
    const remedy = isScalar(node) ? remedyFor(wanted, node.source ?? String(node.value)) : "";
    this.#problems.push(
      `${this.of(node)}: ${key}: expects ${wanted}, found ${kindOf(value)}${remedy}`,
    );
  }
}

/** How to write the same value with the right type. */
function remedyFor(wanted: string, source: string): string {
  if (wanted === "a string") return `; put it in quotes: "${source}"`;
  return wanted === LIST ? `; put it in brackets: ["${source}"]` : "";
}

/** For settings that also take a word, such as `auto`. A number in quotes is none. */
function isWord(value: unknown): value is string {
  return typeof value === "string" && Number.isNaN(Number(value));
}
