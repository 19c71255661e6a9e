import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished } from "vitest";
import { FileFolder } from "../../../transport/storage/file-folder.ts";

/** It is removed after the test. */
export function temporaryFolder(): { readonly path: string; readonly folder: FileFolder } {
  const path = mkdtempSync(join(tmpdir(), "grapevine-folder-"));
  const folder = new FileFolder(path, (error) => expect.unreachable(error.message));
  onTestFinished(async () => {
    await folder.flush();
    rmSync(path, { recursive: true });
  });
  return { path, folder };
}
