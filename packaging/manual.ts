/** The manual as the packages ship it, with the alert rules and the other files that it tells users to take. */
import { cpSync, existsSync, globSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";

/** They keep their places, and so the links between them work. */
const SHIPPED = [
  ...["README.md", "CHANGELOG.md", "SECURITY.md", "LICENSE", "docs"],
  ...["telemetry/alerts.yaml", "telemetry/grafana-dashboard.json"],
  ...["packaging/Dockerfile", "packaging/debian/grapevine.service"],
];
/** Code comes first, because it may look like a link. */
const CODE_OR_LINK =
  /^```[\s\S]*?^```|`[^`\n]*`|\[((?:[^[\]]|\[[^\]]*\])*)\]\(([^)\s#:]+)(?:#[^)\s]*)?\)/gm;

/** Copies the manual from the current directory. Links to source files become their paths. */
export function stageManual(folder: string): void {
  for (const path of SHIPPED) cpSync(path, join(folder, path), { recursive: true });
  for (const page of globSync(["*.md", "docs/**/*.md"], { cwd: folder })) {
    const file = join(folder, page);
    const text = readFileSync(file, "utf8").replace(
      CODE_OR_LINK,
      (all, label?: string, target?: string) => {
        if (label === undefined || target === undefined) return all;
        const path = join(dirname(page), target);
        // A link that is broken in the repository stays, so that a test finds it.
        if (existsSync(join(folder, path)) || !existsSync(path)) return all;
        return path.endsWith(label.replaceAll("`", "")) ? `\`${path}\`` : `${label} (\`${path}\`)`;
      },
    );
    writeFileSync(file, text);
  }
}
