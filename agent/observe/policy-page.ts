/**
 * The dashboard's page of policies. Anyone who reaches the admin address may read it, so it holds
 * names and rules in words, but not the objects: their filters may set credentials.
 */
import type { PolicyDocument, PolicyKey } from "../../core/policy.ts";
import type { ServiceKey } from "../../core/types.ts";
import type { Answers } from "../../observe/answers.ts";
import type { PolicyDetail, PolicyRow, RuleTraffic } from "../../observe/contract.ts";
import { isAccessPolicy } from "../../policies/access/access-table.ts";
import { problemsOf } from "../../policies/kinds.ts";
import { describeLimit } from "../../policies/limits/rate-limits.ts";
import { isDryRun, reachOf } from "../../policies/reach.ts";
import { isRoute, Route } from "../../policies/routes/route.ts";
import type { PolicyAdministration } from "../policies/administration.ts";
import type { PolicyVersions } from "./policy-versions.ts";
import { describeRule } from "./policy-words.ts";

export interface PageSources {
  readonly policies: Pick<PolicyAdministration, "standings">;
  readonly versions: Pick<PolicyVersions, "of">;
  readonly answers: () => Promise<Answers>;
  /** The rules of an AccessPolicy, with the requests that each has decided today. */
  readonly accessRules: (
    policy: PolicyDocument,
  ) => Promise<Pick<PolicyDetail, "rules" | "uncounted">>;
}

export class PolicyPage {
  readonly #sources: PageSources;

  constructor(sources: PageSources) {
    this.#sources = sources;
  }

  rows(): readonly PolicyRow[] {
    return this.#sources.policies
      .standings()
      .map(({ document, ...standing }) => ({ ...nameOf(document), ...standing }));
  }

  /** Undefined if no such object is in force. */
  async detail(name: Omit<PolicyKey, "group">): Promise<PolicyDetail | undefined> {
    const [found] = this.#sources.policies.standings(name);
    if (found === undefined) return undefined;
    const { document, ...standing } = found;
    const [{ versions }, traffic] = await Promise.all([
      this.#sources.versions.of(document),
      isAccessPolicy(document)
        ? this.#sources.accessRules(document)
        : this.#rulesOf(document).then((rules) => ({ rules, uncounted: [] })),
    ]);
    return {
      ...nameOf(document),
      ...standing,
      services: reachOf(document),
      ...traffic,
      versions: versions.map(({ object: _, ...version }) => version),
    };
  }

  async #rulesOf(document: PolicyDocument): Promise<readonly RuleTraffic[]> {
    if (problemsOf(document.object).length > 0) return [];
    const isLimit = document.kind === "RateLimit";
    if (!isLimit && !isRoute(document)) return [];
    const answers = await this.#sources.answers();
    if (isLimit) {
      const signals = answers.signalsOf(reachOf(document));
      return [{ rule: "limit", text: afterTitle(describeLimit(document)), signals, today: null }];
    }
    const route = new Route(document);
    const own = `${document.namespace}/` as ServiceKey;
    return route.rules.map(({ name, backendRefs = [] }, at) => ({
      rule: `rule ${name ?? at + 1}`,
      text: afterTitle(describeRule(route, at, route.parents()[0]?.service ?? own)),
      // Traffic is counted by backend, so a redirect has no figures.
      signals: backendRefs.length === 0 ? null : answers.signalsOfRule(route.titleOf(at)),
      today: null,
    }));
  }
}

function nameOf(document: PolicyDocument) {
  const { kind, namespace, name } = document;
  return { kind, namespace, name, dryRun: isDryRun(document) };
}

function afterTitle(text: string): string {
  return text.slice(text.indexOf(": ") + 2);
}
