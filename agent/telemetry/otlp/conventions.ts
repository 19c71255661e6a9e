/** Names and attributes of client spans, by OpenTelemetry's semantic conventions for HTTP and gRPC. */

import { memoize } from "../../../core/collections/memoize.ts";
import { grpcStatusName } from "../../../core/http2/grpc.ts";
import { templateOf } from "../../../core/outcome.ts";
import type { AttemptRecord, DecisionRecord } from "../../../core/record.ts";
import type { TraceExport } from "../../config/otlp.ts";
import { type Attribute, attribute, SharedAttribute, sharedAttribute } from "./values.ts";

/** How a request or one of its attempts ended. */
export type Ending = Pick<AttemptRecord, "status" | "grpcStatus" | "error" | "errorMessage">;

export interface Call {
  readonly name: string;
  /** The required ones first, because a limit drops the last. */
  readonly attributes: Attribute[];
}

const OTHER = "_OTHER";
const HTTP_PORT = 80;
const GRPC_PATH = /^\/([\w.]+)\/(\w+)$/;

const methodOf = sharedAttribute("http.request.method");
const statusOf = memoize(
  (status) => new SharedAttribute("http.response.status_code", Number(status)),
);
const serverOf = memoize((authority) => {
  const [, host = "", port] = /^\[?(.*?)\]?(?::(\d+))?$/s.exec(authority) ?? [];
  return [
    new SharedAttribute("server.address", host),
    new SharedAttribute("server.port", Number(port ?? HTTP_PORT)),
  ];
});
const serviceOf = memoize((service) => {
  const name = service.slice(service.indexOf("/") + 1);
  const attributes = [
    new SharedAttribute("peer.service", name),
    new SharedAttribute("grapevine.service", service),
  ];
  return { name, attributes };
});

/**
 * Undefined for a success. To a client, every 4xx status and every gRPC status but OK is an error, even where
 * the verdict does not blame the service for it.
 */
export function errorTypeOf({ status, grpcStatus, error }: Ending): string | undefined {
  if (error !== null) return error;
  if (grpcStatus !== null && grpcStatus !== 0) return grpcStatusName(grpcStatus);
  return status >= 400 ? String(status) : undefined;
}

export function describeCall(record: DecisionRecord, ending: Ending, settings: TraceExport): Call {
  if (record.kind === "actor") return describeActorCall(record, ending);
  const { method, authority } = record;
  const path = pathOf(record.path);
  const service = serviceOf(record.service);
  const isKnown = settings.knownMethods.includes(method);
  const call = record.grpcStatus === null ? undefined : describeGrpc(path, ending, settings);
  const attributes = call?.attributes ?? [];
  const errorType = errorTypeOf(ending);
  attributes.push(
    methodOf(isKnown ? method : OTHER),
    ...serverOf(authority),
    attribute("url.full", `http://${authority}${path.startsWith("/") ? path : ""}`),
  );
  if (errorType !== undefined) attributes.push(attribute("error.type", errorType));
  if (ending.status > 0) attributes.push(statusOf(String(ending.status)));
  if (!isKnown) attributes.push(attribute("http.request.method_original", method));
  attributes.push(attribute("url.path", path), ...service.attributes);
  if (call !== undefined) return call;
  const verb = isKnown ? method : "HTTP";
  const template = templateOf(record);
  if (template !== "") {
    attributes.push(attribute("url.template", template));
    return { name: `${verb} ${template}`, attributes };
  }
  // Names must be few: paths are not, and neither are the names that clients make up.
  return {
    name: record.error === "unknown_service" ? verb : `${verb} ${service.name}`,
    attributes,
  };
}

/** Without the key, which is often a user's name. */
function describeActorCall(
  { authority, method, service, error }: DecisionRecord,
  ending: Ending,
): Call {
  const name =
    error === "unknown_method" || error === "not_hosted" ? OTHER : `${authority}/${method}`;
  const errorType = errorTypeOf(ending);
  const attributes = [
    attribute("rpc.system.name", "grapevine"),
    attribute("rpc.method", name),
    ...(errorType === undefined ? [] : [attribute("error.type", errorType)]),
    ...(name === OTHER ? [attribute("rpc.method_original", `${authority}/${method}`)] : []),
    ...serviceOf(service).attributes,
  ];
  return { name: name === OTHER ? "actor" : name, attributes };
}

function describeGrpc(path: string, { grpcStatus }: Ending, settings: TraceExport): Call {
  const service = GRPC_PATH.exec(path)?.[1];
  const method = service === undefined ? OTHER : path.slice(1);
  const attributes = [attribute("rpc.system.name", "grpc"), attribute("rpc.method", method)];
  if (grpcStatus !== null) {
    attributes.push(attribute("rpc.response.status_code", grpcStatusName(grpcStatus)));
  }
  if (service === undefined) attributes.push(attribute("rpc.method_original", path));
  if (settings.hasOldRpcAttributes) {
    attributes.push(attribute("rpc.system", "grpc"));
    if (service !== undefined) attributes.push(attribute("rpc.service", service));
    if (grpcStatus !== null) attributes.push(attribute("rpc.grpc.status_code", grpcStatus));
  }
  return { name: service === undefined ? "grpc" : method, attributes };
}

/** Without the query, which may hold secrets. */
function pathOf(target: string): string {
  const path = target.startsWith("/") ? target : target.replace(/^\w+:\/\/[^/?]*\/?/, "/");
  const query = path.indexOf("?");
  return query < 0 ? path : path.slice(0, query);
}
