/** Forwards: local ports that lead to one service, for programs that do not support a proxy. */

import { parseServiceName, serviceKey } from "../../core/names.ts";
import type { ServiceKey } from "../../core/types.ts";
import { parseHostPort } from "../../transport/addresses.ts";
import type { Forwards } from "../listeners/forwards.ts";
import type { Forward } from "../listeners/service-listener.ts";
import type { Fields } from "../registrations/fields.ts";
import { notALabel } from "../registrations/schema.ts";
import type { ForwardShape } from "./contract.ts";
import { invalidBody } from "./problem.ts";
import {
  type ApiCall,
  Created,
  type Route,
  readBodyFields,
  route,
  throwProblems,
} from "./route.ts";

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
  const fields = readBodyFields(body, ["service", "listen", "port"], false);
  const service = readService(fields);
  const listen = readListen(fields);
  if (!fields.has("listen")) fields.problem("listen", "is missing: HOST:PORT, port 0 for any");
  const port = fields.integer("port", 1, 65_535);
  throwProblems(fields);
  if (service === undefined || listen === undefined) throw invalidBody(fields.problems);
  const { created, forward } = await forwards.add({ service, listen, port });
  return created ? new Created(forwardShape(forward)) : forwardShape(forward);
}

/** Accepts a body or query parameters: some clients send no body with DELETE. */
async function remove(forwards: ForwardTable, { body, query }: ApiCall) {
  const given = body ?? { service: query.text("service"), listen: query.text("listen") };
  const fields = readBodyFields(given, ["service", "listen"], false);
  const service = readService(fields);
  const listen = readListen(fields);
  throwProblems(fields);
  if (service === undefined) throw invalidBody(fields.problems);
  const removed = await forwards.remove(service, listen);
  return removed.map(forwardShape);
}

function forwardShape({ service, listen, port, problem }: Forward): ForwardShape {
  return { service, listen, port: port ?? null, ...(problem !== undefined && { problem }) };
}

function readService(fields: Fields): ServiceKey | undefined {
  if (!fields.has("service"))
    return fields.problem("service", "is missing: NAME or NAMESPACE/NAME");
  const text = fields.text("service", 127);
  if (text === undefined) return undefined;
  const name = parseServiceName(text);
  if (name === undefined) return fields.problem("service", notALabel(text));
  return serviceKey(name.namespace, name.name);
}

function readListen(fields: Fields): string | undefined {
  const listen = fields.text("listen", 300);
  if (listen === undefined) return undefined;
  if (parseHostPort(listen) !== undefined) return listen;
  return fields.problem("listen", `"${listen}" is not HOST:PORT or [IPV6]:PORT`);
}
