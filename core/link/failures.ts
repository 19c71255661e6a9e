/** The errors of a link itself. */
import { type Executed, GrapevineError } from "../errors.ts";
import type { CloseReason } from "../seams.ts";
import type { NodeId } from "../types.ts";

/** For work on a link that has ended. `executed`: whether the peer may have run it. */
export function linkLost(peer: NodeId, reason: CloseReason, executed: Executed): GrapevineError {
  const detail = reason.detail === "" ? reason.kind : `${reason.kind}: ${reason.detail}`;
  return new GrapevineError("link_reset", `the link to ${peer} ended (${detail})`, { executed });
}

/** For work that never reached a link. */
export function unreachable(peer: NodeId, address: string, reason: CloseReason): GrapevineError {
  const detail = reason.detail === "" ? reason.kind : `${reason.kind}: ${reason.detail}`;
  return new GrapevineError("unreachable", `no link to ${peer} at ${address} (${detail})`, {
    executed: "no",
  });
}
