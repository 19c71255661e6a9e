/**
 * The listeners of a Gateway, each with its errors. Two listeners that cannot be distinguished are
 * both rejected, because it is unclear which one was intended.
 */
import type { PolicyDocument } from "../../core/policy.ts";
import type { Problem } from "../documents/condition.ts";
import { valueAt } from "../documents/fields.ts";
import type { GatewaySpec, ListenerSpec } from "../documents/gateways.ts";
import { GATEWAY_GROUP } from "../documents/kind-schema.ts";
import { compareAge, type PolicyIndex } from "../documents/policy-index.ts";
import { groupOf } from "../documents/references.ts";
import {
  type ClientCheck,
  type ClientDemand,
  clientDemandOf,
  isSameCheck,
} from "./client-certificates.ts";
import { isGranted } from "./grants.ts";
import { ANY_HOST } from "./hostnames.ts";
import { listenerSetsOf } from "./listener-sets.ts";

interface KindRef {
  readonly group?: string;
  readonly kind: string;
}

export interface Listener {
  readonly gateway: PolicyDocument;
  /** The Gateway or ListenerSet that defines the listener. */
  readonly owner: PolicyDocument;
  readonly spec: ListenerSpec;
  /** In upper case. */
  readonly protocol: string;
  readonly host: string;
  /** The kinds of routes that the listener accepts. */
  readonly kinds: readonly string[];
  /** Secrets with its certificates: "namespace/name". */
  readonly secrets: readonly string[];
  /** Undefined if clients need no certificate. */
  readonly clientCheck: ClientCheck | undefined;
  readonly protocolFault: Problem | undefined;
  readonly conflict: Problem | undefined;
  readonly referenceFault: Problem | undefined;
}

const ADDRESS_TYPES: readonly (string | undefined)[] = [undefined, "IPAddress", "Hostname"];
const KINDS: Readonly<Record<string, readonly string[]>> = {
  HTTP: ["HTTPRoute", "GRPCRoute"],
  HTTPS: ["HTTPRoute", "GRPCRoute"],
  TLS: ["TLSRoute"],
  TCP: ["TCPRoute"],
};

/** The addresses that the Gateway requests. */
export function addressesOf(gateway: PolicyDocument): readonly string[] {
  const { addresses = [] } = gateway.object["spec"] as GatewaySpec;
  return addresses.flatMap(({ value = "" }) => (value === "" ? [] : value));
}

/** Why none of the Gateway's listeners can be opened, regardless of their own configuration. */
export function validateGateway(gateway: PolicyDocument): Problem | undefined {
  const { addresses = [], infrastructure } = gateway.object["spec"] as GatewaySpec;
  const { type } = addresses.find((each) => !ADDRESS_TYPES.includes(each.type)) ?? {};
  if (type !== undefined) {
    const message = `addresses of type ${type} are not supported; use IPAddress or Hostname`;
    return { reason: "UnsupportedAddress", message };
  }
  const parameters = valueAt(infrastructure, "parametersRef");
  if (parameters === undefined) return undefined;
  const message = `${valueAt(parameters, "kind")} is not supported as parametersRef`;
  return { reason: "InvalidParameters", message };
}

/** Returns the listeners of a Gateway and its ListenerSets. On a conflict, the first one wins. */
export function listenersOf(gateway: PolicyDocument, index: PolicyIndex): readonly Listener[] {
  const own = declaredListeners(gateway, index);
  if (own.every(({ clientCheck }) => clientCheck === undefined)) return own;
  const older = [...index.all("Gateway")]
    .filter((other) => other !== gateway && compareAge(other, gateway) < 0)
    .filter((other) => shareAddress(other, gateway))
    .flatMap((other) => declaredListeners(other, index))
    .filter(isListening);
  return own.map((listener) => {
    return { ...listener, protocolFault: listener.protocolFault ?? takenPort(listener, older) };
  });
}

function shareAddress(one: PolicyDocument, other: PolicyDocument): boolean {
  const [these, those] = [addressesOf(one), addressesOf(other)];
  return these.length + those.length === 0 || these.some((address) => those.includes(address));
}

/** A port checks all its clients in one way, which would admit those of the other Gateway. */
function takenPort(
  { spec, clientCheck }: Listener,
  older: readonly Listener[],
): Problem | undefined {
  if (clientCheck === undefined) return undefined;
  const rival = older.find(
    (other) =>
      other.spec.port === spec.port && !isSameCheck(other.clientCheck ?? clientCheck, clientCheck),
  );
  if (rival === undefined) return undefined;
  const { namespace, name } = rival.gateway;
  const message = `Gateway ${namespace}/${name} requires other client certificates on port ${spec.port}; use another port or address`;
  return { reason: "PortUnavailable", message };
}

function declaredListeners(gateway: PolicyDocument, index: PolicyIndex): readonly Listener[] {
  const all: Listener[] = [];
  for (const owner of [gateway, ...listenerSetsOf(gateway, index)]) {
    const { listeners } = owner.object["spec"] as GatewaySpec;
    const taken = all.filter(({ conflict }) => conflict === undefined).map(({ spec }) => spec);
    const rivals = [...taken, ...listeners.filter((spec) => !conflictOf(spec, taken))];
    all.push(...listeners.map((spec) => readListener(spec, { gateway, owner, rivals, index })));
  }
  return all;
}

interface ListenerContext extends Pick<Listener, "gateway" | "owner"> {
  readonly rivals: readonly ListenerSpec[];
  readonly index: PolicyIndex;
}

function readListener(
  spec: ListenerSpec,
  { gateway, owner, rivals, index }: ListenerContext,
): Listener {
  const protocol = spec.protocol.toUpperCase();
  const supported = KINDS[protocol] ?? [];
  const asked = spec.allowedRoutes?.kinds ?? [];
  const isKnown = ({ group = GATEWAY_GROUP, kind }: KindRef) =>
    group === GATEWAY_GROUP && supported.includes(kind);
  const unknown = asked.find((kind) => !isKnown(kind));
  const secrets = secretsOf(spec, owner, index);
  const clients = endsTls(spec) ? clientDemandOf(gateway, spec.port, index) : undefined;
  return {
    gateway,
    owner,
    spec,
    protocol,
    host: spec.hostname ?? ANY_HOST,
    kinds: asked.length === 0 ? supported : asked.filter(isKnown).map(({ kind }) => kind),
    secrets: "reason" in secrets ? [] : secrets.names,
    clientCheck: clients?.check,
    protocolFault: protocolFaultOf(protocol, spec, clients),
    conflict: conflictOf(spec, rivals),
    referenceFault:
      unknown === undefined
        ? "reason" in secrets
          ? secrets
          : clients?.problem
        : { reason: "InvalidRouteKinds", message: `${unknown.kind} cannot be attached here` },
  };
}

/** Whether the listener may serve requests. */
export function isListening(listener: Listener): boolean {
  const { gateway, protocolFault, conflict, spec, secrets } = listener;
  if ((validateGateway(gateway) ?? protocolFault ?? conflict) !== undefined) return false;
  return !endsTls(spec) || secrets.length > 0;
}

/** Whether the listener terminates TLS. */
export function endsTls({ protocol, tls }: ListenerSpec): boolean {
  return isTls(protocol) && tls?.mode !== "Passthrough";
}

function isTls(protocol: string): boolean {
  return ["HTTPS", "TLS"].includes(protocol.toUpperCase());
}

function protocolFaultOf(
  protocol: string,
  spec: ListenerSpec,
  clients: ClientDemand | undefined,
): Problem | undefined {
  const { tls } = spec;
  if (KINDS[protocol] === undefined) {
    const message = `${protocol} is not supported; use ${Object.keys(KINDS).join(", ")}`;
    return { reason: "UnsupportedProtocol", message };
  }
  if (protocol === "HTTPS" && tls?.mode === "Passthrough") {
    return { reason: "UnsupportedValue", message: "protocol HTTPS requires tls.mode Terminate" };
  }
  // Accepting unverified clients would be worse than accepting none.
  if (clients?.check.authorities.length === 0) {
    const message = clients.slip ?? "no valid CA certificate to verify clients";
    return { reason: "NoValidCACertificate", message };
  }
  if (tls?.frontendValidation !== undefined) {
    const message = "frontendValidation has moved to tls.frontend of the Gateway";
    return { reason: "UnsupportedValue", message };
  }
  return undefined;
}

function conflictOf(spec: ListenerSpec, all: readonly ListenerSpec[]): Problem | undefined {
  for (const other of all) {
    if (other === spec || other.port !== spec.port) continue;
    // HTTPS and TLS listeners can share a port, because the client's SNI distinguishes them.
    const areBothTls = isTls(other.protocol) && isTls(spec.protocol);
    if (!areBothTls && other.protocol.toUpperCase() !== spec.protocol.toUpperCase()) {
      const message = `listener ${other.name} speaks ${other.protocol} on port ${spec.port}`;
      return { reason: "ProtocolConflict", message };
    }
    if ((other.hostname ?? ANY_HOST) === (spec.hostname ?? ANY_HOST)) {
      const message = `listener ${other.name} has the same port and hostname`;
      return { reason: "HostnameConflict", message };
    }
  }
  return undefined;
}

function secretsOf(
  spec: ListenerSpec,
  owner: PolicyDocument,
  index: PolicyIndex,
): Problem | { readonly names: readonly string[] } {
  if (!endsTls(spec)) return { names: [] };
  const refs = spec.tls?.certificateRefs ?? [];
  const invalid = (message: string): Problem => ({ reason: "InvalidCertificateRef", message });
  if (refs.length === 0)
    return invalid(`certificateRefs is missing; ${spec.protocol} needs a certificate`);
  const names: string[] = [];
  for (const { group = "", kind = "Secret", namespace = owner.namespace, name } of refs) {
    if (groupOf({ group }) !== "" || kind !== "Secret")
      return invalid(`${kind} ${name} is not a Secret`);
    const from = { group: GATEWAY_GROUP, kind: owner.kind, namespace: owner.namespace };
    if (!isGranted(index, from, { group, kind, namespace, name })) {
      const message = `no ReferenceGrant in ${namespace} permits Secret ${name}`;
      return { reason: "RefNotPermitted", message };
    }
    const secret = index.find("Secret", namespace, name);
    if (secret === undefined) return invalid(`Secret ${namespace}/${name} does not exist`);
    if (secret.object["isCertificate"] !== true) {
      return invalid(`Secret ${namespace}/${name} does not contain a certificate and its key`);
    }
    names.push(`${namespace}/${name}`);
  }
  return { names };
}
