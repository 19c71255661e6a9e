/** Routes of the local API for the members of the mesh. */
import { GrapevineError } from "../../core/errors.ts";
import { about, object } from "../../core/schema/schema.ts";
import type { NodeId } from "../../core/types.ts";
import { hostPort } from "../registrations/field-schemas.ts";
import type { Forgotten } from "./contract.ts";
import { findForgettable } from "./forgettable.ts";
import { type ApiCall, type Route, readBody, route } from "./route.ts";
import { type MemberSources, membersShape } from "./shapes.ts";

const JOIN = object({ address: about("HOST:PORT of a member", hostPort(300, 1)) }, ["address"]);

interface Sources extends MemberSources {
  /** False if the member is no longer gone. */
  readonly forget: (member: NodeId) => boolean;
  /** Resolves once a member has answered at this address; rejects with `join_failed`. */
  readonly dial: (address: string) => Promise<void>;
}

export function memberRoutes(sources: Sources): Route[] {
  return [
    route("GET /v1/members", () => membersShape(sources)),
    route("DELETE /v1/members/*", ({ params }) => forget(sources, params[0] ?? "")),
    route("POST /v1/join", (call) => join(sources, readAddress(call))),
  ];
}

function forget(sources: Sources, wanted: string): Forgotten {
  const { id, name } = findForgettable(sources.view(), wanted);
  if (!sources.forget(id)) throw new GrapevineError("conflict", `${name} has just returned`);
  const namesakes = [...sources.view().members.values()]
    .filter((member) => member.name === name && member.id !== id)
    .map((member) => ({ id: member.id, state: member.state }));
  return { id, name, ...(namesakes.length > 0 && { namesakes }) };
}

function readAddress({ body }: ApiCall): string {
  return readBody(JOIN, body).address;
}

async function join({ view, dial }: Sources, address: string) {
  const member = [...view().members.values()].find(
    ({ bind, state }) => bind === address && state === "alive",
  );
  if (member === undefined) await dial(address);
  else if (member.self) throw new GrapevineError("join_failed", `${address} is this agent itself`);
  return { address };
}
