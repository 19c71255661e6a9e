/** The status of XBackends: whether this mesh can use them as they are written. */
import type { PolicyDocument } from "../../core/policy.ts";
import { authorityIn, configMapOf, isConfigMapRef } from "../documents/certificate-authority.ts";
import { type Condition, dated } from "../documents/condition.ts";
import type { ExternalHostSpec } from "../documents/external-hosts.ts";
import type { PolicyIndex } from "../documents/policy-index.ts";

export function externalHostStatus(
  document: PolicyDocument,
  index: PolicyIndex,
): Readonly<Record<string, unknown>> {
  const { group, kind, namespace, name } = document;
  const { tls } = document.object["spec"] as ExternalHostSpec;
  const refs = tls?.validation?.caCertificateRefs ?? [];
  const missing = refs.find((ref) => authorityIn(configMapOf(ref, namespace, index)) === undefined);
  const condition: Condition =
    missing === undefined
      ? { type: "Accepted", status: "True", reason: "Accepted", message: "" }
      : {
          type: "Accepted",
          status: "False",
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
        conditions: [dated(condition, document)],
      },
    ],
  };
}
