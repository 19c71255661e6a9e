/** What several DataPolicy objects demand together: the strictest of each, and the templates of all. */
import type { HeaderEdit } from "../../core/http/header-edits.ts";
import { nameOf, type PolicyDocument } from "../../core/policy.ts";
import { type DataRules, HIDDEN_PATH } from "../../core/privacy.ts";
import { covers } from "../../core/trust/patterns.ts";
import type { DataPolicySpec } from "../documents/data-policies.ts";
import { hideAddress, maskAddress } from "./addresses.ts";
import { PathTemplates } from "./path-templates.ts";

export function specOf({ object }: PolicyDocument): DataPolicySpec {
  return object["spec"] as DataPolicySpec;
}

export class CombinedRules implements DataRules {
  readonly names: string;
  readonly documents: readonly PolicyDocument[];
  /** Those of the documents that name regions. */
  readonly regional: readonly PolicyDocument[];
  readonly egressEdits: readonly HeaderEdit[];
  readonly addressOf: DataRules["addressOf"];
  /** The results of combining these rules with others. */
  readonly unions = new Map<CombinedRules, CombinedRules>();
  readonly #templates: PathTemplates;

  /** The documents must be valid, and sorted by name. */
  constructor(documents: readonly PolicyDocument[]) {
    const specs = documents.map(specOf);
    const modes = specs.map(({ clientAddresses }) => clientAddresses ?? "Masked");
    const headers = specs.flatMap(({ egress }) => egress?.removeHeaders ?? []);
    this.names = documents.map(nameOf).join(", ");
    this.documents = documents;
    this.regional = documents.filter((document) => specOf(document).regions !== undefined);
    this.egressEdits = headers.map((name) => ({ kind: "remove", name, value: "" }));
    this.#templates = new PathTemplates(specs.flatMap(({ paths }) => paths ?? []));
    if (modes.includes("Hidden")) this.addressOf = hideAddress;
    else this.addressOf = modes.includes("Masked") ? maskAddress : String;
  }

  excluding(region: string): string | undefined {
    for (const document of this.regional) {
      if (!isInside(document, region)) return nameOf(document);
    }
    return undefined;
  }

  templateOf(path: string): string {
    return this.#templates.find(path) ?? HIDDEN_PATH;
  }
}

/** A host without a region is outside, even of "*". */
export function isInside(document: PolicyDocument, region: string): boolean {
  const { regions } = specOf(document);
  return regions === undefined || (region !== "" && covers(regions, region));
}

export function describeData(policy: PolicyDocument): string {
  const { paths, clientAddresses, regions, egress } = specOf(policy);
  const effects = [
    `records ${paths?.length ? "paths as templates" : "no paths"}, and keys as hashes`,
    `client addresses ${(clientAddresses ?? "Masked").toLowerCase()}`,
    ...(regions ? [`stays in ${regions.join(", ")}`] : []),
    ...(egress ? [`removes ${egress.removeHeaders.join(", ")} on egress`] : []),
  ];
  return `DataPolicy ${policy.namespace}/${policy.name}: ${effects.join("; ")}`;
}
