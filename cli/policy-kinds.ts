/** Kinds as people type them: httproute, httproutes or HTTPRoute. */
import { closest } from "../core/schema/closest.ts";
import { API_VERSIONS } from "../policies/kinds.ts";
import { usageError } from "./command.ts";

export function readKind(text: string): { readonly kind: string; readonly apiVersion: string } {
  const lower = text.toLowerCase();
  const found = Object.entries(API_VERSIONS).find(([kind]) =>
    [kind, `${kind}s`, `${kind}es`].some((form) => form.toLowerCase() === lower),
  );
  if (found !== undefined) return { kind: found[0], apiVersion: found[1] };
  const kinds = Object.keys(API_VERSIONS);
  const meant = closest(text, kinds);
  const hint = meant === undefined ? `known: ${kinds.join(", ")}` : `did you mean ${meant}?`;
  throw usageError(`"${text}" is not a kind of policy; ${hint}`);
}
