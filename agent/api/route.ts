/** Routes of the local API, and the functions that parse their input. */
import { isLabel, serviceKey } from "../../core/names.ts";
import type { Schema } from "../../core/schema/schema.ts";
import { isRecord } from "../../core/trust/fields.ts";
import type { ServiceKey } from "../../core/types.ts";
import { fieldProblems, notALabel } from "../registrations/field-schemas.ts";
import type { Method, Responses, RouteName } from "./contract.ts";
import { ApiError, invalidBody } from "./problem.ts";
import type { QueryParameters } from "./query.ts";

export interface ApiCall {
  /** The decoded values of "*" in the path, in order. */
  readonly params: readonly string[];
  readonly query: QueryParameters;
  /** The parsed JSON body; undefined if there is none. */
  readonly body: unknown;
}

export interface Reply {
  readonly status: number;
  readonly body: unknown;
}

export interface RouteOptions {
  /** The query parameters that it takes. */
  readonly query?: readonly string[];
  /** Default 64 KiB. */
  readonly bodyBytesMax?: number;
  /** Served while the agent is still starting; other requests wait until it knows the mesh. */
  readonly isImmediate?: boolean;
  /** At the admin address, it requires a session. */
  readonly isPrivate?: boolean;
  /** It is no GET, but the audit log omits it: it changes nothing, or has entries of its own. */
  readonly isUnaudited?: boolean;
}

export interface Route extends RouteOptions {
  readonly method: Method;
  /** "*" matches one segment. */
  readonly path: string;
  readonly query: readonly string[];
  readonly handle: (call: ApiCall) => Promise<Reply>;
}

/** A response with status 201. */
export class Created<Body> {
  readonly body: Body;

  constructor(body: Body) {
    this.body = body;
  }
}

export type Answer<Name extends RouteName> = Responses[Name] | Created<Responses[Name]>;

export function route<Name extends RouteName>(
  name: Name,
  answer: (call: ApiCall) => Answer<Name> | Promise<Answer<Name>>,
  options: RouteOptions = {},
): Route {
  const [method, path] = name.split(" ") as [Method, string];
  const handle = async (call: ApiCall) => {
    const body = await answer(call);
    return body instanceof Created ? { status: 201, body: body.body } : { status: 200, body };
  };
  return { query: [], ...options, method, path, handle };
}

/** Reads the service from the path; throws `invalid_argument`. */
export function readServiceKey(params: readonly string[]): ServiceKey {
  const [namespace = "", name = ""] = params;
  for (const part of [namespace, name]) {
    if (!isLabel(part)) throw new ApiError("invalid_argument", notALabel(part));
  }
  return serviceKey(namespace, name);
}

/** Returns the body without its null fields; throws `invalid_argument` with every problem. */
export function readBody<Body>(schema: Schema<Body>, body: unknown): Body {
  if (!isRecord(body)) throw invalidBody([{ path: "", message: "the body must be a JSON object" }]);
  const problems = fieldProblems(schema, body);
  if (problems.length > 0) throw invalidBody(problems);
  return Object.fromEntries(Object.entries(body).filter(([, value]) => value !== null)) as Body;
}
