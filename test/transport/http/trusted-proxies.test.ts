import { expect, it } from "vitest";
import { trustedProxies } from "../../../transport/http/trusted-proxies.ts";

const CLIENTS = ["127.0.0.1", "::1", "10.0.0.5", "10.0.1.5", "fd00::5", "fd01::5", "fe80::1%a", ""];
const NETWORKS = ["10.0.0.0/24", "fd00::/64"];

it("trusts nobody at a Gateway but the networks that are named", () => {
  expect(CLIENTS.filter(trustedProxies([], true))).toEqual([]);
  expect(CLIENTS.filter(trustedProxies(NETWORKS, true))).toEqual(["10.0.0.5", "fd00::5"]);
});

it("trusts programs on its host at other listeners", () => {
  expect(CLIENTS.filter(trustedProxies([], false))).toEqual(["127.0.0.1", "::1"]);
});
