import { existsSync, readFileSync } from "node:fs";
import { expect, it } from "vitest";
import { OPERATOR, TrustedHosts, until } from "./trusted-hosts.ts";

it("records enrolments, renewals and new roots in the audit log", async () => {
  await using hosts = new TrustedHosts();
  const recorded = (host: string, type: string) => {
    const file = hosts.pathOf(`${host}.data/audit/000000000001.ndjson`);
    const find = () =>
      (existsSync(file) ? readFileSync(file, "utf8") : "")
        .split("\n")
        .slice(0, -1)
        .map((line) => JSON.parse(line) as { type: string; details: object })
        .find((entry) => entry.type === type)?.details;
    return until(`${type} on ${host}`, find, (details) => details !== undefined);
  };
  await hosts.run(OPERATOR, "ca init ./ca --trust-domain example.org");
  await hosts.certify("issuer", "--services shop/* --issuer web-* --issuer-ttl 24s");
  const join = `--join ${hosts.addressOf("issuer")}`;
  await hosts.run(OPERATOR, `ca invite --name web-1 --services shop/web ${join} -o web.invite`);
  await hosts.start("web-1", "--invite web.invite");
  await hosts.run(OPERATOR, "ca rotate");
  const web = { name: "web-1", services: "shop/web" };
  expect(await recorded("issuer", "certificate.issued")).toMatchObject({
    ...web,
    method: "invite",
  });
  expect(await recorded("issuer", "certificate.renewed")).toMatchObject(web);
  expect(await recorded("web-1", "certificate.installed")).toMatchObject(web);
  await hosts.run("issuer", "identity install ./ca/roots.json");
  expect(await recorded("web-1", "roots.changed")).toEqual({
    roots: expect.stringContaining(", "),
  });
});
