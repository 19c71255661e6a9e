/** The rights of a certificate, as rows of a table. */
import { RIGHTS, type Right, type Rights } from "../core/trust/patterns.ts";

const TITLES: Readonly<Record<Right, string>> = {
  services: "may offer",
  policies: "may sign policies for",
  gateways: "may serve",
  observe: "may observe",
  workloads: "may call as",
};

export function rightsRows(rights: Rights): string[][] {
  return RIGHTS.map((right) => [TITLES[right], rights[right].join(", ") || "none"]);
}
