/** A copy of the source in its own folder for one mutant, with symlinked dependencies. */
import { cpSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { sourceFolders } from "../../support/source-folders.ts";
import { applyHunks, type FilePatch } from "./patch.ts";

const ROOT = fileURLToPath(new URL("../../../", import.meta.url));
/** The command line depends on none of these. */
const UNUSED = ["bench", "examples", "packaging", "test"];
const ALONE = ["index.ts", "package.json", "tsconfig.json"];

export interface Tree {
  readonly root: string;
  remove(): void;
}

/** Throws, and removes the copy, if the patch does not apply. */
export function createTree(files: readonly FilePatch[]): Tree {
  const root = mkdtempSync(join(tmpdir(), "grapevine-mutant-"));
  const remove = () => rmSync(root, { recursive: true, force: true });
  try {
    const folders = sourceFolders(ROOT).filter((name) => !UNUSED.includes(name));
    for (const name of [...folders, ...ALONE]) {
      cpSync(join(ROOT, name), join(root, name), { recursive: true });
    }
    symlinkSync(join(ROOT, "node_modules"), join(root, "node_modules"), "dir");
    for (const file of files) writeFileSync(join(root, file.path), mutated(file));
  } catch (error) {
    remove();
    throw error;
  }
  return { root, remove };
}

/** The file's content with its hunks applied; throws if they do not match. */
export function mutated(file: FilePatch): string {
  return applyHunks(readFileSync(join(ROOT, file.path), "utf8"), file);
}
