/** Finds methods and paths in an AccessPolicy that would never match what their author meant. */
import { meantPath } from "../access/meant-path.ts";
import { below, type Field } from "../documents/fields.ts";
import { METHODS } from "../documents/filters.ts";
import { error, type Finding, warning } from "./finding.ts";

/** Registered methods that routes cannot match, such as those of WebDAV. */
export const RARE_METHODS = [
  ...["PROPFIND", "PROPPATCH", "MKCOL", "COPY", "MOVE", "LOCK", "UNLOCK", "REPORT", "SEARCH"],
  ...["QUERY", "PURGE", "LINK", "UNLINK", "MERGE", "ACL", "MKCALENDAR"],
];
/** Shorter names of actor methods, such as "set", resemble an HTTP method by chance. */
const TYPO_LENGTH_MIN = 5;

export function reviewAccess(policy: Field): readonly Finding[] {
  const kinds = below(policy, "spec.targetRefs.*").map(
    ({ value }) => (value as { kind?: string }).kind,
  );
  if (kinds.length > 0 && kinds.every((kind) => kind === "Actor")) return reviewForActors(policy);
  return [
    ...below(policy, "spec.deny.*.paths.*").flatMap((path) => reviewPath(path, error)),
    ...below(policy, "spec.allow.*.paths.*").flatMap((path) => reviewPath(path, warning)),
    ...below(policy, "spec.deny.*.methods.*").flatMap(reviewMethod),
    ...below(policy, "spec.allow.*.methods.*").flatMap(reviewMethod),
  ];
}

/** A call is judged by the actor's method alone, also if it has arrived over HTTP. */
function reviewForActors(policy: Field): readonly Finding[] {
  return ["allow", "deny"].flatMap((list) => [
    ...["path", "port"].flatMap((what) =>
      below(policy, `spec.${list}.*.${what}s`).map(({ path }) => {
        const effect = list === "deny" ? "denies all of them" : "admits none of them";
        return warning(
          path,
          `calls to actors have no ${what}, so this rule ${effect}; use methods`,
        );
      }),
    ),
    ...below(policy, `spec.${list}.*.methods.*`)
      .filter(({ value }) => METHODS.includes(String(value)))
      .map(({ path }) => warning(path, "is an HTTP method; name the methods of the actor instead")),
  ]);
}

function reviewPath({ path, value }: Field, report: typeof error): readonly Finding[] {
  if (typeof value !== "string") return [];
  const meant = meantPath(value);
  if (meant === value) return [];
  const message =
    'is compared with decoded, normalized paths, and only a single "*" is a wildcard; ' +
    `write "${meant}", or list the paths`;
  return [report(path, message)];
}

/** Never an error, because an actor may have a method of any name. */
function reviewMethod({ path, value }: Field): readonly Finding[] {
  if (typeof value !== "string" || value.includes("*")) return [];
  const upper = value.toUpperCase();
  if (METHODS.includes(upper) || RARE_METHODS.includes(upper)) return [];
  const near = METHODS.find((method) => isOneEditApart(method, upper));
  if (value !== upper && (near === undefined || value.length < TYPO_LENGTH_MIN)) return [];
  const remedy = near ?? `one of ${METHODS.join(", ")}`;
  return [warning(path, `is no HTTP method; unless it is the method of an actor, write ${remedy}`)];
}

/** A letter is missing, added, replaced or moved. */
function isOneEditApart(one: string, other: string): boolean {
  const shortened = (word: string) => [
    word,
    ...Array.from(word, (_, at) => word.slice(0, at) + word.slice(at + 1)),
  ];
  const known = shortened(one);
  return shortened(other).some((word) => known.includes(word));
}
