/**
 * Logs membership changes by member name. The name arrives with the member's document, shortly
 * after the member itself, so a join is logged only then.
 */
import type { NodeId } from "../../core/types.ts";
import type { MeshView } from "../../core/view.ts";
import type { MemberEvent } from "../../membership/detector/membership.ts";
import type { Log } from "./log.ts";

export class MemberLog {
  readonly #log: Log;
  readonly #newcomers = new Map<NodeId, MemberEvent>();
  #view: MeshView | undefined;

  constructor(log: Log) {
    this.#log = log;
    log.nameMembers((id) => this.nameOf(id));
  }

  /** Undefined or "" until it is known. */
  nameOf(id: string): string | undefined {
    return this.#view?.members.get(id as NodeId)?.name;
  }

  onView(view: MeshView): void {
    this.#view = view;
    for (const [peer, arrival] of this.#newcomers) {
      if (!view.members.has(peer)) this.#newcomers.delete(peer);
      else if (this.nameOf(peer)) this.#tell(arrival);
    }
  }

  /** Takes the place of the lines that would call the member suspect and dead. */
  onDismissed(peer: string, standing: "revoked" | "replaced"): void {
    const logger = this.#log.component("membership");
    if (standing === "revoked") logger.warn({ peer }, `member ${peer} revoked: it is refused`);
    else logger.info({ peer }, `member ${peer} replaced: another agent has started under its name`);
  }

  onEvent(event: MemberEvent): void {
    if (event.kind === "joined" && !this.nameOf(event.peer)) this.#newcomers.set(event.peer, event);
    else this.#tell(event);
  }

  #tell({ kind, peer, why }: MemberEvent): void {
    this.#newcomers.delete(peer);
    const level = kind === "dead" || kind === "duplicate_identity" ? "warn" : "info";
    const what = `member ${peer} ${kind.replace("_", " ")}`;
    this.#log.component("membership")[level]({ peer, why }, `${what}: ${why}`);
  }
}
