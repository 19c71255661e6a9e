import { describe, expect, it } from "vitest";
import type { ParentRequest } from "../../../transport/capture/contract.ts";
import { Privileged } from "../../../transport/capture/privileged.ts";
import { captureTable, endSets, tableChanges } from "../../../transport/capture/rules.ts";

const RULES = { isCapturing: true, guardedPorts: [], hostAddresses: [], resolvers: [] };
const ends = (...hosts: string[]) => endSets(hosts.map((host) => ({ host, port: 80 })));

describe("the privileged parent", () => {
  const path = "/nonexistent/namespace";
  const requests: ParentRequest[] = [
    { kind: "load", path, rules: RULES, verify: false },
    { kind: "listen", path },
    { kind: "forwarder", path, isTcp: true, isIPv6: false },
    { kind: "survey", folder: "/nonexistent" },
    { kind: "guard", addresses: [] },
    { kind: "caller", path, address: "10.244.0.9" },
  ];

  it.each(requests)("refuses $kind beyond what it was started for", (request) => {
    for (const scope of ["host", "containers"] as const) {
      expect(() => new Privileged(scope).handle(request)).toThrow("is not permitted");
    }
  });

  it.each(["127.0.0.1", "::1", "::ffff:127.0.0.1", "0.0.0.0", "fe80::1", "web"])(
    "lets no call come from %s",
    (address) => {
      const request = { kind: "caller", path, address } as const;
      expect(() => new Privileged("node").handle(request)).toThrow("is not the address of a pod");
    },
  );

  it("lets nothing but addresses and ports into rules", () => {
    const text = "1 }\nflush ruleset";
    expect(() => ends(text)).toThrow("is not an IP address");
    expect(() => ends("fe80::1%x")).toThrow("is not an IP address");
    for (const field of ["guardedPorts", "hostAddresses", "resolvers"]) {
      expect(() => captureTable({ ...RULES, [field]: [text] }, ends(), true)).toThrow("is not a");
    }
  });
});

describe("the changes of a table", () => {
  const table = (rules: object, ...hosts: string[]) =>
    captureTable({ ...RULES, ...rules }, ends(...hosts), true);

  it("are the elements that differ, after a test of the stamp", () => {
    expect(tableChanges(table({}, "10.0.0.1"), table({}, "10.0.0.1"), 7)).toBe("");
    expect(
      tableChanges(table({}, "10.0.0.1", "10.0.0.2"), table({}, "10.0.0.2", "fd00::1"), 7)?.split(
        "\n",
      ),
    ).toEqual([
      "delete element inet grapevine stamp { 7 }",
      "add element inet grapevine stamp { 7 }",
      "delete element inet grapevine ends4 { 10.0.0.1 . 80 }",
      "add element inet grapevine ends6 { fd00::1 . 80 }",
      "",
    ]);
  });

  it("cannot express another resolver", () => {
    expect(tableChanges(table({}), table({ resolvers: ["10.0.0.1"] }), 7)).toBeUndefined();
  });
});
