/** The status of XBackends: whether this mesh can use them as they are written. */
import type { PolicyDocument } from "../../core/policy.ts";
import { authorityIn, configMapOf, isConfigMapRef } from "../documents/certificate-authority.ts";
import { conditionOf, dated, type Problem } from "../documents/condition.ts";
import type { ExternalHostSpec } from "../documents/external-hosts.ts";
import type { PolicyIndex } from "../documents/policy-index.ts";
import { clientSecretOf, notReadable, readerIdsOf } from "../gateways/client-secret.ts";

export function externalHostStatus(
  document: PolicyDocument,
  index: PolicyIndex,
): Readonly<Record<string, unknown>> {
  const { group, kind, namespace, name } = document;
  const { tls } = document.object["spec"] as ExternalHostSpec;
  const refs = tls?.validation?.caCertificateRefs ?? [];
  const missing = refs.find((ref) => authorityIn(configMapOf(ref, namespace, index)) === undefined);
  const problem =
    missing === undefined
      ? secretProblemOf(document, index)
      : {
          reason: "InvalidCACertificateRef",
          message: isConfigMapRef(missing)
            ? `ConfigMap ${namespace}/${missing.name} has no certificate in ca.crt`
            : `${missing.kind} ${missing.name} is not a ConfigMap`,
        };
  return {
    ancestors: [
      {
        ancestorRef: { group, kind, name },
        controllerName: "grapevine.dev/mesh",
        conditions: [dated(conditionOf("Accepted", problem), document)],
      },
    ],
  };
}

/** Only some agents may be meant to reach the server, so it is enough that one can read the Secret. */
function secretProblemOf(document: PolicyDocument, index: PolicyIndex): Problem | undefined {
  const ref = (document.object["spec"] as ExternalHostSpec).tls?.clientCertificateRef;
  const secret = ref && clientSecretOf(ref, document, index);
  if (!secret) return undefined;
  if ("reason" in secret) return secret;
  return readerIdsOf(secret).length === 0 ? notReadable(secret, "agents") : undefined;
}
