/** The plain manifest. Definitions of kinds are not part of it: they are in the chart's folder crds. */
import { execFileSync } from "node:child_process";
import { findProgram } from "../../test/programs/programs.ts";

export const MANIFEST_FILE = "packaging/kubernetes/grapevine.yaml";
const HEAD = `# Rendered from the chart by \`npm run manifest\`. Apply chart/crds with it.
apiVersion: v1
kind: Namespace
metadata: { name: grapevine-system, labels: { pod-security.kubernetes.io/enforce: privileged } }
`;

export function renderManifest(): string {
  const templates = ["agent", "bridge"].flatMap((name) => ["-s", `templates/${name}.yaml`]);
  const args = ["template", "grapevine", "packaging/kubernetes/chart", "-n", "grapevine-system"];
  // Rendering needs no cluster.
  const env = { KUBECONFIG: "/dev/null" };
  const helm = findProgram("helm") ?? "helm";
  return HEAD + execFileSync(helm, [...args, ...templates], { encoding: "utf8", env });
}
