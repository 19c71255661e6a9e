/** `npm run reference` regenerates docs/reference/configuration.md and the definitions for Kubernetes. */
import { writeFileSync } from "node:fs";
import { CRDS_FILE, customResourceDefinitions } from "./crds.ts";
import { configurationDocument } from "./document.ts";

writeFileSync(
  new URL("../../docs/reference/configuration.md", import.meta.url),
  configurationDocument(),
);
writeFileSync(CRDS_FILE, customResourceDefinitions());
