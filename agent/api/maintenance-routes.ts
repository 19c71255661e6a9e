/** Maintenance: takes this host or an instance on it out of service, and back. */
import { isLabel, parseServiceName, serviceKey } from "../../core/names.ts";
import { MAINTENANCE_LENGTH_MAX } from "../../membership/directory/document-fields.ts";
import type { OutOfService } from "../registrations/maintenance.ts";
import { notALabel } from "../registrations/schema.ts";
import type { ApiCall, Reply, Route } from "./route.ts";
import { readBodyFields, throwProblems } from "./route.ts";

const PATH = "/v1/maintenance";

export const MAINTENANCE_ROUTES: readonly Route[] = [
  { method: "GET", path: PATH, query: [], handle: show },
  { method: "PUT", path: PATH, query: [], handle: begin },
  { method: "DELETE", path: PATH, query: ["service", "instance"], handle: end },
];

function show({ node }: ApiCall): Reply {
  return { status: 200, body: node.status().maintenance };
}

async function begin({ node, body }: ApiCall): Promise<Reply> {
  const place = readPlace(body, true);
  const { inFlight } = await node.beginMaintenance(place);
  return { status: 200, body: { ...place, inFlight } };
}

/** Accepts a body or query parameters: some clients send no body with DELETE. */
async function end({ node, body, query }: ApiCall): Promise<Reply> {
  const given = body ?? { service: query.text("service"), instance: query.text("instance") };
  const place = readPlace(given, false);
  const { service, instance } = place;
  const wasInMaintenance = node
    .status()
    .maintenance.some((each) => each.service === service && each.instance === instance);
  await node.endMaintenance(place);
  const remaining = node.status().maintenance;
  return { status: 200, body: { service, instance, wasInMaintenance, remaining } };
}

function readPlace(body: unknown, withReason: boolean): OutOfService {
  const known = ["service", "instance", ...(withReason ? ["reason"] : [])];
  const fields = readBodyFields(body, known, true);
  const text = fields.text("service", 127);
  const name = text === undefined ? undefined : parseServiceName(text);
  if (text !== undefined && name === undefined) fields.problem("service", notALabel(text));
  const instance = fields.text("instance", 63);
  if (instance !== undefined && !isLabel(instance)) fields.problem("instance", notALabel(instance));
  if (fields.has("service") !== fields.has("instance")) {
    const missing = fields.has("service") ? "instance" : "service";
    fields.problem(missing, "is missing: give both for one instance, neither for the whole host");
  }
  const reason = fields.text("reason", MAINTENANCE_LENGTH_MAX, true) ?? "";
  throwProblems(fields);
  if (name === undefined || instance === undefined)
    return { service: null, instance: null, reason };
  return { service: serviceKey(name.namespace, name.name), instance, reason };
}
