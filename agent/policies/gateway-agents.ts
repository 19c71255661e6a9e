/** Which agents may serve Gateways: their certificates and labels say so in the directory. */
import { readCertificate } from "../../core/trust/certificate.ts";
import type { MeshView } from "../../core/view.ts";
import type { Directory } from "../../membership/directory/directory.ts";
import { parseHostPort } from "../../transport/addresses.ts";
import type { GatewayAgent } from "./administration.ts";

const LABEL = "gateway";

export function gatewayAgents(directory: Directory, view: MeshView): readonly GatewayAgent[] {
  return [...view.members.values()].flatMap(({ id, state, link }): GatewayAgent[] => {
    const document = state === "alive" ? directory.get(id) : undefined;
    const { gateways = [] } = readCertificate(document?.certificate ?? NONE) ?? {};
    if (document === undefined || gateways.length === 0) return [];
    const host = parseHostPort(link)?.host ?? "";
    return [{ id, host, gateways, isServing: document.labels[LABEL] === "true" }];
  });
}

const NONE = new Uint8Array();
