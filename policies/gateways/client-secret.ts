/** The Secrets with the client certificates of Gateways and XBackends. */
import type { PolicyDocument } from "../../core/policy.ts";
import type { ExternalTls } from "../../core/router/external-hosts.ts";
import { problemsIn } from "../../core/schema/schema.ts";
import type { Problem } from "../documents/condition.ts";
import { valueAt } from "../documents/fields.ts";
import { GATEWAY_BACKEND } from "../documents/gateway-tls.ts";
import type { PolicyIndex } from "../documents/policy-index.ts";
import { groupOf, type ObjectRef } from "../documents/references.ts";
import { isGranted } from "./grants.ts";

export type ClientSecret = PolicyDocument | Problem;

const invalid = (message: string): Problem => ({
  reason: "InvalidClientCertificateRef",
  message,
});

/** Undefined if the Gateway has none. A stored Gateway may have any shape here. */
export function gatewaySecretOf(
  gateway: PolicyDocument,
  index: PolicyIndex,
): ClientSecret | undefined {
  const backend = valueAt(gateway.object, "spec.tls.backend");
  const ref = valueAt(backend, "clientCertificateRef");
  if (ref === undefined) return undefined;
  const [slip] = problemsIn(GATEWAY_BACKEND, backend, ["spec", "tls", "backend"]);
  if (slip !== undefined) return invalid(`${slip.path.join(".")}: ${slip.message}`);
  return clientSecretOf(ref as ObjectRef, gateway, index);
}

export function clientSecretOf(
  ref: ObjectRef,
  owner: PolicyDocument,
  index: PolicyIndex,
): ClientSecret {
  const { name } = ref;
  const kind = ref.kind ?? "Secret";
  const namespace = ref.namespace ?? owner.namespace;
  if ((groupOf(ref) ?? "") !== "" || kind !== "Secret") {
    return invalid(`${name} must be of kind Secret and group ""`);
  }
  if (!isGranted(index, owner, { group: "", kind, namespace, name })) {
    return {
      reason: "RefNotPermitted",
      message: `no ReferenceGrant in ${namespace} permits Secret ${name}`,
    };
  }
  const secret = index.find("Secret", namespace, name);
  if (secret === undefined) return invalid(`Secret ${namespace}/${name} does not exist`);
  if (secret.object["isCertificate"] === true) return secret;
  return invalid(`Secret ${namespace}/${name} does not contain a certificate and its key`);
}

/** Connections with another certificate, or with none, are not shared with these. */
export function withClientSecret(tls: ExternalTls, secret: PolicyDocument): ExternalTls {
  const { namespace, name, createdAt, generation, acceptedAt } = secret;
  const id = `${tls.id} as ${namespace}/${name} ${createdAt}.${generation}.${acceptedAt}`;
  return { ...tls, id, clientSecret: secret };
}

/** `who`: the agents for which the Secret is not encrypted. */
export function notReadable({ namespace, name }: PolicyDocument, who: string): Problem {
  const secret = `${namespace}/${name}`;
  const remedy = `permit that with ca issue --gateways ${secret}, and apply the Secret again`;
  return { reason: "NotReadable", message: `${who} cannot read Secret ${secret}; ${remedy}` };
}

export function readerIdsOf({ object }: PolicyDocument): readonly string[] {
  return Object.keys(valueAt(object, "sealed") ?? {});
}
