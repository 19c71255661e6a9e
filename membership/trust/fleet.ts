/** What the documents of the members say about their certificates and roots. */
import { isNewer, readKeptCertificate, rootOf } from "../../core/trust/certificate.ts";
import { type IssuerCertificate, readIssuer } from "../../core/trust/issuer.ts";
import type { NodeId, WallMillis } from "../../core/types.ts";
import type { OwnerDocument } from "../directory/document.ts";
import { isLive, type KnownMesh } from "./contract.ts";
import type { Credentials } from "./credentials.ts";
import type { Delivery } from "./held.ts";

const NAMED_MAX = 10;

export interface KnownIssuer {
  readonly certificate: IssuerCertificate;
  readonly bytes: Uint8Array;
  /** HOST:PORT of its control port. */
  readonly address: string;
  readonly isLive: boolean;
}

/** The members with a valid certificate as an issuer, including this node. */
export function issuersOf(
  mesh: KnownMesh,
  credentials: Credentials,
  wall: WallMillis,
): KnownIssuer[] {
  const issuers: KnownIssuer[] = [];
  for (const member of mesh.members().values()) {
    const bytes = mesh.documentOf(member.id)?.trust?.issuer;
    if (bytes === undefined) continue;
    const certificate = credentials.judgeIssuer(member.id, bytes, wall);
    if (typeof certificate === "string") continue;
    issuers.push({ certificate, bytes, address: member.bind, isLive: isLive(member) });
  }
  return issuers;
}

/** The names of the live members whose document meets the condition, as text; "" if there are none. */
export function nameLive(mesh: KnownMesh, isMeant: (document: OwnerDocument) => boolean): string {
  const names: string[] = [];
  for (const member of mesh.members().values()) {
    const document = isLive(member) ? mesh.documentOf(member.id) : undefined;
    if (document !== undefined && isMeant(document)) names.push(document.name);
  }
  const more = names.length > NAMED_MAX ? ` and ${names.length - NAMED_MAX} more` : "";
  return names.sort().slice(0, NAMED_MAX).join(", ") + more;
}

/** The live members that know neither issuers nor lists of roots. */
export function nameOutdated(mesh: KnownMesh): string {
  return nameLive(mesh, ({ trust }) => trust === undefined);
}

/** The roots on which a member depends. A certificate as an issuer counts only while it is valid. */
export function rootsUsedBy(
  { owner, certificate, trust }: OwnerDocument,
  credentials: Credentials,
  wall: WallMillis,
): NodeId[] {
  const node = readKeptCertificate(certificate);
  const issuer = trust?.issuer && credentials.judgeIssuer(owner, trust.issuer, wall);
  return [
    ...(node ? [rootOf(node)] : []),
    ...(typeof issuer === "object" ? [issuer.authority] : []),
  ];
}

/** Whether the owner uses this certificate, or a newer one. */
export function isDelivered(delivery: Delivery, mesh: KnownMesh): boolean {
  const document = mesh.documentOf(delivery.owner);
  const issuer = document?.trust?.issuer;
  const used =
    delivery.kind === "node"
      ? readKeptCertificate(document?.certificate)
      : issuer && readIssuer(issuer);
  return used !== undefined && !isNewer(delivery, used);
}
