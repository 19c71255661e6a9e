import { readFileSync } from "node:fs";
import { expect, it } from "vitest";
import { parse } from "yaml";
import { VERSION } from "../../agent/version.ts";
import { MANIFEST_FILE, renderManifest } from "../../packaging/kubernetes/manifest.ts";
import { isMissing } from "../programs/programs.ts";

it.skipIf(isMissing("helm"))("has the manifest that `npm run manifest` renders", () => {
  expect(readFileSync(MANIFEST_FILE, "utf8")).toBe(renderManifest());
});

it("gives the chart the version of the package", () => {
  const chart = parse(readFileSync("packaging/kubernetes/chart/Chart.yaml", "utf8"));
  expect(chart).toMatchObject({ version: VERSION, appVersion: VERSION });
});
