import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { expect, it } from "vitest";
import { parse, parseAllDocuments } from "yaml";
import { VERSION } from "../../agent/version.ts";
import { MANIFEST_FILE, renderManifest } from "../../packaging/kubernetes/manifest.ts";
import { findProgram, isMissing } from "../programs/programs.ts";

it.skipIf(isMissing("helm"))("has the manifest that `npm run manifest` renders", () => {
  expect(readFileSync(MANIFEST_FILE, "utf8")).toBe(renderManifest());
});

it("gives the chart the version of the package", () => {
  const chart = parse(readFileSync("packaging/kubernetes/chart/Chart.yaml", "utf8"));
  expect(chart).toMatchObject({ version: VERSION, appVersion: VERSION });
});

it.skipIf(isMissing("helm"))("refuses each variable in `env` that it would override", () => {
  const render = (name: string) => {
    const args = ["template", "packaging/kubernetes/chart", "--set", `env.${name}=given`];
    const env = { KUBECONFIG: "/dev/null" };
    return spawnSync(findProgram("helm") ?? "helm", args, { encoding: "utf8", env });
  };
  const later =
    render("ANY")
      .stdout.match(/"given" \}\n(?: +(?:- \{|#).*\n)+/g)
      ?.join("") ?? "";
  const names = new Set(later.match(/GRAPEVINE_\w+/g));
  expect(names).toContain("GRAPEVINE_CAPTURE_USER");
  for (const name of names)
    expect(render(name).stderr).toContain(`env.${name} would be overridden`);
});

it.skipIf(isMissing("helm"))("renders no hook for tools that would apply it", () => {
  const args = ["template", "packaging/kubernetes/chart", "--set", "gateways.minAvailable=1"];
  const env = { KUBECONFIG: "/dev/null" };
  const { stdout } = spawnSync(findProgram("helm") ?? "helm", args, { encoding: "utf8", env });
  const objects = parseAllDocuments(stdout).map((each) => each.toJS());
  const titles = objects.map(({ kind, metadata }) => `${kind} ${metadata.name}`);
  expect(titles.filter((title) => /Job|uninstall|Budget/.test(title)).sort()).toEqual([
    "PodDisruptionBudget grapevine-bridge",
    "PodDisruptionBudget grapevine-gateway",
  ]);
});
