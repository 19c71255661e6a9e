/** Numbers as people read them: two or three significant digits, always with a unit. */
import type { Unheard } from "./contract.ts";

export { statusText } from "../core/outcome.ts";

export function formatRate(perSecond: number): string {
  if (perSecond === 0) return "0/s";
  if (perSecond < 0.05) return "<0.1/s";
  if (perSecond < 9.95) return `${Number(perSecond.toFixed(1))}/s`;
  if (perSecond < 999.5) return `${Math.round(perSecond)}/s`;
  return `${(perSecond / 1_000).toFixed(perSecond < 9_950 ? 1 : 0)}k/s`;
}

export function formatDuration(ms: number | null): string {
  if (ms === null) return "–";
  if (ms < 9.95) return `${ms.toFixed(1)} ms`;
  if (ms < 999.5) return `${Math.round(ms)} ms`;
  if (ms < 59_500) return `${(ms / 1_000).toFixed(ms < 9_950 ? 1 : 0)} s`;
  const seconds = Math.round(ms / 1_000);
  if (seconds < 3_600) return `${Math.floor(seconds / 60)} min ${seconds % 60} s`;
  const minutes = Math.round(seconds / 60);
  if (minutes < 48 * 60) return `${Math.floor(minutes / 60)} h ${minutes % 60} min`;
  return `${Math.floor(minutes / 1_440)} days`;
}

export function formatShare(share: number): string {
  if (share === 0) return "0%";
  if (share < 0.001) return "<0.1%";
  return `${Number((share * 100).toFixed(share < 0.0995 ? 1 : 0))}%`;
}

/** HH:MM:SS in UTC, with ".mmm" on demand. */
export function formatClock(unixMs: number, withMillis = false): string {
  const two = (value: number) => String(Math.floor(value)).padStart(2, "0");
  const day = ((unixMs % 86_400_000) + 86_400_000) % 86_400_000;
  const text = `${two(day / 3_600_000)}:${two((day / 60_000) % 60)}:${two((day / 1_000) % 60)}`;
  return withMillis ? `${text}.${String(Math.floor(day % 1_000)).padStart(3, "0")}` : text;
}

/** "web" for "default/web"; other namespaces stay. */
export function shortService(key: string): string {
  if (key.startsWith("outside:")) return key.slice("outside:".length);
  const name = key.startsWith("default/") ? key.slice("default/".length) : key;
  return name.replace(/^([^/]*\/)?actor--/, "actor $1");
}

/** Ids are unique only within a service, so the service is added unless the id begins with it. */
export function instanceName(service: string, id: string): string {
  const name = shortService(service);
  return id.startsWith(`${name}-`) ? id : `${name}/${id}`;
}

export function plural(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? "" : "s"}`;
}

/** "a, b and c"; at most `max` names. */
export function listNames(names: readonly string[], max = 4): string {
  if (names.length > max)
    return `${names.slice(0, max - 1).join(", ")} and ${names.length - max + 1} more`;
  if (names.length < 2) return names.join("");
  return `${names.slice(0, -1).join(", ")} and ${names.at(-1)}`;
}

const UNHEARD_NAMED_MAX = 10;

/** "no answer from a and b; c was not asked", or "" if nobody is missing. Earlier releases omit the lists. */
export function describeUnheard({ silent = [], notAsked = [] }: Partial<Unheard>): string {
  const verb = notAsked.length === 1 ? "was" : "were";
  return [
    silent.length > 0 && `no answer from ${listNames(silent, UNHEARD_NAMED_MAX)}`,
    notAsked.length > 0 && `${listNames(notAsked, UNHEARD_NAMED_MAX)} ${verb} not asked`,
  ]
    .filter(Boolean)
    .join("; ");
}

/** Where the manual explains the findings of a rule, from the root of a checkout or a package. */
export function troubleshootingOf(rule: string): string {
  return `docs/guides/troubleshooting.md#${rule}`;
}

/** For the text and the attributes of a page. */
export function escaped(text: string): string {
  return text.replace(/[&<>"']/g, (character) => `&#${character.charCodeAt(0)};`);
}
