/**
 * Replaces the paths and header values in policies. Equal texts get equal pseudonyms, and paths keep
 * their prefixes, so routes decide as before, and policies that are tried later fit the captured ones.
 */
import { createHmac } from "node:crypto";
import type { PolicyObject } from "../../core/policy.ts";
import { isRecord } from "../../core/trust/fields.ts";

const PATH_FIELDS = ["paths", "replaceFullPath", "replacePrefixMatch"];
const VALUE_LISTS = ["headers", "queryParams", "set", "add"];
const PATTERN = "RegularExpression";
const DIGITS = 8;

export class Pseudonyms {
  readonly #key: string;

  constructor(key: string) {
    this.#key = key;
  }

  /** Annotations may repeat the whole object, so they are dropped. */
  policy({ metadata, spec, status: _, ...rest }: PolicyObject): PolicyObject {
    const { name, namespace, labels } = metadata as Readonly<Record<string, unknown>>;
    const kept = Object.entries({ name, namespace, labels }).filter(([, value]) => value);
    const content = spec === undefined ? {} : { spec: this.#replace(spec, "") };
    return { ...rest, metadata: Object.fromEntries(kept), ...content };
  }

  #word(text: string): string {
    return `x${createHmac("sha256", this.#key).update(text).digest("hex").slice(0, DIGITS)}`;
  }

  /** Wildcards and the parameters of templates stay. */
  #path(path: string): string {
    return path.replace(/\{[^/]*\}|[^/*]+/g, (part) =>
      part[0] === "{" ? "{id}" : this.#word(part),
    );
  }

  /** A pattern cannot be carried over, so it becomes one text that stands for all that it matches. */
  #match(match: Readonly<Record<string, unknown>>, isPath: boolean): unknown {
    const { type, value } = match;
    if (typeof value !== "string") return this.#replace(match, "");
    if (type !== PATTERN)
      return { ...match, value: isPath ? this.#path(value) : this.#word(value) };
    return { ...match, type: "Exact", value: `${isPath ? "/" : ""}${this.#word(value)}` };
  }

  #replace(value: unknown, field: string): unknown {
    if (Array.isArray(value)) return value.map((item) => this.#replace(item, field));
    if (typeof value === "string") return PATH_FIELDS.includes(field) ? this.#path(value) : value;
    if (!isRecord(value)) return value;
    if (field === "path" || VALUE_LISTS.includes(field))
      return this.#match(value, field === "path");
    const fields = Object.entries(value).map(([name, each]) => [name, this.#replace(each, name)]);
    return Object.fromEntries(fields);
  }
}
