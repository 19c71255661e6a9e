/** Maintenance: takes this host or an instance on it out of service, and back. */

import type { Logger } from "pino";
import { GrapevineError } from "../../core/errors.ts";
import { isLabel, parseServiceName, serviceKey } from "../../core/names.ts";
import { MAINTENANCE_LENGTH_MAX } from "../../membership/directory/document-fields.ts";
import type { Maintenance, OutOfService } from "../registrations/maintenance.ts";
import type { Registrations } from "../registrations/registrations.ts";
import { notALabel } from "../registrations/schema.ts";
import { type ApiCall, type Route, readBodyFields, route, throwProblems } from "./route.ts";

interface Sources {
  readonly maintenance: Maintenance;
  readonly registrations: Registrations;
  readonly logger: Logger;
  readonly drainTimeoutMs: number;
}

export function maintenanceRoutes(sources: Sources): Route[] {
  return [
    route("GET /v1/maintenance", () => sources.maintenance.list()),
    route("PUT /v1/maintenance", ({ body }) => begin(sources, readPlace(body, true))),
    route("DELETE /v1/maintenance", (call) => end(sources, call), {
      query: ["service", "instance"],
    }),
  ];
}

async function begin(sources: Sources, place: OutOfService) {
  const { registrations, maintenance, logger, drainTimeoutMs } = sources;
  const { service, instance, reason } = place;
  if (service !== null && instance !== null && registrations.get(service, instance) === undefined) {
    throw new GrapevineError(
      "not_found",
      `no instance "${instance}" of ${service} is registered with this agent; use the agent ` +
        "where it is registered",
    );
  }
  await maintenance.begin(place, reason);
  logger.info({ reason }, `${nameOf(place)} is in maintenance`);
  return { ...place, inFlight: await maintenance.drained(place, drainTimeoutMs) };
}

function nameOf({ service, instance }: OutOfService): string {
  return service === null ? "this host" : `${service}/${instance}`;
}

/** Accepts a body or query parameters: some clients send no body with DELETE. */
async function end({ maintenance, logger }: Sources, { body, query }: ApiCall) {
  const given = body ?? { service: query.text("service"), instance: query.text("instance") };
  const place = readPlace(given, false);
  const { service, instance } = place;
  const wasInMaintenance = maintenance
    .list()
    .some((each) => each.service === service && each.instance === instance);
  await maintenance.end(place);
  logger.info(`${nameOf(place)} is back in service`);
  const remaining = maintenance.list();
  return { service, instance, wasInMaintenance, remaining };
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
