/** Maintenance: takes this host or an instance on it out of service, and back. */

import type { Logger } from "pino";
import { GrapevineError } from "../../core/errors.ts";
import { isAbsent, object, type Rule } from "../../core/schema/schema.ts";
import { MAINTENANCE_LENGTH_MAX } from "../../membership/directory/document-fields.ts";
import {
  crossChecked,
  DNS_LABEL,
  keyOfService,
  plainText,
  SERVICE_NAME,
} from "../registrations/field-schemas.ts";
import type { Maintenance, OutOfService } from "../registrations/maintenance.ts";
import type { Registrations } from "../registrations/registrations.ts";
import { type ApiCall, type Route, readBody, route } from "./route.ts";

const bothOrNeither: Rule = ({ service, instance }, blame) => {
  if (isAbsent(service) === isAbsent(instance)) return;
  const missing = isAbsent(service) ? "service" : "instance";
  blame("is missing: give both for one instance, neither for the whole host", missing);
};
const PLACE = { service: SERVICE_NAME, instance: DNS_LABEL };
const REASON = plainText(MAINTENANCE_LENGTH_MAX, { mayBeEmpty: true });
const START = crossChecked(object({ ...PLACE, reason: REASON }), bothOrNeither);
const END: typeof START = crossChecked(object(PLACE), bothOrNeither);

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
  const {
    service,
    instance,
    reason = "",
  } = readBody(withReason ? START : END, body === undefined ? {} : body);
  if (service === undefined || instance === undefined)
    return { service: null, instance: null, reason };
  return { service: keyOfService(service), instance, reason };
}
