/** `npm run reference` writes the generated pages of the manual, and the definitions for Kubernetes. */
import { writeFileSync } from "node:fs";
import { CRDS_FILE, customResourceDefinitions } from "./crds.ts";
import { GENERATED_PAGES } from "./pages.ts";

for (const [path, render] of Object.entries(GENERATED_PAGES)) {
  writeFileSync(new URL(`../../${path}`, import.meta.url), await render());
}
writeFileSync(CRDS_FILE, customResourceDefinitions());
