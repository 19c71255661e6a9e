/** The releases that this version must keep working. Add each new one at the end. */
import { dirname, join } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { CLI } from "../support/fleet.ts";

const COMMITS = [
  "bdbfbc911542b3f97ce15d95d1941cd3b33ec109",
  "bb759c6aa8792e5dcf87b44050f236841f52d140",
  "1f3ea542adbfb26148e02a61251be9a2995aea0a",
];

export const REPOSITORY = fileURLToPath(new URL("../..", import.meta.url));

export interface Version {
  readonly name: string;
  readonly folder: string;
  /** The file to run as `grapevine`. */
  readonly command: string;
  /** The URL of the module "grapevine". */
  readonly sdk: string;
}

export interface Release extends Version {
  readonly commit: string;
}

/** Not in node_modules, where Node runs no TypeScript. */
export const RELEASES: readonly Release[] = COMMITS.map((commit) => {
  const name = commit.slice(0, 8);
  const folder = join(REPOSITORY, "build/releases", name);
  return {
    name,
    commit,
    folder,
    command: join(folder, "cli/grapevine.js"),
    sdk: urlOf({ folder }, "index.ts"),
  };
});

/** This version runs as it is packaged. */
export const CURRENT: Version = {
  name: "current",
  folder: REPOSITORY,
  command: CLI,
  sdk: urlOf({ folder: dirname(CLI) }, "index.js"),
};

/** Whether a release is the named one or a later one. */
export function isSince(release: Version, first: string): boolean {
  const names = RELEASES.map(({ name }) => name);
  return names.indexOf(release.name) >= names.indexOf(first);
}

/** The named release and those before it that share a mesh with this version. */
export function meshReleasesUpTo(last: string): readonly Release[] {
  return MESH_RELEASES.filter((release) => release.name === last || !isSince(release, last));
}

/** These have policies, revocations, workloads and maintenance, and share a mesh with this version. */
export const MESH_RELEASES = RELEASES.filter((release) => isSince(release, "bb759c6a"));

export function urlOf({ folder }: Pick<Version, "folder">, path: string): string {
  return pathToFileURL(join(folder, path)).href;
}
