/** Reads a path that is written in the syntax of another tool: here, only "*" is special. */

/** "/.*" also is the wildcard for hidden files. */
const HIDDEN_FILES = /^\*?\/\.\*$/;
const REGULAR_EXPRESSION = /\.[*+]|[[\]{}|^]|\$$/;
const PLACEHOLDER = /\{[^{}]*\}|(?<=\/):[^/]+/g;
const GROUP = /\([^()]*\)|\{[^{}]*\}/g;

/**
 * Returns a pattern that covers at least the paths that the author of `pattern` meant; `pattern`
 * itself if there is no doubt about it.
 */
export function meantPath(pattern: string): string {
  const plain = withoutExpressions(pattern).replace(PLACEHOLDER, "*");
  return decoded(plain)
    .replace(/\/{2,}/g, "/")
    .replace(/\*\*\/(?=.)/g, "*")
    .replace(/\*{2,}/g, "*");
}

function withoutExpressions(pattern: string): string {
  if (!REGULAR_EXPRESSION.test(pattern) || HIDDEN_FILES.test(pattern)) return pattern;
  // The alternatives need not have a common beginning.
  if (pattern.replace(GROUP, "").includes("|")) return "*";
  return pattern
    .replace(/\$$/, "")
    .replace(/\.[*+]|(?<=\/)\{[^{}]*\}/g, "*")
    .replace(/.\{[0-9,]+\}.*|[([{^].*/, "*");
}

/** Requests are compared after decoding. "*" stands in for what a pattern cannot contain. */
function decoded(pattern: string): string {
  return pattern.replace(/(?:%[0-9a-f]{2})+/gi, (codes) => {
    try {
      return decodeURIComponent(codes).replace(/[?#\s\\%]/g, "*");
    } catch {
      return "*";
    }
  });
}
