import { readdirSync } from "node:fs";
import { join } from "node:path";

const GENERATED = /^(?:\..*|build|dist|node_modules)$/;

/** The top-level folders of a checkout that hold TypeScript. */
export function sourceFolders(root: string): string[] {
  const hasSource = (name: string) =>
    readdirSync(join(root, name), { recursive: true, encoding: "utf8" }).some((path) =>
      path.endsWith(".ts"),
    );
  return readdirSync(root, { withFileTypes: true })
    .filter((entry) => entry.isDirectory() && !GENERATED.test(entry.name) && hasSource(entry.name))
    .map(({ name }) => name);
}
