/** The generated pages of the manual, by their paths in a checkout. */
import { commandsDocument } from "./commands.ts";
import { configurationDocument } from "./document.ts";
import { metricsDocument } from "./metrics.ts";
import { policyFieldsDocument } from "./policy-fields.ts";

export const GENERATED_PAGES: Readonly<Record<string, () => string | Promise<string>>> = {
  "docs/reference/cli.md": commandsDocument,
  "docs/reference/configuration.md": configurationDocument,
  "docs/reference/metrics.md": metricsDocument,
  "docs/reference/policy-fields.md": policyFieldsDocument,
};
