/** Routes of the local API for services, actor types, and the instances on this host. */
import { GrapevineError } from "../../core/errors.ts";
import { isLabel, serviceKey } from "../../core/names.ts";
import { object } from "../../core/schema/schema.ts";
import type { NodeId, ServiceKey } from "../../core/types.ts";
import type { MeshView } from "../../core/view.ts";
import { Standings } from "../../observe/standing.ts";
import type { Trust } from "../identity/trust.ts";
import { notALabel, plainText } from "../registrations/field-schemas.ts";
import type { Maintenance } from "../registrations/maintenance.ts";
import type { Registration } from "../registrations/registration.ts";
import type { Registrations } from "../registrations/registrations.ts";
import { readRegistration } from "../registrations/schema.ts";
import { ApiError, invalidBody } from "./problem.ts";
import { type ApiCall, Created, type Route, readBody, readServiceKey, route } from "./route.ts";
import {
  actorsShape,
  localInstanceShape,
  type ServiceSources,
  serviceShape,
  servicesShape,
} from "./shapes.ts";

/** In place of an instance id: lets the agent choose one. */
const CHOOSE_ID = "_";
const REPORT = object({ message: plainText(256) });

interface Sources extends ServiceSources {
  readonly registrations: Registrations;
  readonly maintenance: Maintenance;
  readonly trust: Pick<Trust, "refuseUncertified">;
  readonly isRevoked: (member: NodeId) => boolean;
}

export function serviceRoutes(sources: Sources): Route[] {
  // Leases are renewed every few seconds.
  const renewal = { isUnaudited: true };
  return [
    route("GET /v1/services", () => servicesShape(sources)),
    route("GET /v1/services/*/*", (call) => showService(sources, call)),
    route("GET /v1/actors", () => actorsShape(sources)),
    route("PUT /v1/services/*/*/*", (call) => register(sources, readInstance(call)), renewal),
    route("POST /v1/services/*/*/*/pass", (call) => report(sources, call, true), renewal),
    route("POST /v1/services/*/*/*/fail", (call) => report(sources, call, false), renewal),
    route("DELETE /v1/services/*/*/*", (call) => deregister(sources, call)),
  ];
}

function showService(sources: Sources, { params }: ApiCall) {
  const key = readServiceKey(params);
  const view = sources.view();
  const service = view.services.get(key);
  if (service === undefined) throw unknownService(view, key);
  return serviceShape(service, sources);
}

function unknownService(view: MeshView, key: ServiceKey): ApiError {
  const agents = [...view.members.values()].filter(({ state }) => state === "alive").length;
  const whom = agents === 1 ? "the only live agent" : `any of the ${agents} live agents`;
  const remedy = "list the known services with `grapevine services` or GET /v1/services";
  return new ApiError("not_found", `${key} is not offered by ${whom}`, { remedy });
}

function readInstance({ params, body }: ApiCall): Registration {
  const [namespace, name, id] = params;
  readServiceKey(params);
  const given = bodyObject(body);
  const inPath = ["namespace", "name", "id"].filter((key) => Object.hasOwn(given, key));
  const problems = inPath.map((path) => ({
    path,
    message: "belongs in the path, not in the body",
  }));
  const named = id === CHOOSE_ID ? {} : { id };
  const read = readRegistration({ ...given, namespace, name, ...named });
  if (!read.ok || problems.length > 0) {
    throw invalidBody([...problems, ...(read.ok ? [] : read.problems)]);
  }
  return read.registration;
}

async function register(sources: Sources, registration: Registration) {
  const { trust, registrations, maintenance, clock } = sources;
  trust.refuseUncertified(registration.namespace, registration.name);
  refuseConflict(sources, registration);
  const { created, instance } = await registrations.register(registration);
  const health = maintenance.covers(instance.service, instance.id)
    ? "maintenance"
    : instance.health;
  const shape = localInstanceShape({ ...instance, health }, clock.now());
  return created ? new Created(shape) : shape;
}

/** An instance id belongs to one agent: a second instance with the same id would never be used. */
function refuseConflict(sources: Sources, { namespace, name, id }: Registration): void {
  const view = sources.view();
  const instances = view.services.get(serviceKey(namespace, name))?.instances ?? [];
  const holder = instances.find(({ id: held, agent: owner, service, registered }) => {
    return held === id && owner !== view.self && (registered?.service ?? service) === service;
  });
  if (holder === undefined) return;
  // A new agent only suspects its predecessor until it has confirmed the death for itself.
  if (new Standings(view, sources.isRevoked).isReplaced(holder.agent)) return;
  throw new GrapevineError(
    "conflict",
    `instance ${id} of ${namespace}/${name} is registered on agent ${holder.agentName}; ` +
      "deregister it there, or choose another instance id",
  );
}

async function deregister({ registrations, maintenance, clock }: Sources, { params }: ApiCall) {
  const service = readServiceKey(params);
  const id = readInstanceId(params);
  const instance = await registrations.deregister(service, id);
  await maintenance.released(service, id);
  return localInstanceShape(instance, clock.now());
}

function report({ registrations, clock }: Sources, { params, body = {} }: ApiCall, ok: boolean) {
  const { message = "" } = readBody(REPORT, body);
  const instance = registrations.report(
    readServiceKey(params),
    readInstanceId(params),
    ok,
    message,
  );
  return localInstanceShape(instance, clock.now());
}

function readInstanceId(params: readonly string[]): string {
  const id = params[2] ?? "";
  if (!isLabel(id)) throw new ApiError("invalid_argument", notALabel(id));
  return id;
}

function bodyObject(body: unknown): object {
  if (body === undefined) {
    throw invalidBody([
      { path: "", message: 'a JSON body is required, such as {"ports":[{"port":8080}]}' },
    ]);
  }
  if (typeof body === "object" && body !== null && !Array.isArray(body)) return body;
  throw invalidBody([{ path: "", message: "the body must be a JSON object" }]);
}
