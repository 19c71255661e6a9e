import { describe, expect, it } from "vitest";
import { GrapevineError } from "../../../core/errors.ts";
import type { PolicyDocument, PolicyObject } from "../../../core/policy.ts";
import { problemsIn } from "../../../core/schema/schema.ts";
import type { ServiceKey } from "../../../core/types.ts";
import { BACKEND_TLS_POLICY } from "../../../policies/documents/backend-tls.ts";
import { fieldsAt } from "../../../policies/documents/fields.ts";
import { PolicyIndex } from "../../../policies/documents/policy-index.ts";
import { BackendTls } from "../../../policies/egress/backend-tls.ts";
import { backendTlsStatus } from "../../../policies/egress/backend-tls-status.ts";
import { authority, gateway, stored, withSpec } from "../review/objects.ts";

const ref = (name: string, kind = "ConfigMap") => ({ group: "", kind, name });
const PORTS = [
  { name: "web", port: 80 },
  { name: "tls", port: 443, targetPort: 8443 },
];
const ORDERS = withSpec("Service", { ports: PORTS });

/** Its host name is its name. */
function policy(name: string, target: object = {}, validation: object = {}): PolicyObject {
  const spec = {
    targetRefs: [{ ...ref("orders", "Service"), ...target }],
    validation: { hostname: name, caCertificateRefs: [ref("ca")], ...validation },
  };
  return withSpec("BackendTLSPolicy", spec, name);
}

/** For the service ports 80 and 443 of shop/orders: the server's name, or the refusal. */
function outcomes(objects: readonly PolicyObject[], through?: string) {
  const tls = new BackendTls(stored(authority("ca"), ...objects));
  const instance = {
    service: "shop/orders" as ServiceKey,
    id: "a",
    protocol: "http",
    ports: [80, 443],
  } as const;
  return instance.ports.map((port) => {
    const found = tls.find(instance, port, 8000 + port, through as ServiceKey);
    return found instanceof GrapevineError ? found.message : found?.serverName;
  });
}

describe("a BackendTLSPolicy", () => {
  it("covers all ports of its service, or the one that it names", () => {
    expect(outcomes([policy("all")])).toEqual(["all", "all"]);
    expect(outcomes([policy("other", { name: "carts" })])).toEqual([undefined, undefined]);
    expect(outcomes([ORDERS, policy("one", { sectionName: "tls" })])).toEqual([undefined, "one"]);
  });

  it("yields to one for the port, and to an older one", () => {
    const section = { sectionName: "tls" };
    const all = [policy("z"), policy("a"), policy("y", section), policy("b", section)];
    expect(outcomes([ORDERS, ...all])).toEqual(["z", "y"]);
  });

  it("covers the instances that its Service selects, but not the backends of its routes", () => {
    const ports = [
      { name: "secure", port: 1, targetPort: 8443 },
      { name: "plain", port: 443, targetPort: 80 },
    ];
    const front = (selector?: object) => [
      withSpec("Service", { ports, selector }, "front"),
      policy("front", { name: "front", sectionName: "secure" }),
    ];
    expect(outcomes(front({ app: "orders" }), "shop/front")).toEqual([undefined, "front"]);
    expect(outcomes(front({ app: "carts" }), "shop/front")).toEqual([undefined, undefined]);
    expect(outcomes(front(), "shop/front")).toEqual([undefined, undefined]);
  });

  it.each([
    [{}, { caCertificateRefs: [ref("ca"), ref("none")] }, "ConfigMap shop/none does not exist"],
    [{}, { caCertificateRefs: [ref("ca", "Secret")] }, "Secret ca is not a ConfigMap"],
    [{}, { later: true }, "spec.validation.later"],
    [{ sectionName: "tsl" }, {}, "has a port named tsl"],
  ])("refuses all traffic if it is invalid: %j %j", (target, validation, reason) => {
    const refusal = expect.stringContaining(reason);
    expect(outcomes([ORDERS, policy("bad", target, validation)])).toEqual([refusal, refusal]);
  });

  it.each([
    [{ caCertificateRefs: [] }, "needs caCertificateRefs"],
    [{ wellKnownCACertificates: "System" }, "cannot be combined"],
    [{ hostname: "10.0.0.1" }, "not an address"],
    [{ subjectAltNames: [{ type: "URI", hostname: "a" }] }, "uri is missing"],
  ])("cannot be applied with %j", (validation, reason) => {
    const problems = problemsIn(BACKEND_TLS_POLICY, policy("a", {}, validation)["spec"]);
    expect(problems.map(({ message }) => message)).toEqual([expect.stringContaining(reason)]);
  });
});

describe("the status of a BackendTLSPolicy", () => {
  const rules = [{ backendRefs: [{ name: "orders", port: 443 }] }];
  const route = withSpec("HTTPRoute", { parentRefs: [{ name: "edge" }], rules });
  const refs = (...caCertificateRefs: object[]) => policy("a", {}, { caCertificateRefs });

  it.each([
    [policy("a"), "Accepted", "ResolvedRefs"],
    [policy("a", { sectionName: "tls" }), "Conflicted", "ResolvedRefs"],
    [policy("a", { sectionName: "tsl" }), "TargetNotFound", "TargetNotFound"],
    [refs(ref("none")), "NoValidCACertificate", "InvalidCACertificateRef"],
    [refs(ref("ca"), ref("ca", "Secret")), "Accepted", "InvalidKind"],
  ])("is given for the Service and its Gateways (%#)", (object, ...reasons) => {
    const older = policy("z", { sectionName: "tls" });
    const all = stored(authority("ca"), ORDERS, gateway({}), route, older, object);
    const status = backendTlsStatus(
      all.at(-1) as PolicyDocument,
      all,
      new PolicyIndex(all),
      () => true,
    );
    const at = (path: string) => fieldsAt(status, `ancestors.*.${path}`).map(({ value }) => value);
    expect(at("ancestorRef.name")).toEqual(["orders", "edge"]);
    expect(at("conditions.*.reason")).toEqual([...reasons, ...reasons]);
  });
});
