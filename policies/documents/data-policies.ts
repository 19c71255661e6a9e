/** DataPolicy: what may be recorded of the requests to a service, and where they may go. */

import {
  choice,
  type Infer,
  isAbsent,
  list,
  object,
  type Rule,
  text,
} from "../../core/schema/schema.ts";
import { ownKind } from "./kind-schema.ts";
import { HEADER_NAME } from "./references.ts";
import { TARGET_REFS_WITH_ACTORS } from "./targets.ts";

export const DATA_POLICY_KIND = "DataPolicy";
const TEMPLATES_MAX = 256;

const TEMPLATE = text(
  "a path such as /users/{id} or /static/*, where {NAME} is a whole segment and * ends the path",
  /^(?=\/)(?:\/(?:\{\w+\}|(?!:)[\w.~%!$&'()+,;=:@-]+))*(?:\/\*?)?$/,
  256,
);
const REGION = text("a region such as eu-west-1 or eu-*", /^[\w.*-]+$/, 63);

/** Without them, the request would not arrive as it was framed. */
const FRAMING = /^(?:host|content-length|transfer-encoding|connection|upgrade|te|expect)$/i;

const isRemovable: Rule = ({ removeHeaders }, blame) => {
  for (const [at, name] of (Array.isArray(removeHeaders) ? removeHeaders : []).entries()) {
    if (FRAMING.test(name)) blame("cannot be removed, because HTTP needs it", "removeHeaders", at);
    if (name.includes("*")) blame("takes no wildcard; list each header", "removeHeaders", at);
  }
};

const DATA_POLICY = object(
  {
    targetRefs: TARGET_REFS_WITH_ACTORS,
    paths: list(TEMPLATE, { max: TEMPLATES_MAX }),
    clientAddresses: choice("Full", "Masked", "Hidden"),
    regions: list(REGION, { max: 64 }),
    egress: object(
      { removeHeaders: list(HEADER_NAME, { min: 1, max: 64 }) },
      ["removeHeaders"],
      isRemovable,
    ),
  },
  [],
  (spec, blame) => {
    const { regions } = spec;
    const isBlank = Object.hasOwn(spec, "regions") && (isAbsent(regions) || `${regions}` === "");
    if (isBlank) blame("names no region; list some, or leave it out to allow all", "regions");
  },
);

export type DataPolicySpec = Infer<typeof DATA_POLICY>;

export const DATA_POLICY_SCHEMA = ownKind(DATA_POLICY_KIND, DATA_POLICY);
