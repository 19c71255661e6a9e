/** What a real agent does about a member whose signatures are wrong. */
import { expect, it } from "vitest";
import { forgerOf } from "./forger.ts";
import { OPERATOR, TrustedHosts, until } from "./trusted-hosts.ts";

const FLOOD = 20_000;

it("is slowed down and named in the verdict, and requests go on", {
  timeout: 600_000,
}, async () => {
  await using hosts = new TrustedHosts();
  await hosts.run(OPERATOR, "ca init ./ca --trust-domain example.org");
  await hosts.certify("victim", "--services shop/web");
  await hosts.serve("victim");
  await using forger = await forgerOf(hosts, "victim");
  const stopLoad = hosts.load("victim");
  await forger.flood(FLOOD);
  const findings = await until(
    "it is named",
    () => hosts.findings("victim"),
    (text) => text.includes("sends bad signatures"),
  );
  // It publishes no document, so its name comes from its handshake.
  expect(findings).toContain("mallory sends bad signatures");
  expect(Number(/victim got (\d+) bad/.exec(findings)?.[1])).toBeLessThan(FLOOD / 20);
  expect(Object.keys(await stopLoad())).toEqual(["200 victim"]);
});
