import { expect, it } from "vitest";
import { UnservedListeners } from "../../../agent/policies/unserved-listeners.ts";
import type { NodeId } from "../../../core/types.ts";
import { gateway, listener, object } from "../../policies/gateways/fixture.ts";

const tls = { certificateRefs: [{ name: "tls" }] };
const edge = gateway(listener("http"), listener("https", { port: 443, protocol: "HTTPS", tls }));
const secretFor = (reader: string) =>
  object("Secret", "tls", {}, { isCertificate: true, sealed: { [reader]: new Uint8Array() } });
const agent = { id: "a" as NodeId, host: "10.0.0.1", gateways: ["*/*"], isServing: true };

it.each([
  ["all is well", [edge, secretFor("a")], [agent], undefined],
  ["its Secret is missing", [edge], [agent], "Secret infra/tls does not exist"],
  ["its agent cannot read the Secret", [edge, secretFor("b")], [agent], "cannot read"],
  ["no agent has the label", [edge], [{ ...agent, isServing: false }], "gateway=true"],
  ["no agent is permitted", [edge], [{ ...agent, gateways: ["shop/*"] }], "gateway=true"],
  ["its protocol is unknown", [gateway(listener("dns", { protocol: "UDP" }))], [agent], "UDP"],
])("judges the listeners of a Gateway if %s", (_, documents, agents, why) => {
  const found = new UnservedListeners().findings(documents, () => agents, Date.now());
  const expected = { level: "critical", reason: expect.stringContaining(why ?? "") };
  expect(found).toMatchObject(why === undefined ? [] : [expected]);
});
