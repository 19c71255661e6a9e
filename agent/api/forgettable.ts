/** Finds the member to which `grapevine forget` refers. */
import { GrapevineError } from "../../core/errors.ts";
import { shortId } from "../../core/names.ts";
import type { MemberView, MeshView } from "../../core/view.ts";

/**
 * `wanted` is a name, an id, or the end of an id as shown by `grapevine members`. A host that
 * returned with a new identity shares its name with its old one; only members that are gone count.
 * Throws `not_found`, or `conflict` unless exactly one member can be forgotten.
 */
export function findForgettable(view: MeshView, wanted: string): MemberView {
  const found = [...view.members.values()].filter(
    ({ id, name }) => id === wanted || name === wanted || shortId(id) === wanted,
  );
  const gone = found.filter(({ state }) => state === "dead" || state === "left");
  const [member] = gone;
  if (member !== undefined && gone.length === 1) return member;
  if (member !== undefined) {
    const ids = gone.map(({ id, state }) => `${shortId(id)} (${state})`).join(", ");
    throw new GrapevineError(
      "conflict",
      `${gone.length} members named ${wanted} can be forgotten: ${ids}; give an id instead`,
    );
  }
  const [present] = found;
  if (present === undefined) {
    throw new GrapevineError("not_found", `no member has the name or id ${wanted}`);
  }
  throw new GrapevineError(
    "conflict",
    `${present.name} is ${present.state}; only dead or departed members can be forgotten`,
  );
}
