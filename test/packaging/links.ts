/** Follows the links of Markdown pages, down to the heading. */
import { existsSync, globSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";

const CODE_BLOCK = /^ *```[\s\S]*?^ *```/gm;

/** The pages of the manual in `folder`, which is a checkout or a package. */
export function pagesOf(folder: string): readonly string[] {
  const found = globSync(["docs/**/*.md", "examples/*/README.md"], { cwd: folder });
  return ["README.md", "CHANGELOG.md", "SECURITY.md", ...found.sort()];
}

/** The anchors that GitHub gives to the headings of a page. */
function anchorsOf(page: string): readonly string[] {
  const seen = new Map<string, number>();
  return [...page.replace(CODE_BLOCK, "").matchAll(/^#+ (.*)/gm)].map(([, heading = ""]) => {
    const anchor = heading
      .replace(/\]\([^)]*\)/g, "")
      .toLowerCase()
      .replace(/[^\p{L}\p{N} _-]/gu, "")
      .replaceAll(" ", "-");
    const repeats = seen.get(anchor) ?? 0;
    seen.set(anchor, repeats + 1);
    return repeats === 0 ? anchor : `${anchor}-${repeats}`;
  });
}

/** The relative links of a page, as paths from `folder` with their anchors. */
export function linksOf(folder: string, page: string): readonly string[] {
  const prose = readFileSync(join(folder, page), "utf8")
    .replace(CODE_BLOCK, "")
    .replace(/`[^`\n]*`/g, "");
  return [...prose.matchAll(/\]\((?!\w+:)([^)#\s]*)(#[^)\s]*)?\)/g)].map(
    ([, path = "", anchor = ""]) => (path === "" ? page : join(dirname(page), path)) + anchor,
  );
}

/** Whether `target`, a path with or without an anchor, names a file of `folder` and a heading in it. */
export function leadsSomewhere(folder: string, target: string): boolean {
  const [path = "", anchor] = target.split("#");
  const file = join(folder, path);
  if (!existsSync(file)) return false;
  return anchor === undefined || anchorsOf(readFileSync(file, "utf8")).includes(anchor);
}

/** The links of the manual in `folder` that lead to no file or heading. Throws if it has no README. */
export function brokenLinks(folder: string): readonly string[] {
  return pagesOf(folder).flatMap((page) =>
    linksOf(folder, page)
      .filter((target) => !leadsSomewhere(folder, target))
      .map((target) => `${page}: ${target}`),
  );
}
