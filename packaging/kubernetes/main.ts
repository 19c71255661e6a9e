/** `npm run manifest` renders the chart with its default values, for installing without Helm. It needs helm. */
import { writeFileSync } from "node:fs";
import { MANIFEST_FILE, renderManifest } from "./manifest.ts";

writeFileSync(MANIFEST_FILE, renderManifest());
