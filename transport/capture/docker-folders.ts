/**
 * What Docker's files say before its API answers. At boot, it restarts containers before it serves any request, so their
 * lookups have to be held by then.
 */
import { readdir, readFile } from "node:fs/promises";
import { join } from "node:path";
import type { ContainerFolders } from "./engine-client.ts";

const SETTINGS = "/etc/docker/daemon.json";
const USUAL_ROOT = "/var/lib/docker";

interface StoredContainer {
  readonly Config?: { readonly Labels?: Readonly<Record<string, string>> | null };
}

export async function usualDockerFolders(): Promise<ContainerFolders> {
  const settings = await readJson<{ readonly "data-root"?: string }>(SETTINGS);
  return { parent: join(settings?.["data-root"] || USUAL_ROOT, "containers"), inner: "" };
}

/** The ids of the containers with a label that begins with `prefix`. */
export async function labelledIn(parent: string, prefix: string): Promise<Set<string>> {
  const labelled = new Set<string>();
  for (const id of await readdir(parent)) {
    const stored = await readJson<StoredContainer>(join(parent, id, "config.v2.json"));
    const names = Object.keys(stored?.Config?.Labels ?? {});
    if (names.some((name) => name.startsWith(prefix))) labelled.add(id);
  }
  return labelled;
}

/** Undefined if the file is missing or damaged. */
async function readJson<Content>(path: string): Promise<Content | undefined> {
  try {
    return JSON.parse(await readFile(path, "utf8")) as Content;
  } catch {
    return undefined;
  }
}
