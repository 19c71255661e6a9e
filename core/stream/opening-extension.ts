/**
 * What an opening says besides the instance, from link protocol 4 on. Most requests need none of it.
 * The text has seven fields, separated by spaces and empty where they do not apply:
 *
 *     parent | parent for access only | selecting service | pin | path before a route rewrote it | Gateway | pod
 */
import { internalize } from "../collections/internalize.ts";
import { memoize } from "../collections/memoize.ts";
import type { ServiceKey } from "../types.ts";

/** A service through which the caller reached an instance of another one, by a route or a selector. */
export interface Addressed {
  readonly service: ServiceKey;
  /** Its limits count the request elsewhere: as the original of a mirror's copy, or at its own instance. */
  readonly isAccessOnly: boolean;
  /** The path that the caller sent; "" unless a route has rewritten it. */
  readonly path: string;
}

export interface OpeningExtension {
  /** The services through which the caller reached the instance, besides the instance's own. */
  readonly addressed: readonly Addressed[];
  /** The one of them whose selector chose the instance. */
  readonly selecting?: ServiceKey | undefined;
  /** Names the client connection that owns the connection to the instance; "" if that is shared. */
  readonly pin: string;
  /** The Gateway whose client certificate an instance that speaks TLS is to get; mostly "". */
  readonly gateway: string;
  /** Describes the calling pod to the agent of a pod that has a use for it; mostly "". */
  readonly pod: string;
}

export interface ExtensionFields {
  /** The service whose route chose the backend. */
  readonly parent: string;
  /** Of the parent's policies, only those on access apply. */
  readonly isAccessOnly: boolean;
  /** The service whose selector chose the instance. */
  readonly selecting: string;
  readonly pin: string;
  readonly path: string;
  readonly gateway?: string | undefined;
}

export const NO_EXTENSION: OpeningExtension = {
  addressed: [],
  selecting: undefined,
  pin: "",
  gateway: "",
  pod: "",
};

/** A frame has no room for a second path of full length. */
const PATH_CHARS_MAX = 8 * 1024;
/** Stands for a longer path: no rule that names paths admits it. */
const AMBIGUOUS_PATH = "/..";

export function formatExtension({
  parent,
  isAccessOnly,
  selecting,
  pin,
  path,
  gateway = "",
}: ExtensionFields): string {
  if (parent === "" && selecting === "" && pin === "" && gateway === "") return "";
  const parents = isAccessOnly ? ` ${parent}` : `${parent} `;
  const query = path.indexOf("?");
  const place = query < 0 ? path : path.slice(0, query);
  const text = `${parents} ${selecting} ${pin} ${place.length > PATH_CHARS_MAX ? AMBIGUOUS_PATH : place}`;
  return gateway === "" ? text : `${text} ${gateway}`;
}

const FIELDS_BEFORE_POD = 6;

/** Adds the description of a pod to a result of formatExtension. */
export function withPod(extension: string, pod: string): string {
  if (pod === "") return extension;
  const fields = extension === "" ? 1 : extension.split(" ").length;
  return `${extension}${" ".repeat(1 + FIELDS_BEFORE_POD - fields)}${pod}`;
}

/** Ignores fields that later versions may append. */
export const parseExtension = memoize((text): OpeningExtension => {
  const [parent = "", checked = "", selecting = "", pin = "", path = "", gateway = "", pod = ""] =
    text.split(" ");
  const addressed = [
    { service: parent, isAccessOnly: false, path },
    { service: checked, isAccessOnly: true, path },
    { service: selecting, isAccessOnly: false, path: "" },
  ]
    .filter(({ service }) => service !== "")
    .map((each) => ({ ...each, service: internalize(each.service) as ServiceKey }));
  return {
    addressed,
    selecting: (selecting || undefined) as ServiceKey | undefined,
    pin,
    gateway,
    pod,
  };
});
