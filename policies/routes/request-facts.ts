/** The properties of a request that matches use. Each is read lazily, and only once. */
import { decodedText } from "../../core/http/syntax.ts";
import type { RoutedRequest } from "../../core/router/routing.ts";

export class RequestFacts {
  readonly request: RoutedRequest;
  readonly path: string;
  /** The position of the query; -1 without one. */
  readonly #mark: number;
  /** Without a fragment, which few clients send. */
  readonly #target: string;
  #query: Map<string, string> | undefined;

  /** `path` replaces that of the request. */
  constructor(request: RoutedRequest, path?: string) {
    this.request = request;
    const fragment = request.target.indexOf("#");
    const target = fragment < 0 ? request.target : request.target.slice(0, fragment);
    this.#target = target;
    this.#mark = target.indexOf("?");
    this.path = path ?? (this.#mark < 0 ? target : target.slice(0, this.#mark));
  }

  /** Returns a header by its lower-case name. Multiple lines are joined to one list. */
  header(name: string): string | undefined {
    const { fields, header } = this.request;
    if (header !== undefined) return header(name);
    let found: string | undefined;
    for (let at = 0; at < fields.length; at += 2) {
      const field = fields[at] as string;
      // Comparing the lengths first rules out most names.
      if (field.length !== name.length || field.toLowerCase() !== name) continue;
      const value = fields[at + 1] as string;
      found = found === undefined ? value : `${found},${value}`;
    }
    return found;
  }

  /** Returns the first value of a parameter. */
  query(name: string): string | undefined {
    if (this.#mark < 0) return undefined;
    if (this.#query === undefined) {
      this.#query = new Map();
      for (const part of this.#target.slice(this.#mark + 1).split("&")) {
        const equals = part.indexOf("=");
        const key = decoded(equals < 0 ? part : part.slice(0, equals));
        if (part === "" || this.#query.has(key)) continue;
        this.#query.set(key, equals < 0 ? "" : decoded(part.slice(equals + 1)));
      }
    }
    return this.#query.get(name);
  }
}

function decoded(text: string): string {
  const spaced = decodedText(text).replaceAll("+", " ");
  if (!spaced.includes("%")) return spaced;
  try {
    return decodeURIComponent(spaced);
  } catch {
    return spaced;
  }
}
