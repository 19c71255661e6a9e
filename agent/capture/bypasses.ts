/**
 * Notices containers that dial the server of an XBackend by its own name. That name is not captured: it would take all
 * ports of the server into the mesh, where the XBackend has one.
 */
import { meshHostOf } from "../../core/names.ts";
import type { ExternalHost } from "../../core/router/external-hosts.ts";
import { CONCERNS_MAX, type Concern } from "../../observe/report.ts";

const SHOWN_MS = 15 * 60_000;

export class Bypasses {
  /** By subject. */
  readonly #seen = new Map<string, { readonly concern: Concern; readonly untilMs: number }>();

  /** `name`: what the workload has asked a DNS server outside the mesh for. */
  notice(workload: string, name: string, declared: readonly ExternalHost[], wallMs: number): void {
    const service = declared.find(({ host }) => host === name)?.service;
    if (service === undefined) return;
    const subject = `${workload} calls ${name} past the mesh`;
    const known = this.#seen.get(subject)?.concern;
    if (known === undefined && this.current(wallMs).length >= CONCERNS_MAX) return;
    const concern = known ?? {
      rule: "platform",
      subject,
      title: subject,
      reason: `It has looked that name up, so the XBackend ${service} and its policies do not apply.`,
      remedy: `Let it call http://${meshHostOf({ service, instance: undefined })}`,
      isCritical: false,
      sinceMs: wallMs,
    };
    this.#seen.set(subject, { concern, untilMs: wallMs + SHOWN_MS });
  }

  current(wallMs: number): Concern[] {
    for (const [subject, { untilMs }] of this.#seen)
      if (untilMs <= wallMs) this.#seen.delete(subject);
    return [...this.#seen.values()].map(({ concern }) => concern);
  }
}
