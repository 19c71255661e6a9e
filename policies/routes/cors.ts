/**
 * Implements CORS (Fetch Standard): answers preflight requests, and adds headers to the responses
 * of instances, so that pages from allowed origins can read them.
 */

import type { HeaderEdit } from "../../core/http/header-edits.ts";
import type { RawHeaders } from "../../core/http/message.ts";
import type { CorsFilter } from "../documents/filters.ts";
import type { RequestFacts } from "./request-facts.ts";

const MAX_AGE_DEFAULT_S = 5;
/** Browsers send these without a preflight, so there is no point in refusing them there. */
const ALWAYS_ALLOWED = ["GET", "HEAD", "POST"];
const DEFAULT_PORTS: Readonly<Record<string, string>> = { http: ":80", https: ":443" };

interface Origin {
  readonly scheme: string;
  readonly host: string;
  readonly port: string;
}

export class Cors {
  readonly #filter: CorsFilter;
  readonly #origins: readonly Origin[];
  readonly #isOpen: boolean;

  constructor(filter: CorsFilter) {
    this.#filter = filter;
    const { allowOrigins = [] } = filter;
    this.#isOpen = allowOrigins.includes("*");
    this.#origins = allowOrigins.flatMap((text) => readOrigin(text) ?? []);
  }

  /** Returns the response fields for a preflight; undefined if the request is not one. */
  preflight(facts: RequestFacts): RawHeaders | undefined {
    const origin = facts.header("origin");
    const method = facts.header("access-control-request-method");
    if (facts.request.method !== "OPTIONS" || origin === undefined || method === undefined) {
      return undefined;
    }
    if (!this.#isAllowed(origin)) return [];
    const { allowMethods = [], allowHeaders = [], maxAge = MAX_AGE_DEFAULT_S } = this.#filter;
    const methods = allowMethods.includes("*") ? method : this.#methods(allowMethods, method);
    const asked = facts.header("access-control-request-headers");
    const headers = allowHeaders.includes("*") ? asked : allowHeaders.join(", ");
    return [
      ...this.#common(origin),
      ...(methods === "" ? [] : ["access-control-allow-methods", methods]),
      ...(headers === undefined || headers === "" ? [] : ["access-control-allow-headers", headers]),
      ...["access-control-max-age", String(maxAge)],
    ];
  }

  /** Returns the fields to add to an instance's response; none if the origin is not allowed. */
  edits(facts: RequestFacts): readonly HeaderEdit[] {
    const origin = facts.header("origin");
    if (origin === undefined || !this.#isAllowed(origin)) return [];
    const fields = this.#common(origin);
    const edits: HeaderEdit[] = [];
    for (let at = 0; at < fields.length; at += 2) {
      const [name = "", value = ""] = [fields[at], fields[at + 1]];
      edits.push({ kind: name === "vary" ? "add" : "set", name, value });
    }
    return edits;
  }

  #methods(allowed: readonly string[], asked: string): string {
    const isImplied = ALWAYS_ALLOWED.includes(asked) && !allowed.includes(asked);
    return (isImplied ? [...allowed, asked] : allowed).join(", ");
  }

  #common(origin: string): string[] {
    const { allowCredentials = false, exposeHeaders = [] } = this.#filter;
    const isForAll = this.#isOpen && !allowCredentials;
    const exposed = exposeHeaders.filter((name) => name !== "*" || !allowCredentials).join(", ");
    return [
      ...["access-control-allow-origin", isForAll ? "*" : origin],
      ...(isForAll ? [] : ["vary", "origin"]),
      ...(allowCredentials ? ["access-control-allow-credentials", "true"] : []),
      ...(exposed === "" ? [] : ["access-control-expose-headers", exposed]),
    ];
  }

  #isAllowed(text: string): boolean {
    if (this.#isOpen) return true;
    const origin = readOrigin(text);
    if (origin === undefined) return false;
    return this.#origins.some(
      ({ scheme, host, port }) =>
        scheme === origin.scheme && port === origin.port && hostFits(host, origin.host),
    );
  }
}

function readOrigin(text: string): Origin | undefined {
  const found = /^([a-z][a-z0-9+.-]*):\/\/([^/:]+|\[[^\]]+\])(:[0-9]+)?$/.exec(text.toLowerCase());
  if (found === null) return undefined;
  const [, scheme = "", host = "", port] = found;
  return { scheme, host, port: port ?? DEFAULT_PORTS[scheme] ?? "" };
}

/** "*" matches any characters, including dots. */
function hostFits(pattern: string, host: string): boolean {
  const star = pattern.indexOf("*");
  if (star < 0) return pattern === host;
  const [start, end] = [pattern.slice(0, star), pattern.slice(star + 1)];
  return host.length > start.length + end.length && host.startsWith(start) && host.endsWith(end);
}
