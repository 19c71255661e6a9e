/**
 * Removes private data from debug bundles. Each address is replaced by a numbered name, the same one
 * everywhere; request paths, queries and anything that looks like a secret are left out. Names of nodes and
 * services remain, because a bundle makes no sense without them.
 */
import { isIP } from "node:net";
import { getOrCreate } from "../core/collections/maps.ts";
import { isLoopback } from "../transport/addresses.ts";

const LEFT_OUT = "(removed)";
const SECRET_NAME = /pass|secret|token|credential|authorization|cookie|private/i;
const SECRET_TEXT = /\b(pass(?:word)?|secret|token|authorization|cookie)(["']?\s*[=:]\s*)\S+/gi;
/** Fields whose content comes from the client. */
const REQUEST_FIELDS: ReadonlySet<string> = new Set(["path", "authority", "key", "remote"]);
/** The errors of routes and access policies quote the request. */
const QUOTED_PATH = /\b([A-Z]+) \/\S*/g;
const ADDRESS =
  /(?<![\w.:])(?:\d{1,3}(?:\.\d{1,3}){3}|\[?[0-9a-f]{0,4}(?::[0-9a-f]{0,4}){2,7}\]?)/gi;

export class Redaction {
  readonly #names = new Map<string, string>();

  /** A copy of plain data. */
  of(value: unknown, name = ""): unknown {
    if (typeof value === "string") {
      const isHidden = SECRET_NAME.test(name) || REQUEST_FIELDS.has(name);
      if (name === "errorMessage") return this.text(value.replace(QUOTED_PATH, `$1 ${LEFT_OUT}`));
      return isHidden && value !== "" ? LEFT_OUT : this.text(value);
    }
    if (Array.isArray(value)) return value.map((item) => this.of(item, name));
    if (typeof value !== "object" || value === null) return value;
    const entries = Object.entries(value).map(([key, field]) => [
      this.text(key),
      this.of(field, key),
    ]);
    return Object.fromEntries(entries);
  }

  text(text: string): string {
    return text
      .replace(ADDRESS, (found) => this.#nameOf(found))
      .replace(SECRET_TEXT, (_found, what: string, sign: string) => `${what}${sign}${LEFT_OUT}`)
      .replace(/\?[^\s"]*=[^\s"]*/g, "");
  }

  #nameOf(found: string): string {
    const address = found.replace(/^\[|\]$/g, "");
    if (isIP(address) === 0 || isLoopback(address) || /^[0.:]+$/.test(address)) return found;
    return getOrCreate(this.#names, address, () => `address-${this.#names.size + 1}`);
  }
}
