/** A member of a release that knows neither issuers nor lists of roots is never cut off by them. */
import { expect, it } from "vitest";
import { OPERATOR, TrustedHosts, until } from "../system/trusted-hosts.ts";
import { MESH_RELEASES } from "./releases.ts";

const [RELEASE] = MESH_RELEASES;

it("holds up enrolment and rotation, by name, until it is upgraded", async () => {
  await using hosts = new TrustedHosts();
  const join = `--join ${hosts.addressOf("issuer")}`;
  await hosts.run(OPERATOR, "ca init ./ca --trust-domain example.org");
  await hosts.run(OPERATOR, "ca issue --ca ./ca --name old --services shop/web -o old.id");
  await hosts.certify("issuer", "--services none --issuer web-*");
  await hosts.start("old", `--identity old.id ${join}`, {}, RELEASE?.command);
  await hosts.serve("old");
  await until(
    "a first call",
    () => hosts.call("issuer"),
    (result) => result === "200 old",
  );
  const stopLoad = hosts.load("issuer");

  await hosts.run(OPERATOR, `ca invite --name web-1 --services none ${join} -o web.invite`);
  const enrolled = hosts.start("web-1", "--invite web.invite");
  await until(
    "the host is told why it waits",
    () => hosts.logOf("web-1"),
    (log) => log.includes("would refuse the certificate: old;"),
  );
  await hosts.run("issuer", "identity export --all -o fleet.crt");
  await hosts.run(OPERATOR, "ca renew fleet.crt -o renewed.crt");
  const renewal = await hosts.attempt("issuer", "identity install renewed.crt");
  expect(renewal.text).toMatch(/issuer +node +installed.*old +node +refused +its release cannot/s);
  await hosts.run(OPERATOR, "ca rotate");
  const rotation = await hosts.attempt("issuer", "identity install ./ca/roots.json");
  expect(rotation.text).toContain("cannot follow a new root: old;");
  expect(Object.keys(await stopLoad())).toEqual(["200 old"]);
  expect(hosts.logOf("old")).not.toContain("refused a message");

  await hosts.stop("old");
  await hosts.start("old", `--identity old.id ${join}`);
  await enrolled;
  await until(
    "all are members",
    () => hosts.alive("old"),
    (names) => names.length === 3,
  );
  await hosts.run("issuer", "identity install ./ca/roots.json");
});
