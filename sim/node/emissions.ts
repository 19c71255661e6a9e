/**
 * Decodes what a process signs at the time of signing. This is the simulator's own log of who
 * announced what, against which all beliefs are checked. It decodes the documented wire format,
 * independently of the nodes.
 */
import { decode } from "../../core/codec.ts";
import { isEqual } from "../../core/collections/byte-arrays.ts";
import type { NodeId } from "../../core/types.ts";
import type { NodeEvent } from "../trace.ts";

export type Emission =
  | Extract<NodeEvent, { kind: "announced" | "published" }>
  | (Omit<Extract<NodeEvent, { kind: "accused" }>, "subject"> & { readonly subject: NodeId });

const MEMBER_DOMAIN = new TextEncoder().encode("grapevine member record 1\0");
const ENVELOPE_DOMAIN = new TextEncoder().encode("grapevine-signed-statement-v1\0");
const OWNER_KIND = 2;
const VERDICTS = ["suspect", "dead", "forgotten"] as const;
const BASES = ["silence", "window", "deaf", "refused", "agreed", "operator"];

/** Undefined for signatures that are irrelevant here: certificates, vitals. */
export function readEmission(signed: Uint8Array): Emission | undefined {
  if (startsWith(signed, MEMBER_DOMAIN)) {
    return readMemberRecord(decode(signed.subarray(MEMBER_DOMAIN.length)));
  }
  if (!startsWith(signed, ENVELOPE_DOMAIN)) return undefined;
  if (signed[ENVELOPE_DOMAIN.length] !== OWNER_KIND) return undefined;
  return readDocument(decode(signed.subarray(ENVELOPE_DOMAIN.length + 1)));
}

function readMemberRecord(body: unknown): Emission | undefined {
  if (!Array.isArray(body)) return undefined;
  const [form, subject, epoch, incarnation, fifth, , basis] = body as [
    number,
    NodeId,
    number,
    number,
    number,
    unknown,
    number,
  ];
  if (form === 1) return { kind: "announced", epoch, incarnation, left: (fifth & 2) !== 0 };
  const verdict = VERDICTS[fifth];
  if (form !== 2 || verdict === undefined) return undefined;
  return { kind: "accused", subject, epoch, incarnation, verdict, basis: BASES[basis] ?? "" };
}

function readDocument(fields: unknown): Emission | undefined {
  if (typeof fields !== "object" || fields === null) return undefined;
  const { part, epoch, seq, notAfter, instances } = fields as {
    part: number;
    epoch: number;
    seq: number;
    notAfter: number;
    instances: unknown;
  };
  // A malicious member also signs things that are not valid documents.
  if (!Array.isArray(instances)) return undefined;
  const names = instances.map((entry: unknown) => {
    const { namespace, name, id } = (entry ?? {}) as Record<string, unknown>;
    return `${namespace}/${name}/${id}`;
  });
  const isLater = instances.some((entry: unknown) => Object.hasOwn(Object(entry), "laterField"));
  return { kind: "published", part, epoch, seq, notAfter, instances: names, isLater };
}

function startsWith(bytes: Uint8Array, head: Uint8Array): boolean {
  return isEqual(bytes.subarray(0, head.length), head);
}
