/** The servers outside the mesh that XBackends declare. */

import { append } from "../../core/collections/maps.ts";
import { GrapevineError } from "../../core/errors.ts";
import { serviceKey } from "../../core/names.ts";
import type { PolicyDocument } from "../../core/policy.ts";
import type { ExternalHost, ExternalHosts, ExternalTls } from "../../core/router/external-hosts.ts";
import { conforms } from "../../core/schema/schema.ts";
import type { RegisteredProtocol, ServiceKey } from "../../core/types.ts";
import { alternativeNamesOf } from "../documents/backend-tls.ts";
import { authorityIn, configMapOf } from "../documents/certificate-authority.ts";
import {
  EXTERNAL_HOST_KIND,
  EXTERNAL_HOST_SCHEMA,
  type ExternalHostSpec,
} from "../documents/external-hosts.ts";
import { compareAge, PolicyIndex } from "../documents/policy-index.ts";
import { clientSecretOf, withClientSecret } from "../gateways/client-secret.ts";

/** Of the only instance that such a service has. */
const INSTANCE = "outside";
const HTTP_PORT = 80;
const HTTPS_PORT = 443;

const PROTOCOLS: Readonly<Record<string, RegisteredProtocol>> = {
  TCP: "tcp",
  GRPC: "grpc",
  H2C: "h2c",
  HTTP2: "h2c",
};

export class DeclaredHosts implements ExternalHosts {
  readonly all: readonly ExternalHost[];
  readonly #byService: ReadonlyMap<ServiceKey, ExternalHost>;
  readonly #byHost = new Map<string, ExternalHost[]>();

  constructor(documents: readonly PolicyDocument[]) {
    const declared = documents
      .filter(
        ({ kind, object }) => kind === EXTERNAL_HOST_KIND && conforms(EXTERNAL_HOST_SCHEMA, object),
      )
      .sort(compareAge);
    const index = new PolicyIndex(declared.length === 0 ? [] : documents);
    this.all = declared.map((document) => hostOf(document, index));
    this.#byService = new Map(this.all.map((host) => [host.service, host]));
    for (const host of this.all) append(this.#byHost, host.host, host);
  }

  get(service: ServiceKey): ExternalHost | undefined {
    return this.#byService.get(service);
  }

  /** Several namespaces may declare a host: that of the caller comes first, then the oldest. */
  find(host: string, port: number, namespace: string): ExternalHost | undefined {
    const fitting = this.#byHost
      .get(host.toLowerCase().replace(/\.$/, ""))
      ?.filter((each) => each.port === port || (port === HTTP_PORT && isHttps(each)));
    return fitting?.find(({ service }) => service.startsWith(`${namespace}/`)) ?? fitting?.[0];
  }
}

/** Plain requests to such a host are encrypted on their way. */
function isHttps({ port, tls, protocol }: ExternalHost): boolean {
  return port === HTTPS_PORT && tls !== undefined && protocol !== "tcp";
}

function hostOf(document: PolicyDocument, index: PolicyIndex): ExternalHost {
  const spec = document.object["spec"] as ExternalHostSpec;
  const { hostname: host } = spec.externalHostname;
  const port = (spec.port.number ?? spec.port.port) as number;
  const protocol = PROTOCOLS[spec.protocol ?? ""] ?? "http";
  const tls = tlsOf(document, spec, index);
  const isDefault = port === (tls === undefined ? HTTP_PORT : HTTPS_PORT);
  return {
    service: serviceKey(document.namespace, document.name),
    id: INSTANCE,
    protocol,
    // http://payments.shop.mesh needs no port, whatever the server's is.
    ports: protocol === "tcp" ? [port] : [...new Set([HTTP_PORT, port])],
    host,
    port,
    authority: isDefault ? host : `${host}:${port}`,
    ...presenting(tls, document, index),
  };
}

function presenting(
  tls: ExternalTls | undefined,
  document: PolicyDocument,
  index: PolicyIndex,
): Pick<ExternalHost, "tls" | "refusal"> {
  const ref = (document.object["spec"] as ExternalHostSpec).tls?.clientCertificateRef;
  const secret = ref && clientSecretOf(ref, document, index);
  if (tls === undefined || !secret) return { tls };
  if (!("reason" in secret)) return { tls: withClientSecret(tls, secret) };
  const message = `${EXTERNAL_HOST_KIND} ${document.namespace}/${document.name} is invalid: ${secret.message}`;
  return { tls, refusal: new GrapevineError("upstream_refused", message) };
}

function tlsOf(
  document: PolicyDocument,
  { tls, externalHostname, protocol = "HTTP" }: ExternalHostSpec,
  index: PolicyIndex,
): ExternalTls | undefined {
  const { namespace, name } = document;
  // Whoever says how to verify the server does not mean to send it plain text.
  if (tls === undefined || (tls.mode === "None" && tls.validation === undefined)) return undefined;
  const { hostname: serverName = externalHostname.hostname, caCertificateRefs } =
    tls.validation ?? {};
  const maps = caCertificateRefs?.map((ref) => configMapOf(ref, namespace, index));
  const isHttp2 = ["HTTP2", "H2C", "GRPC"].includes(protocol);
  const subjectAltNames = alternativeNamesOf(tls.validation);
  // An object that is deleted and applied again may repeat a generation.
  const versions = [document, ...(maps ?? [])].map(
    (each) => `${each?.createdAt}.${each?.generation}`,
  );
  return {
    id: [namespace, name, ...versions].join(" "),
    serverName,
    ...(subjectAltNames.length === 0 ? {} : { subjectAltNames }),
    authorities: maps?.flatMap((map) => authorityIn(map) ?? []),
    protocols: protocol === "TCP" ? [] : [isHttp2 ? "h2" : "http/1.1"],
  };
}
