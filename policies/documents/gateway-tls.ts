/** The TLS settings of a whole Gateway: which client certificates its listeners require, and which one it presents. */

import { choice, isAbsent, list, object, type Rule } from "../../core/schema/schema.ts";
import { isRecord } from "../../core/trust/fields.ts";
import { OBJECT_REF, PORT } from "./references.ts";

const VALIDATION = object(
  {
    caCertificateRefs: list(OBJECT_REF, { min: 1, max: 16 }),
    mode: choice("AllowValidOnly", "AllowInsecureFallback"),
  },
  ["caCertificateRefs"],
);

const NO_CHECK = "so that no client needs a certificate; add one, or remove it if you mean that";

const portHasValidation: Rule = ({ validation }, blame) => {
  if (!isAbsent(validation)) return;
  blame(
    "has no validation, so that no client on this port needs a certificate; " +
      "if you mean that, write default: {} and list the other ports under perPort",
  );
};

const PER_PORT = list(
  object({ port: PORT, tls: object({ validation: VALIDATION }, [], portHasValidation) }, [
    "port",
    "tls",
  ]),
  { max: 64, unique: "port" },
);

const hasValidation: Rule = ({ default: general, perPort }, blame) => {
  if (isRecord(general) && !isAbsent(general["validation"])) return;
  if (!Array.isArray(perPort) || perPort.length === 0) blame(`has no validation, ${NO_CHECK}`);
};

export const GATEWAY_BACKEND = object({ clientCertificateRef: OBJECT_REF });

export const GATEWAY_TLS = object(
  {
    frontend: object(
      { default: object({ validation: VALIDATION }), perPort: PER_PORT },
      [],
      hasValidation,
    ),
    backend: GATEWAY_BACKEND,
  },
  [],
  ({ frontend, backend }, blame) => {
    if (isAbsent(frontend) && isAbsent(backend)) blame(`has no frontend, ${NO_CHECK}`);
  },
);
