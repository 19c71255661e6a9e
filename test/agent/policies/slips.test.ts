import { expect, it } from "vitest";
import { validateUpdate } from "../../../agent/policies/broken-updates.ts";
import { readPolicyText } from "../../../agent/policies/policy-file.ts";
import { withReadKeys } from "../../../agent/policies/read-keys.ts";
import { judgeSupposed } from "../../../policies/supposed-call.ts";
import { EXAMPLE_CERT, EXAMPLE_KEY } from "../../integration/example-certificate.ts";
import { accessPolicy } from "../../policies/access/fixture.ts";
import { gateway, listener, statusFor } from "../../policies/gateways/fixture.ts";
import { at, backend, route, routing, to } from "../../policies/routes/fixture.ts";
import { administered } from "./administered.ts";

const policies = administered();
const core = (kind: string, fields: object) => {
  return { apiVersion: "v1", kind, metadata: { name: "a" }, ...fields };
};
const namespaces = { from: "Selector", selector: { matchLabel: { team: "a" } } };

it.each([
  ["allow[0].from", accessPolicy({ allow: [{ from: null }] })],
  ["allow[0]", accessPolicy({ allow: [{}] })],
  ["targetRefs", accessPolicy({ targetRefs: null })],
  ["rules[0].matches[0].headers", route([{ matches: [{ ...at("/"), headers: null }] }])],
  ["rules[0].matches", route([{ matches: [] }])],
  [
    "listeners[0].allowedRoutes.namespaces",
    gateway(listener("a", { allowedRoutes: { namespaces } })),
  ],
])("refuses a slip at %s", async (path, { object }) => {
  expect(readPolicyText(JSON.stringify([object]), "f").problems.join()).toContain(`spec.${path}: `);
  await expect(policies.apply([object])).rejects.toThrow(`spec.${path}: `);
});

it.each([
  { allow: [{}] },
  { deny: [{ methods: ["delete"] }], allow: [{ from: ["*"] }] },
  { deny: [{ paths: ["/admin/"] }], allow: [{ from: ["*"] }] },
])("reads the stored %j strictly", (spec) => {
  const call = { from: "a/b", service: "shop/orders", method: "DELETE", target: "/admin" };
  expect(judgeSupposed([accessPolicy(spec).object], call).isAdmitted).toBe(false);
});

it("flags a stored slip", () => {
  expect(statusFor(accessPolicy({ allow: [{}] })).conditions[0]?.reason).toBe("AmbiguousField");
});

it.each([{}, { group: "core" }])("attaches a route to a Service with %j", (group) => {
  const document = route([]);
  const spec = {
    parentRefs: [{ ...group, kind: "Service", name: "orders" }],
    rules: [to("v2", group)],
  };
  expect(backend(routing({ ...document, object: { ...document.object, spec } }), "/")).toBe(
    "shop/v2",
  );
});

it("replicates only ca.crt of a ConfigMap, and keeps it against a broken update", async () => {
  const metadata = { name: "a", annotations: { copy: "hunter2" } };
  const data = { "ca.crt": EXAMPLE_CERT, password: "hunter2" };
  await policies.apply([core("ConfigMap", { metadata, data, binaryData: { b: "hunter2" } })]);
  const broken = core("ConfigMap", { data: { "ca.crt": "x" } });
  await expect(policies.apply([broken])).rejects.toThrow("ca.crt is not a certificate");
  const shown = JSON.stringify(policies.list());
  expect(shown).toContain("BEGIN CERTIFICATE");
  expect(shown).not.toContain("hunter2");
});

it("keeps a Secret against an update with a wrong key", async () => {
  const secret = (key: string) =>
    core("Secret", { stringData: { "tls.crt": EXAMPLE_CERT, "tls.key": key } });
  await policies.apply([secret(EXAMPLE_KEY)]);
  await expect(policies.apply([secret("x")])).rejects.toThrow("the version in force stays");
});

it("keeps a Secret against an update with a damaged chain", async () => {
  const secret = (chain: string) =>
    core("Secret", {
      stringData: { "tls.crt": `${EXAMPLE_CERT}\n${chain}`, "tls.key": EXAMPLE_KEY },
    });
  await policies.apply([secret("")]);
  const damaged = "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n";
  await expect(policies.apply([secret(damaged)])).rejects.toThrow("the version in force stays");
});

it("keeps a certificate that is valid against one that is not", () => {
  const DAY_MS = 86_400_000;
  const secret = (...days: number[]) =>
    core("Secret", { isCertificate: true, validity: days.map((day) => day * DAY_MS) });
  const update = (former: number[], next: number[]) =>
    validateUpdate(secret(...former), secret(...next), 5 * DAY_MS);
  expect(update([0, 9], [0, 4])).toMatch(/^tls.crt expired at 1970-01-05/);
  expect(update([0, 9], [6, 9])).toMatch(/^tls.crt is not valid before 1970-01-07/);
  expect([update([0, 9], [4, 20]), update([0, 3], [0, 4])]).toEqual([undefined, undefined]);
});

it("leaves a private key in ca.crt out, and says so", async () => {
  const input = core("ConfigMap", { data: { "ca.crt": `${EXAMPLE_KEY}\n${EXAMPLE_CERT}` } });
  expect(withReadKeys(input).warning).toContain("what is not a certificate in data.ca.crt");
  await policies.apply([input]);
  const shown = JSON.stringify(policies.list());
  expect([shown.includes("BEGIN CERTIFICATE"), shown.includes("PRIVATE")]).toEqual([true, false]);
});
