/** Builds each release, once. */
import { buildRelease } from "../build-release.ts";
import { RELEASES } from "../releases.ts";

export function setup(): void {
  for (const release of RELEASES) buildRelease(release);
}
