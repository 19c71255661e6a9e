/**
 * The ways in which a server may interpret a path. Some decode %2F, some merge slashes, and some
 * resolve dot segments or drop parameters after ";". A request is only admitted if every
 * interpretation would be, so that no rule can be bypassed with a different spelling of the path.
 *
 * With "..", there would be too many: "/a//../b" is "/a/b" or "/b", depending on whether the server
 * merges slashes first. No honest client sends such a path.
 */

const PLAIN = /^[^%\\;]*$/;
const DOTS_OR_SLASHES = /\/(?:\/|\.{1,2}(?:\/|$))/;
const PARENT = /\/\.\.(?:[;/]|$)/;
/** The maximum number of times to decode; no server decodes a path more often. */
const DECODINGS_MAX = 3;

/**
 * Returns one interpretation, or two if they differ; none if there may be more. `target`: path and
 * query.
 */
export function readingsOf(target: string): readonly string[] {
  const query = target.indexOf("?");
  const path = query < 0 ? target : target.slice(0, query);
  // Some servers end the path there, and others do not.
  if (path.includes("#")) return [];
  if (PLAIN.test(path) && !DOTS_OR_SLASHES.test(path)) return [path];
  const text = fullyDecoded(path);
  const isPlain = PLAIN.test(path) && !path.includes("//");
  if (!isPlain && PARENT.test(text)) return [];
  const literal = decoded(path);
  const resolved = resolve(text);
  return literal === resolved ? [literal] : [literal, resolved];
}

/** The path as seen by a server that only decodes. */
function decoded(path: string): string {
  try {
    return decodeURIComponent(path);
  } catch {
    return path.replace(/%[0-9a-f]{2}/gi, (code) =>
      String.fromCharCode(Number.parseInt(code.slice(1), 16)),
    );
  }
}

/** With slashes only. */
function fullyDecoded(path: string): string {
  let text = path;
  for (let round = 0; round < DECODINGS_MAX && text.includes("%"); round += 1) text = decoded(text);
  return text.replaceAll("\\", "/");
}

/** The path as seen by a server that also normalizes everything that can be normalized. */
function resolve(text: string): string {
  const kept: string[] = [];
  const segments = text.split("/");
  for (const [at, segment] of segments.entries()) {
    const parameters = segment.indexOf(";");
    const name = parameters < 0 ? segment : segment.slice(0, parameters);
    const isLast = at === segments.length - 1;
    if (name === "..") kept.pop();
    if (name !== "" && name !== "." && name !== "..") kept.push(name);
    else if (isLast) kept.push("");
  }
  return `/${kept.join("/")}`;
}
