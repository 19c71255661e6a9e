/** Runs the commands of docs/guides/kubernetes-routes.md. */
import { mkdirSync, readFileSync } from "node:fs";
import { resolve } from "node:path";
import { ADDRESSES, type Cluster } from "./lab.ts";
import { runAsReader } from "./reader.ts";

/** The command of this checkout. */
export const GRAPEVINE = ["node", resolve("cli/grapevine.js")];

/** The operator's files, such as the folder ca, stay in the lab's folder "operator". */
export function followGuide(
  { lab, env }: Cluster,
  heading: string,
  variables: Readonly<Record<string, string>> = {},
): Promise<string> {
  const guide = readFileSync("docs/guides/kubernetes-routes.md", "utf8");
  const section = guide.split(/^#+ /m).find((text) => text.startsWith(`${heading}\n`));
  const [, commands] = /^```sh\n(.*?)^```/ms.exec(section ?? "") ?? [];
  if (commands === undefined) throw new Error(`the guide has no commands under "${heading}"`);
  mkdirSync(lab.file("operator"), { recursive: true });
  const script = `cd ${lab.file("operator")}; grapevine() { ${GRAPEVINE.join(" ")} "$@"; }\n${commands}`;
  const all = { ...env, GRAPEVINE_CA_PASSPHRASE: "", BRIDGE: ADDRESSES.n1, ...variables };
  return runAsReader(lab, "lab", script, all);
}
