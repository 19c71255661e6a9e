/**
 * Parses the agent's YAML file into settings and declared registrations. All errors are reported at
 * once, with file, line and column. Durations, addresses and names must be strings, as on the
 * command line: a number in their place is an error, not converted.
 */

import { dirname } from "node:path";
import { isMap, isScalar, isSeq, type Node, type YAMLMap } from "yaml";
import { append } from "../../core/collections/maps.ts";
import { closest } from "../../core/schema/closest.ts";
import { typeName } from "../../core/schema/schema.ts";
import type { Registration } from "../registrations/registration.ts";
import { readDeclared } from "./declared.ts";
import type { Given, GivenText } from "./given.ts";
import { readFileText } from "./input-limits.ts";
import { SETTING_KEYS, SETTINGS, type SettingKey } from "./settings.ts";
import { readSingleYaml, type YamlDocument } from "./yaml.ts";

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
    text = readFileText(path, CONFIG_BYTES_MAX);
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
  const { documents, problems, warnings } = readSingleYaml(text, path);
  const [document] = documents;
  // An unknown tag is only a warning in other files, but an error here.
  const errors = [...problems, ...warnings];
  if (document !== undefined && errors.length === 0)
    return new SettingsReader(document, path).read();
  return failed(...errors);
}

function failed(...problems: string[]): ConfigFile {
  return { given: new Map(), services: [], problems };
}

type Mapping = YAMLMap<Node, Node | null>;

class SettingsReader {
  readonly #document: YamlDocument;
  readonly #path: string;
  readonly #given = new Map<SettingKey, GivenText[]>();
  readonly #problems: string[] = [];

  constructor(document: YamlDocument, path: string) {
    this.#document = document;
    this.#path = path;
  }

  read(): ConfigFile {
    const { root } = this.#document;
    if (!isMap<Node, Node | null>(root)) {
      this.#problems.push(
        `${this.#of(root)}: expects KEY: VALUE lines, such as bind: 0.0.0.0:7946`,
      );
      return this.#result([]);
    }
    let services: readonly Registration[] = [];
    for (const [name, { key, value: node }] of pairsOf(root)) {
      const known = SETTING_KEYS.find((candidate) => candidate === name);
      if (known !== undefined) {
        this.#setting(known, node);
      } else if (name === SERVICES_KEY) {
        services = readDeclared(this.#document, this.#problems);
      } else if (!name.startsWith(ANCHORS_PREFIX)) {
        this.#unknown(name, key);
      }
    }
    return this.#result(services);
  }

  #result(services: readonly Registration[]): ConfigFile {
    return { given: this.#given, services, problems: this.#problems };
  }

  #of(node: Node | null): string {
    return this.#document.placeOfNode(node);
  }

  #unknown(name: string, key: Node): void {
    const meant = closest(name, [...SETTING_KEYS, SERVICES_KEY]);
    const flag = SETTING_KEYS.find((candidate) => SETTINGS[candidate].flag === name);
    const advice = flag ?? meant;
    const hint = advice === undefined ? "" : `; did you mean "${advice}"?`;
    this.#problems.push(`${this.#of(key)}: unknown key "${name}"${hint}`);
  }

  #setting(key: SettingKey, node: Node | null): void {
    if (node === null || (isScalar(node) && node.value === null)) {
      const advice = "remove the line to use the default";
      this.#problems.push(`${this.#of(node)}: ${key} has no value; ${advice}`);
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

  #text(key: string, node: Node): string | undefined {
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
    for (const [name, pair] of pairsOf(node)) {
      const value = pair.value === null ? "" : this.#text(`${key}.${name}`, pair.value);
      this.#put(key, pair.key, value === undefined ? undefined : `${name}=${value}`);
    }
  }

  #put(key: SettingKey, node: Node, text: string | undefined): void {
    if (text === undefined) return;
    const place = `${this.#of(node)}: ${key}`;
    append(this.#given, key, { text, place, folder: dirname(this.#path) });
  }

  #wrongType(key: string, wanted: string, node: Node): void {
    const value: unknown = isScalar(node) ? node.value : isSeq(node) ? [] : {};
    const remedy = isScalar(node) ? remedyFor(wanted, node.source ?? String(node.value)) : "";
    this.#problems.push(
      `${this.#of(node)}: ${key}: expects ${wanted}, found ${kindOf(value)}${remedy}`,
    );
  }
}

/** The pairs of a map, by name, with those that its merge keys add. */
function pairsOf(map: Mapping): ReadonlyMap<string, Mapping["items"][number]> {
  const pairs = new Map<string, Mapping["items"][number]>();
  for (const pair of map.items) {
    const name: unknown = isScalar(pair.key) ? pair.key.value : "";
    if (typeof name !== "symbol") {
      pairs.set(String(name), pair);
      continue;
    }
    for (const source of isSeq(pair.value) ? pair.value.items : [pair.value]) {
      for (const [key, each] of pairsOf(source as Mapping))
        if (!pairs.has(key)) pairs.set(key, each);
    }
  }
  return pairs;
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

function kindOf(value: unknown): string {
  if (typeof value !== "number") return value === null ? "null" : typeName(value);
  return Number.isInteger(value) ? "a whole number" : `the number ${value}`;
}
