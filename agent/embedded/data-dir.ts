/** Where an embedded node keeps what it needs after a restart. */
import { resolve } from "node:path";
import { GrapevineError } from "../../core/errors.ts";
import { isInviteText } from "../../transport/identity/invite-form.ts";
import { loadInvite } from "../../transport/identity/invite-text.ts";

interface Sources {
  readonly dataDir?: string;
  readonly identity?: string;
  readonly invite?: string;
  readonly dev?: boolean;
}

/** Undefined if the node can do without one, because it gets a new identity at each start. */
export function lastingDataDir({ dataDir, identity, invite, dev }: Sources): string | undefined {
  if (dataDir !== undefined) return resolve(dataDir);
  if (identity !== undefined) return resolve(`${identity}.data`);
  // The configuration refuses an empty invite, and one in development.
  if (!invite || dev === true) return undefined;
  if (!isInviteText(invite)) return resolve(`${invite}.data`);
  const isReusable = loadInvite(invite).invite.issuer === undefined;
  if (isReusable) return undefined;
  const what = "a single-use invite admits one key, which the node needs again after a restart";
  throw new GrapevineError("config_invalid", `${what}; set dataDir to a directory that lasts`);
}
