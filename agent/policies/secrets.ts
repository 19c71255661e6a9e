/**
 * Secrets in the mesh. Before anything is signed, stored or sent, the data is encrypted for each agent
 * whose certificate lets it read the Secret. No one else can read it, and no output contains it.
 */

import { createPrivateKey, X509Certificate } from "node:crypto";
import { createSecureContext } from "node:tls";
import type { PolicyDocument, PolicyObject } from "../../core/policy.ts";
import { isBytes, isRecord } from "../../core/trust/fields.ts";
import type { NodeId } from "../../core/types.ts";
import { openSealed, sealFor } from "../../transport/crypto/sealed-box.ts";
import { publicKeyOf } from "../../transport/identity/node-id.ts";
import { describeChain } from "./chain.ts";

/** Certificate and key, as PEM. */
export interface TlsSecret {
  readonly cert: string;
  readonly key: string;
}

type Data = Readonly<Record<string, string>>;

/** The Secret as the mesh keeps it. */
export function sealSecret(object: PolicyObject, readers: readonly NodeId[]): PolicyObject {
  const {
    data = {},
    stringData = {},
    ...rest
  } = object as {
    readonly data?: Data;
    readonly stringData?: Data;
  };
  const values: Record<string, string> = { ...data };
  for (const [name, text] of Object.entries(stringData)) {
    values[name] = Buffer.from(text).toString("base64");
  }
  const plain = Buffer.from(JSON.stringify(values));
  const sealed = readers.flatMap((reader) => {
    const key = publicKeyOf(reader);
    return key === undefined ? [] : [[reader, sealFor(key, plain)] as const];
  });
  const tls = tlsOf(values);
  const isUsable = isCertificate(tls);
  return {
    ...rest,
    isCertificate: isUsable,
    ...(isUsable ? { validity: describeChain(tls.cert) } : {}),
    sealed: Object.fromEntries(sealed),
  };
}

/** Undefined if this agent cannot read it, or if it holds no certificate. */
export function openTlsSecret(
  { object }: PolicyDocument,
  reader: NodeId,
  secretKey: Uint8Array,
): TlsSecret | undefined {
  const sealed = isRecord(object["sealed"]) ? object["sealed"][reader] : undefined;
  if (!isBytes(sealed, Number.MAX_SAFE_INTEGER)) return undefined;
  const plain = openSealed(sealed, secretKey);
  if (plain === undefined) return undefined;
  const tls = tlsOf(JSON.parse(Buffer.from(plain).toString()) as Data);
  return isCertificate(tls) ? tls : undefined;
}

/** Whether it was never encrypted. */
export function isPlainSecret(object: PolicyObject): boolean {
  return "data" in object || "stringData" in object;
}

/** The part that may be shown. */
export function withoutSeals(object: PolicyObject): PolicyObject {
  const {
    sealed: _sealed,
    isCertificate: _,
    validity: _validity,
    data: _data,
    stringData: _text,
    ...rest
  } = object;
  return { ...rest, readableBy: readersOf(object) };
}

/** The agents for which it is encrypted. */
export function readersOf({ sealed }: PolicyObject): readonly string[] {
  return isRecord(sealed) ? Object.keys(sealed) : [];
}

function tlsOf(data: Data): TlsSecret {
  const text = (name: string) => Buffer.from(data[name] ?? "", "base64").toString();
  return { cert: text("tls.crt"), key: text("tls.key") };
}

function isCertificate({ cert, key }: TlsSecret): boolean {
  try {
    // Also throws for a damaged chain, and for a key that is too weak to be served.
    createSecureContext({ cert, key });
    return new X509Certificate(cert).checkPrivateKey(createPrivateKey(key));
  } catch {
    return false;
  }
}
