/** What enrolment, renewal and root rotation need from their surroundings. */
import type { NodeId } from "../../core/types.ts";
import type { MemberView, MeshView } from "../../core/view.ts";
import type { Directory } from "../directory/directory.ts";
import type { OwnerDocument } from "../directory/document.ts";

/** The mesh as this node knows it. */
export interface KnownMesh {
  members(): ReadonlyMap<NodeId, MemberView>;
  documentOf(member: NodeId): OwnerDocument | undefined;
  /** False while the node is starting, and may not know all members. */
  isInformed(): boolean;
  forget(member: NodeId): void;
  /** Dials the address immediately, whatever has failed before. */
  redial(address: string): void;
}

/** The part of a MeshNode that is needed here. */
interface RunningNode {
  readonly directory: Pick<Directory, "get">;
  view(): MeshView;
  forget(member: NodeId): boolean;
  join(address: string): void;
}

export function knownMeshOf(node: RunningNode, isInformed: () => boolean): KnownMesh {
  return {
    members: () => node.view().members,
    documentOf: (member) => node.directory.get(member),
    isInformed,
    forget: (member) => void node.forget(member),
    redial: (address) => node.join(address),
  };
}

/** Reaches the control port of any agent, without a certificate. */
export interface Exchange {
  /** Calls `done` exactly once, later: with the answer, or with the reason why there is none. */
  ask(address: string, question: Uint8Array, done: (answer: Uint8Array | string) => void): void;
  /** Encrypts for the key of an issuer: a proof may be a bearer token. */
  seal(recipient: NodeId, plain: Uint8Array): Uint8Array;
  /** Decrypts what was sealed for this node. */
  open(sealed: Uint8Array): Uint8Array | undefined;
}

/** Writes durably before it returns. Returns the reason if that fails. */
export type Save<Value> = (value: Value) => string | undefined;

export function isLive({ state }: Pick<MemberView, "state">): boolean {
  return state === "alive" || state === "suspect";
}
