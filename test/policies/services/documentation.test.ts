/** The files in docs/guides/resilience.md are valid, and its defaults are those in force. */
import { readFileSync } from "node:fs";
import { expect, it } from "vitest";
import { parseAllDocuments } from "yaml";
import type { PolicyDocument, PolicyObject } from "../../../core/policy.ts";
import { SERVICE_DEFAULTS } from "../../../core/router/service-settings.ts";
import type { ServiceKey, WallMillis } from "../../../core/types.ts";
import { problemsOf } from "../../../policies/kinds.ts";
import { SettingsTable } from "../../../policies/services/settings.ts";

const page = readFileSync(new URL("../../../docs/guides/resilience.md", import.meta.url), "utf8");
const files = [...page.matchAll(/```yaml\n([\s\S]*?)```/g)].map(([, text = ""]) => text);

function documentOf(text: string): PolicyDocument {
  const object = parseAllDocuments(text)[0]?.toJS() as PolicyObject;
  const { name, namespace } = object["metadata"] as { name: string; namespace: string };
  const createdAt = 1 as WallMillis;
  const key = { group: "grapevine.dev", kind: "ServicePolicy", namespace, name };
  return { ...key, createdAt, acceptedAt: createdAt, generation: 1, object };
}

it("has valid files", () => {
  expect(files).toHaveLength(3);
  for (const file of files) expect(problemsOf(documentOf(file).object)).toEqual([]);
});

it("states the defaults", () => {
  const table = new SettingsTable(files.map(documentOf));
  const stated = table.find("shop/orders" as ServiceKey);
  expect(stated).toEqual({ ...SERVICE_DEFAULTS, source: "ServicePolicy shop/orders" });
  expect(table.find("shop/search" as ServiceKey).admission.concurrentMax).toBe(50);
});
