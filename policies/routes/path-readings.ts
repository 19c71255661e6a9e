/**
 * The ways in which a server may interpret a path. Some decode %2F, some merge slashes, and some
 * resolve dot segments or drop parameters after ";". A request is only admitted if every
 * interpretation would be, so that no rule can be bypassed with a different spelling of the path.
 *
 * With "..", there would be too many: "/a//../b" is "/a/b" or "/b", depending on whether the server
 * merges slashes first. No honest client sends such a path.
 */

import { decodedText } from "../../core/http/syntax.ts";

const PLAIN = /^[^%\\;]*$/;
const DOTS_OR_SLASHES = /\/(?:\/|\.{1,2}(?:\/|$))/;
const PARENT = /\/\.\.(?:[;/]|$)/;
/** A parser of URLs takes "//a/b" for the path "/b" of the host "a". */
const HOST = /^\/[/\\]+[^/\\]*/;
const PARAMETERS = /;[^/]*/g;
/** The escapes of one character in UTF-8, or of a single byte. */
const ESCAPED_CHARACTER =
  /%[cd][\da-f]%[89ab][\da-f]|%e[\da-f](?:%[89ab][\da-f]){2}|%f[0-4](?:%[89ab][\da-f]){3}|%[\da-f]{2}/gi;
/** The maximum number of times to decode; no server decodes a path more often. */
const DECODINGS_MAX = 3;

/**
 * Returns the interpretations that differ; none if there may be more. `target`: path and
 * query.
 */
export function readingsOf(target: string): readonly string[] {
  const query = target.indexOf("?");
  const path = query < 0 ? target : target.slice(0, query);
  // Some servers end the path there, and others do not.
  if (path.includes("#")) return [];
  if (PLAIN.test(path) && !DOTS_OR_SLASHES.test(path)) return [path];
  const isPlain = PLAIN.test(path) && !path.includes("//");
  if (!isPlain && PARENT.test(fullyDecoded(path))) return [];
  const hostless = path.replace(HOST, "");
  const paths = hostless === path ? [path] : [path, hostless || "/"];
  return [...new Set(paths.flatMap(interpretations))];
}

/** From that of a server that only decodes to that of one that normalizes all it can. */
function interpretations(path: string): readonly string[] {
  const literal = decodedPath(path);
  const text = fullyDecoded(path);
  return [literal, resolve(literal), resolve(text), resolve(text.replace(PARAMETERS, ""))];
}

/**
 * The path as seen by a server that only decodes. An invalid escape in one place does not change how
 * the others are read.
 */
export function decodedPath(path: string): string {
  return path.replace(ESCAPED_CHARACTER, (escapes) => {
    const bytes = Buffer.from(escapes.replaceAll("%", ""), "hex");
    return decodedText(bytes.toString("latin1"));
  });
}

/** With slashes only. */
function fullyDecoded(path: string): string {
  let text = path;
  for (let round = 0; round < DECODINGS_MAX && text.includes("%"); round += 1)
    text = decodedPath(text);
  return text.replaceAll("\\", "/");
}

/** Merges slashes and resolves dot segments. */
function resolve(text: string): string {
  const kept: string[] = [];
  const segments = text.split("/");
  for (const [at, name] of segments.entries()) {
    const isLast = at === segments.length - 1;
    if (name === "..") kept.pop();
    if (name !== "" && name !== "." && name !== "..") kept.push(name);
    else if (isLast) kept.push("");
  }
  return `/${kept.join("/")}`;
}
