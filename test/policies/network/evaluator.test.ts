import { BlockList, isIPv6 } from "node:net";
import fc from "fast-check";
import { expect, it } from "vitest";
import type { LabelSelector } from "../../../policies/documents/label-selector.ts";
import type { Endpoint, NetworkPolicy } from "../../../policies/network/contract.ts";
import { Evaluator } from "../../../policies/network/evaluator.ts";
import { isInBlock } from "../../../policies/network/ip-blocks.ts";

const NAMESPACES = { shop: { team: "a" }, bank: { team: "b", tier: "x" } };
const PORTS = [80, 81, 8080];
const ADDRESSES = ["10.1.0.7", "10.1.1.7", "192.168.0.1", "fd00::7", "fd00:0:0:1::7"];
const BLOCKS = ["0.0.0.0/0", "10.1.0.0/16", "10.1.1.0/24", "10.1.0.7/32", "::/0", "fd00::/64"];

const optional = <Shape>(shape: { [Key in keyof Shape]: fc.Arbitrary<Shape[Key]> }) =>
  fc.record(shape, { requiredKeys: [], noNullPrototype: true });
const few = <Item>(item: fc.Arbitrary<Item>) => fc.array(item, { maxLength: 2 });
const key = fc.constantFrom("team", "tier", "constructor");
const value = fc.constantFrom("a", "b", "x", "");
const labels = fc.dictionary(key, value, { maxKeys: 2, noNullPrototype: true });
const selector = optional({
  matchLabels: fc.dictionary(key, value, { maxKeys: 1 }),
  matchExpressions: fc.array(
    fc.record({
      key,
      operator: fc.constantFrom("In", "NotIn", "Exists", "DoesNotExist"),
      values: few(value),
    }),
    { maxLength: 1 },
  ),
});
const block = fc.constantFrom(...BLOCKS);
const peers = few(
  fc.oneof(
    fc.record({ podSelector: selector }),
    fc.record({ namespaceSelector: selector }),
    fc.record({ podSelector: selector, namespaceSelector: selector }),
    fc.record({
      ipBlock: fc.record({ cidr: block, except: few(block) }, { requiredKeys: ["cidr"] }),
    }),
  ),
);
const ports = few(
  fc.oneof(
    optional({ protocol: fc.constantFrom("TCP", "UDP"), port: fc.constantFrom(80, 8080, "web") }),
    fc.constant({ port: 80, endPort: 81 }),
  ),
);
const namespace = fc.constantFrom("shop", "bank");
const policy = fc.record({
  metadata: fc.record({ namespace, name: fc.constant("p") }),
  spec: optional({
    podSelector: fc.oneof(fc.constant({}), selector),
    policyTypes: fc.subarray(["Ingress", "Egress"]),
    ingress: few(optional({ from: peers, ports })),
    egress: few(optional({ to: peers, ports })),
  }),
});
const addresses = fc.subarray(ADDRESSES, { minLength: 1, maxLength: 2 });
const pod = fc.record({
  namespace,
  labels,
  addresses,
  namedPorts: optional({ web: fc.constantFrom(...PORTS) }),
});
const world = fc.tuple(pod, pod, pod, fc.record({ addresses }));

/** Shares no code with the evaluator: it lists all allowed triples, and Node matches the addresses. */
function naive(policies: readonly NetworkPolicy[], all: readonly Endpoint[]) {
  const matches = (given: object = {}, of: object = {}) => {
    const { matchLabels = {}, matchExpressions = [] } = given as LabelSelector;
    const has = new Map(Object.entries(of));
    const exact = Object.entries(matchLabels).map(([key, one]) => ({
      key,
      operator: "In",
      values: [one],
    }));
    return [...exact, ...matchExpressions].every(({ key, operator, values = [] }) => {
      const isFound = operator.endsWith("In")
        ? values.some((one) => has.get(key) === one)
        : has.has(key);
      return isFound !== operator.includes("Not");
    });
  };
  const inside = (address: string, cidr: string) => {
    const [base = "", length] = cidr.split("/");
    const family = isIPv6(base) ? "ipv6" : "ipv4";
    const list = new BlockList();
    list.addSubnet(base, Number(length), family);
    return isIPv6(base) === isIPv6(address) && list.check(address, family);
  };
  const isolated = new Set<string>();
  const allowed = new Set<string>();
  for (const { metadata, spec = {} } of policies) {
    const usual = spec.egress?.length ? ["Ingress", "Egress"] : ["Ingress"];
    const selected = all.filter(
      (each) => each.namespace === metadata.namespace && matches(spec.podSelector, each.labels),
    );
    for (const type of spec.policyTypes?.length ? spec.policyTypes : usual) {
      for (const own of selected) {
        isolated.add(`${type} ${all.indexOf(own)}`);
        for (const rule of (type === "Ingress" ? spec.ingress : spec.egress) ?? []) {
          const listed =
            (rule as { from?: never }).from ??
            (rule as NonNullable<typeof spec.egress>[0]).to ??
            [];
          const others =
            listed.length === 0
              ? all
              : listed.flatMap(({ ipBlock, podSelector, namespaceSelector }) => {
                  if (ipBlock) {
                    const fits = (address: string) =>
                      inside(address, ipBlock.cidr) &&
                      !ipBlock.except?.some((hole) => inside(address, hole));
                    return all.filter((each) => each.addresses.some(fits));
                  }
                  const names = Object.entries(NAMESPACES)
                    .filter(([name, of]) =>
                      namespaceSelector
                        ? matches(namespaceSelector, of)
                        : name === metadata.namespace,
                    )
                    .map(([name]) => name);
                  return all.filter(
                    (each) =>
                      names.includes(each.namespace ?? "") && matches(podSelector, each.labels),
                  );
                });
          for (const other of others) {
            const { namedPorts = {} } = type === "Ingress" ? own : other;
            const open = !rule.ports?.length
              ? PORTS
              : rule.ports.flatMap(({ protocol, port, endPort }) => {
                  if (protocol === "UDP") return [];
                  if (port === undefined) return PORTS;
                  return port === "web" ? [namedPorts["web"]] : [port, endPort];
                });
            for (const port of open)
              allowed.add(`${type} ${all.indexOf(own)} ${all.indexOf(other)} ${port}`);
          }
        }
      }
    }
  }
  const passes = (type: string, own: number, other: number, port: number) =>
    !isolated.has(`${type} ${own}`) || allowed.has(`${type} ${own} ${other} ${port}`);
  return (from: number, to: number, port: number) =>
    passes("Egress", from, to, port) && passes("Ingress", to, from, port);
}

it("gives the verdicts of a naive evaluator for over 10,000 random policies", () => {
  const seen = { policies: 0, allowed: 0, denied: 0 };
  fc.assert(
    fc.property(fc.array(policy, { minLength: 1, maxLength: 4 }), world, (policies, all) => {
      const evaluator = new Evaluator({ policies, namespaces: NAMESPACES });
      const isAllowed = naive(policies, all);
      seen.policies += policies.length;
      return all.every((from, one) =>
        all.every((to, other) =>
          PORTS.every((port) => {
            const passes = evaluator.deny(from, to, port) === undefined;
            seen[passes ? "allowed" : "denied"] += 1;
            return passes === isAllowed(one, other, port);
          }),
        ),
      );
    }),
    { seed: 1, numRuns: 4_200 },
  );
  expect(Math.min(...Object.values(seen))).toBeGreaterThan(10_000);
});

it("matches addresses as Node does", () => {
  const address = fc.oneof(
    fc.ipV4(),
    fc.ipV6().filter((each) => !each.includes(".") && !/ffff/i.test(each)),
  );
  fc.assert(
    fc.property(address, address, fc.nat(12), (base, tested, length) => {
      const family = isIPv6(base) ? "ipv6" : "ipv4";
      const list = new BlockList();
      list.addSubnet(base, length, family);
      const isInside = isIPv6(base) === isIPv6(tested) && list.check(tested, family);
      expect(isInBlock(tested, `${base}/${length}`)).toBe(isInside);
    }),
    { seed: 1, numRuns: 500 },
  );
});

it("allows nothing through a peer that it cannot read", () => {
  const web = { namespace: "shop", addresses: ["10.0.0.1"] };
  for (const peer of [
    {},
    { ipBlock: { cidr: "10/8" } },
    { ipBlock: { cidr: "0.0.0.0/0", except: ["x"] } },
  ]) {
    const policies = [
      { metadata: { namespace: "shop", name: "p" }, spec: { ingress: [{ from: [peer] }] } },
    ];
    expect(new Evaluator({ policies, namespaces: NAMESPACES }).deny(web, web, 80)).toEqual({
      direction: "Ingress",
      policies: ["shop/p"],
    });
  }
});
