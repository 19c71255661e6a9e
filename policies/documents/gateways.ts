/** Gateway, GatewayClass and ReferenceGrant. */

import {
  anything,
  choice,
  type Infer,
  labels,
  lenient,
  list,
  object,
  type Rule,
  text,
} from "../../core/schema/schema.ts";
import { GATEWAY_TLS } from "./gateway-tls.ts";
import { gatewayKind } from "./kind-schema.ts";
import { LABEL_SELECTOR } from "./label-selector.ts";
import {
  GROUP,
  HOSTNAME,
  KIND,
  NAMESPACE,
  OBJECT_NAME,
  OBJECT_REF,
  PORT,
  SECTION_NAME,
} from "./references.ts";

const DOMAIN_PATH = /^[a-z0-9.-]+\/[A-Za-z0-9/._~%!$&'()*+,;=:-]+$/;

const GRANT_FROM = object({ group: GROUP, kind: KIND, namespace: NAMESPACE }, [
  "group",
  "kind",
  "namespace",
]);
const GRANT_TO = object({ group: GROUP, kind: KIND, name: OBJECT_NAME }, ["group", "kind"]);

const REFERENCE_GRANT = object(
  { from: list(GRANT_FROM, { min: 1, max: 16 }), to: list(GRANT_TO, { min: 1, max: 16 }) },
  ["from", "to"],
);

const GATEWAY_CLASS = object(
  {
    controllerName: text("a domain and a path, such as example.com/mesh", DOMAIN_PATH, 253),
    description: text("a short string", /^/, 64),
    parametersRef: anything,
  },
  ["controllerName"],
);

const LISTENER_TLS = object({
  mode: choice("Terminate", "Passthrough"),
  certificateRefs: list(OBJECT_REF, { max: 64 }),
  frontendValidation: anything,
  options: labels,
});

const NAMESPACES = object({
  from: choice("All", "Selector", "Same", "None"),
  selector: lenient(LABEL_SELECTOR),
});

const ALLOWED_ROUTES = object({
  namespaces: NAMESPACES,
  kinds: list(object({ group: GROUP, kind: KIND }, ["kind"]), { max: 8 }),
});

const LISTENER = object(
  {
    name: SECTION_NAME,
    hostname: HOSTNAME,
    port: PORT,
    protocol: text("a protocol such as HTTP, HTTPS or TLS", /^[A-Za-z0-9./-]+$/, 255),
    tls: LISTENER_TLS,
    allowedRoutes: ALLOWED_ROUTES,
  },
  ["name", "port", "protocol"],
  ({ protocol: given, tls, hostname }, blame) => {
    const protocol = given.toUpperCase();
    const mode = tls?.mode;
    if (["HTTP", "TCP", "UDP"].includes(protocol) && tls !== undefined) {
      blame(`does not belong to protocol ${protocol}`, "tls");
    }
    if (["TCP", "UDP"].includes(protocol) && hostname !== undefined) {
      blame(`does not belong to protocol ${protocol}`, "hostname");
    }
    if (protocol === "HTTPS" && mode === "Passthrough") {
      blame("must be Terminate for protocol HTTPS", "tls", "mode");
    }
    if (protocol === "TLS" && mode === undefined)
      blame("tls.mode is missing; protocol TLS needs it");
  },
);

const areDistinct: Rule<{ readonly listeners: readonly ListenerSpec[] }> = (
  { listeners },
  blame,
) => {
  const seen = new Map<string, string>();
  for (const [at, listener] of listeners.entries()) {
    const { name, port, protocol, hostname = "" } = listener;
    const key = `${port} ${protocol.toUpperCase()} ${hostname}`;
    const other = seen.get(key);
    if (other !== undefined) {
      blame(`has the port, protocol and hostname of listener ${other}`, "listeners", at);
    }
    seen.set(key, name);
  }
};

const GATEWAY = object(
  {
    gatewayClassName: OBJECT_NAME,
    listeners: list(LISTENER, { min: 1, max: 64, unique: "name" }),
    addresses: list(
      object({ type: text("a type", /^/, 253), value: text("an address", /^/, 253) }),
      {
        max: 16,
      },
    ),
    infrastructure: anything,
    allowedListeners: lenient(object({ namespaces: NAMESPACES })),
    tls: lenient(GATEWAY_TLS),
    defaultScope: choice("All", "None"),
  },
  ["gatewayClassName", "listeners"],
  areDistinct,
);

const LISTENER_SET = object(
  {
    parentRef: OBJECT_REF,
    listeners: list(LISTENER, { min: 1, max: 64, unique: "name" }),
  },
  ["parentRef", "listeners"],
  areDistinct,
);

export type GrantSpec = Infer<typeof REFERENCE_GRANT>;
export type ListenerSpec = Infer<typeof LISTENER>;
export type GatewaySpec = Infer<typeof GATEWAY>;
export type ListenerSetSpec = Infer<typeof LISTENER_SET>;

export const REFERENCE_GRANT_SCHEMA = gatewayKind(
  "ReferenceGrant",
  ["v1", "v1beta1", "v1alpha2"],
  REFERENCE_GRANT,
);
export const GATEWAY_SCHEMA = gatewayKind("Gateway", ["v1", "v1beta1"], GATEWAY);
export const LISTENER_SET_SCHEMA = gatewayKind("ListenerSet", ["v1"], LISTENER_SET);
export const GATEWAY_CLASS_SCHEMA = gatewayKind("GatewayClass", ["v1", "v1beta1"], GATEWAY_CLASS, {
  hasNamespace: false,
});
