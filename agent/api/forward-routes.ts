/** Forwards: local ports that lead to one service, for programs that do not support a proxy. */

import { about, integer, object } from "../../core/schema/schema.ts";
import type { Forwards } from "../listeners/forwards.ts";
import type { Forward } from "../listeners/service-listener.ts";
import { hostPort, keyOfService, SERVICE_NAME } from "../registrations/field-schemas.ts";
import type { ForwardShape } from "./contract.ts";
import { type ApiCall, Created, type Route, readBody, route } from "./route.ts";

const PLACE = {
  service: about("NAME or NAMESPACE/NAME", SERVICE_NAME),
  listen: about("HOST:PORT, port 0 for any", hostPort(300, 0)),
};
const ADDITION = object({ ...PLACE, port: integer(1, 65_535) }, ["service", "listen"]);
const REMOVAL = object(PLACE, ["service"]);

type ForwardTable = Pick<Forwards, "list" | "add" | "remove">;

export function forwardRoutes(forwards: ForwardTable): Route[] {
  return [
    route("GET /v1/forwards", () => forwards.list().map(forwardShape)),
    route("PUT /v1/forwards", (call) => add(forwards, call)),
    route("DELETE /v1/forwards", (call) => remove(forwards, call), {
      query: ["service", "listen"],
    }),
  ];
}

async function add(forwards: ForwardTable, { body }: ApiCall) {
  const { service, listen, port } = readBody(ADDITION, body);
  const { created, forward } = await forwards.add({ service: keyOfService(service), listen, port });
  return created ? new Created(forwardShape(forward)) : forwardShape(forward);
}

/** Accepts a body or query parameters: some clients send no body with DELETE. */
async function remove(forwards: ForwardTable, { body, query }: ApiCall) {
  const given = body ?? { service: query.text("service"), listen: query.text("listen") };
  const { service, listen } = readBody(REMOVAL, given);
  const removed = await forwards.remove(keyOfService(service), listen);
  return removed.map(forwardShape);
}

function forwardShape({ service, listen, port, problem }: Forward): ForwardShape {
  return { service, listen, port: port ?? null, ...(problem !== undefined && { problem }) };
}
