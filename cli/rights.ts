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

/** In one line. `names`: those that an issuer may certify. */
export function describeRights(rights: Rights, names: readonly string[] | undefined): string {
  const isDefault = rights.workloads.join() === rights.services.join();
  const granted = RIGHTS.filter((right) =>
    right === "workloads" ? !isDefault : rights[right].length > 0,
  );
  const words = granted.map((right) => `${right}=${rights[right].join(",") || "none"}`);
  return [...(names ? [`names=${names.join(",")}`] : []), ...words].join(" ") || "none";
}
