/** Prefixes match whole path elements: /abc is a prefix of /abc/d, but not of /abcd. */
import { asciiTarget } from "../../core/http/syntax.ts";
import type { PathModifier } from "../documents/filters.ts";

const SLASH = 47;

/**
 * A trailing "/" is ignored: "/abc/" and "/abc" are the same prefix, and "/" is the empty prefix.
 */
export function normalPrefix(value: string): string {
  let end = value.length;
  while (end > 0 && value.charCodeAt(end - 1) === SLASH) end -= 1;
  return value.slice(0, end);
}

/** Returns the rewritten target of a request that matched `prefix`, with its original query. */
export function modifiedTarget(target: string, prefix: string, modifier: PathModifier): string {
  const mark = target.search(/[?#]/);
  const path = mark < 0 ? target : target.slice(0, mark);
  const query = mark < 0 ? "" : target.slice(mark);
  return modifiedPath(path, prefix, modifier) + query;
}

function modifiedPath(path: string, prefix: string, modifier: PathModifier): string {
  if (modifier.type === "ReplaceFullPath") return rooted(modifier.replaceFullPath ?? "");
  // The prefix has matched the escapes of raw bytes.
  const rest = (prefix.includes("%") ? asciiTarget(path) : path).slice(normalPrefix(prefix).length);
  const replacement = normalPrefix(modifier.replacePrefixMatch ?? "");
  return rooted(replacement + rest);
}

function rooted(path: string): string {
  return path.charCodeAt(0) === SLASH ? path : `/${path}`;
}
