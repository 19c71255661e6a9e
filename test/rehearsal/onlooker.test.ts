import { expect, it } from "vitest";
import type { ServiceDetail } from "../../observe/contract.ts";
import { run } from "../../rehearsal/run.ts";
import { orderOf } from "./fixture.ts";

const policy = (kind: string, spec: string) => `---
apiVersion: grapevine.dev/v1
kind: ${kind}
metadata: { name: p }
spec: { targetRefs: [{ name: web }], ${spec} }
`;

const MESH = `zones: { east: [a] }
clients: [{ to: web, rate: 1 }]
services: { web: { hosts: [a], time: 1ms } }
${policy("AccessPolicy", 'allow: [{ from: ["*"] }]')}
${policy("RateLimit", "limit: { requests: 100 }")}
${policy("DataPolicy", "clientAddresses: Hidden")}`;

it("shows every policy of a service on its page, as an agent does", () => {
  const { sights } = run({ ...orderOf(MESH, { for: "1s" }), watch: "dashboard" });
  const page = sights?.frames.at(-1)?.answers["/v1/mesh/services/default/web"] as ServiceDetail;
  expect(page.policies.slice(0, 3).map(({ name }) => name)).toEqual(["Access", "Limit", "Data"]);
  expect(page.policies[2]?.value).toContain("client addresses hidden");
});
