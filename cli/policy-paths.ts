/** Finds the files that the paths of `--file` stand for: themselves, a directory's, or a kustomization's. */

import { readdirSync, realpathSync, statSync } from "node:fs";
import { basename, dirname, isAbsolute, join, resolve } from "node:path";
import { readFileText } from "../agent/config/input-limits.ts";
import { readSingleYaml } from "../agent/config/yaml.ts";
import { GrapevineError } from "../core/errors.ts";
import { isRecord } from "../core/trust/fields.ts";

export type FoundFiles = Pick<Search, "files" | "unread" | "foreign" | "warnings">;

const POLICY_FILE = /\.(?:ya?ml|json|jsonl|ndjson)$/i;
/** Consul's files, and templates that were not rendered. */
const FOREIGN_FILE = /\.(?:hcl|(?:ya?ml|json)\.(?:j2|tm?pl|template|gotmpl))$/i;
const KUSTOMIZATIONS = ["kustomization.yaml", "kustomization.yml", "Kustomization"];
/** Every other key of a kustomization changes or generates objects. */
const PLAIN_KEYS = ["apiVersion", "kind", "metadata", "resources", "bases"];
const APPLY = "grapevine policy apply -f -";

/** Throws `not_found`, and `policy_invalid` for a directory that another tool must render. */
export function findPolicyFiles(
  folder: string,
  paths: readonly string[],
  isRecursive: boolean,
): FoundFiles {
  const search = new Search(folder, isRecursive);
  for (const path of paths) {
    const before = search.visits;
    search.add(path);
    if (search.visits > before) continue;
    const hint = search.unread.length > 0 ? `; -R reads ${search.unread.join(", ")}` : "";
    throw new GrapevineError("not_found", `${path} has no .yaml, .yml or .json files${hint}`);
  }
  return search;
}

class Search {
  /** Relative to the folder where the given path is; each file once. */
  readonly files: string[] = [];
  /** Subdirectories that only a recursive search would read. */
  readonly unread: string[] = [];
  /** Files of directories that may hold policies, in a format that is not read. */
  readonly foreign: string[] = [];
  /** About the text of kustomizations. */
  readonly warnings: string[] = [];
  /** How often a file or something already seen was reached. */
  visits = 0;
  readonly #folder: string;
  readonly #isRecursive: boolean;
  /** Real paths, so that links and shared bases neither repeat nor loop. */
  readonly #seen = new Set<string>();

  constructor(folder: string, isRecursive: boolean) {
    this.#folder = folder;
    this.#isRecursive = isRecursive;
  }

  add(path: string): void {
    const stats = path === "-" ? undefined : this.#stat(path);
    if (stats === undefined && path !== "-") {
      throw new GrapevineError("not_found", `${path}: file not found`);
    }
    // A pipe, as from the shell's <(...), has no real path.
    const hasRealPath = stats?.isFile() === true || stats?.isDirectory() === true;
    const real = hasRealPath ? realpathSync(resolve(this.#folder, path)) : path;
    const isSeen = this.#seen.has(real);
    this.#seen.add(real);
    if (isSeen || stats?.isDirectory() !== true) this.visits += 1;
    if (isSeen) return;
    if (stats?.isDirectory() === true) this.#addDirectory(path);
    else if (KUSTOMIZATIONS.includes(basename(path))) this.#addKustomization(path);
    else this.files.push(path);
  }

  #addDirectory(path: string): void {
    const names = readdirSync(resolve(this.#folder, path));
    const kustomization = KUSTOMIZATIONS.find((name) => names.includes(name));
    if (kustomization !== undefined) {
      this.add(join(path, kustomization));
      return;
    }
    if (names.includes("Chart.yaml")) {
      const remedy = `render it first: helm template ${path} | ${APPLY}`;
      throw new GrapevineError("policy_invalid", `${path} is a Helm chart; ${remedy}`);
    }
    for (const inner of names.sort().map((name) => join(path, name))) {
      const isDirectory = this.#stat(inner)?.isDirectory() === true;
      // Version control and Kubernetes' volumes keep copies in hidden directories.
      if (isDirectory && basename(inner).startsWith(".")) continue;
      if (isDirectory && !this.#isRecursive) this.unread.push(`${inner}/`);
      else if (isDirectory || POLICY_FILE.test(inner)) this.add(inner);
      else if (FOREIGN_FILE.test(inner)) this.foreign.push(inner);
    }
  }

  #addKustomization(path: string): void {
    const refuse = (why: string) => {
      const remedy = `let kustomize render it: kubectl kustomize ${dirname(path)} | ${APPLY}`;
      return new GrapevineError("policy_invalid", `${path} ${why}; ${remedy}`);
    };
    let text: string;
    try {
      text = readFileText(resolve(this.#folder, path));
    } catch (cause) {
      throw new GrapevineError("policy_invalid", `${path}: ${(cause as Error).message}`, { cause });
    }
    const { documents, problems, warnings } = readSingleYaml(text, path);
    if (problems.length > 0) throw new GrapevineError("policy_invalid", problems.join("\n"));
    this.warnings.push(...warnings);
    const content = documents[0]?.value;
    if (!isRecord(content)) throw refuse("lists no resources");
    const others = Object.keys(content).filter((key) => !PLAIN_KEYS.includes(key));
    if (others.length > 0) throw refuse(`transforms its resources (${others.join(", ")})`);
    const resources = [content["resources"] ?? [], content["bases"] ?? []].flat().map(String);
    if (resources.length === 0) throw refuse("lists no resources");
    for (const resource of resources) {
      const inner = isAbsolute(resource) ? resource : join(dirname(path), resource);
      if (this.#stat(inner) === undefined)
        throw refuse(`lists ${resource}, which is no local file`);
      this.add(inner);
    }
  }

  #stat(path: string) {
    return statSync(resolve(this.#folder, path), { throwIfNoEntry: false });
  }
}
