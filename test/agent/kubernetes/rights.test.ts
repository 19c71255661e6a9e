import { expect, test } from "vitest";
import {
  ENROLLED,
  hasNetwork,
  inNamespaces,
  isEnrolled,
  MESH_LABEL,
} from "../../../agent/kubernetes/objects.ts";
import { rightsOf } from "../../../agent/kubernetes/rights.ts";
import { podOf, serviceOf } from "./sample-objects.ts";

const WEB = { app: "web" };

test("only pods with a network of their own, in labelled namespaces, are in the mesh", () => {
  const pod = podOf("web", "web");
  const shop = { metadata: { name: "shop", labels: { [MESH_LABEL]: "enabled" } } };
  expect(ENROLLED.labelSelector).toBe("grapevine.dev/mesh=enabled");
  expect([shop, { metadata: { name: "other" } }].map(isEnrolled)).toEqual([true, false]);
  expect([inNamespaces([pod], [shop]), inNamespaces([pod], [])]).toEqual([[pod], []]);
  const others = [
    { ...pod, spec: { hostNetwork: true } },
    { ...pod, status: { phase: "Succeeded" } },
  ];
  expect([pod, ...others].map(hasNetwork)).toEqual([true, false, false]);
});

test("a node speaks for the accounts of its pods, and the Services that select them", () => {
  const services = [
    serviceOf("web", WEB),
    serviceOf("web-v2", { ...WEB, version: "v2" }),
    serviceOf("manual", {}),
    serviceOf("actor--cart", WEB),
    serviceOf("web", WEB, "other"),
  ];
  const pods = [podOf("a", "web", WEB), podOf("b", "web", WEB), podOf("c", "not.a.label")];
  expect(rightsOf(pods, services)).toEqual({ workloads: ["shop/web"], services: ["shop/web"] });
});

test("a new pod with too many Services leaves the older ones their rights", () => {
  const many = Array.from({ length: 300 }, (_, n) => serviceOf(`a-${n}`, { app: "greedy" }));
  const pods = [podOf("greedy", "greedy", { app: "greedy" }, 2), podOf("web", "web", WEB)];
  const { services } = rightsOf(pods, [...many, serviceOf("web", WEB)]);
  expect(services).toHaveLength(256);
  expect(services).toContain("shop/web");
});
