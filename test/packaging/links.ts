import { existsSync, globSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";

/** The relative links of the manual in `folder` that lead to no file. Throws if it has no README. */
export function brokenLinks(folder: string): readonly string[] {
  const pages = [
    "README.md",
    "CHANGELOG.md",
    "SECURITY.md",
    ...globSync("docs/**/*.md", { cwd: folder }),
  ];
  return pages.flatMap((page) => {
    const prose = readFileSync(join(folder, page), "utf8").replace(
      /^```[\s\S]*?^```|`[^`\n]*`/gm,
      "",
    );
    return [...prose.matchAll(/\]\(([^)#:]+)[)#]/g)]
      .filter(([, target = ""]) => !existsSync(join(folder, dirname(page), target)))
      .map(([, target]) => `${page}: ${target}`);
  });
}
