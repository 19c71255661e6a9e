/** XBackend (Gateway API): a server outside the mesh, and the protocol to use with it. */

import { choice, type Infer, isAbsent, object, type Rule, text } from "../../core/schema/schema.ts";
import { tlsValidation } from "./backend-tls.ts";
import { gatewayKind } from "./kind-schema.ts";
import { OBJECT_REF, PORT, PRECISE_HOSTNAME } from "./references.ts";

/** The API group of Gateway API's experimental kinds. */
export const EXPERIMENTAL_GROUP = "gateway.networking.x-k8s.io";
export const EXTERNAL_HOST_KIND = "XBackend";

const PROTOCOLS = ["HTTP", "HTTP11", "HTTP2", "H2C", "GRPC", "TCP", "WSS", "MCP"] as const;

const isOutside: Rule = ({ hostname }, blame) => {
  const name = String(hostname);
  if (/^[0-9.]+$/.test(name)) blame("must be a name, not an address", "hostname");
  if (/(?:^|\.)(?:mesh|cluster\.local)$/.test(name)) {
    blame("belongs to the mesh; refer to its Service instead", "hostname");
  }
};

const VALIDATION = tlsValidation(({ wellKnownCACertificates, caCertificateRefs }, blame) => {
  if (isAbsent(wellKnownCACertificates) || isAbsent(caCertificateRefs)) return;
  blame("cannot be combined with wellKnownCACertificates", "caCertificateRefs");
});

const PORT_NAME = text(
  "a DNS label of a-z, 0-9 and -",
  /^(?:[a-z0-9](?:[a-z0-9-]*[a-z0-9])?)?$/,
  63,
);

const onePort: Rule = ({ number, port }, blame) => {
  if (isAbsent(number) === isAbsent(port)) blame("needs a number, such as { number: 443 }");
};

const certificateOfMode: Rule = ({ mode, clientCertificateRef }, blame) => {
  const isMutual = mode === "ClientAndServer";
  if (isMutual && isAbsent(clientCertificateRef))
    blame("needs a clientCertificateRef for ClientAndServer");
  if (!isMutual && !isAbsent(clientCertificateRef))
    blame("needs mode: ClientAndServer", "clientCertificateRef");
};

const TLS = object(
  {
    mode: choice("None", "ServerOnly", "ClientAndServer"),
    clientCertificateRef: OBJECT_REF,
    validation: VALIDATION,
  },
  ["mode"],
  certificateOfMode,
);

const TLS_BY_PROTOCOL: Rule = ({ protocol, tls }, blame) => {
  const { mode = "None" } = (tls ?? {}) as { readonly mode?: string };
  const isPlain = mode === "None";
  if (protocol === "H2C" && !isPlain) blame("is without TLS; with it, use HTTP2", "protocol");
  if ((protocol === "HTTP2" || protocol === "WSS") && isPlain) {
    blame(`needs tls, such as { mode: ServerOnly }`, "protocol");
  }
};

const EXTERNAL_HOST = object(
  {
    // The published schema has EndpointSelector, too, which selects Pods.
    type: choice("ExternalHostname"),
    port: object({ number: PORT, port: PORT, name: PORT_NAME }, [], onePort),
    externalHostname: object({ hostname: PRECISE_HOSTNAME }, ["hostname"], isOutside),
    protocol: choice(...PROTOCOLS),
    tls: TLS,
  },
  ["type", "port", "externalHostname"],
  TLS_BY_PROTOCOL,
);

export type ExternalHostSpec = Infer<typeof EXTERNAL_HOST>;

export const EXTERNAL_HOST_SCHEMA = gatewayKind(EXTERNAL_HOST_KIND, ["v1alpha1"], EXTERNAL_HOST, {
  group: EXPERIMENTAL_GROUP,
});
