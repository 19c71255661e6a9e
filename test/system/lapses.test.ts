/** Certificates that really expire. It waits for that, so it runs only in the large form of the tests. */
import { expect, it } from "vitest";
import { OPERATOR, TrustedHosts, until } from "./trusted-hosts.ts";

const isLarge = process.env["GRAPEVINE_TEST_HOSTS"] !== undefined;

it.runIf(isLarge)(
  "hosts return after their certificates have ended, and others are forgotten",
  { timeout: 600_000 },
  async () => {
    await using hosts = new TrustedHosts();
    const join = `--join ${hosts.addressOf("issuer")}`;
    const sees = (host: string, names: string) =>
      until(
        `${host} sees ${names}`,
        () => hosts.alive(host),
        (alive) => alive.join(" ") === names,
      );
    await hosts.run(OPERATOR, "ca init ./ca --trust-domain example.org");
    await hosts.certify("issuer", "--services shop/* --issuer web-* --issuer-ttl 20s");
    await hosts.certify("off", "--services none --ttl 20s", join);
    await hosts.stop("off");
    await hosts.run(OPERATOR, "ca renew --name off --ttl 1h -o off.crt");
    await hosts.run("issuer", "identity install off.crt");
    await hosts.run(
      OPERATOR,
      `ca invite --name web-* --services shop/web ${join} --reusable -o web.invite`,
    );
    await Promise.all(
      ["web-1", "web-2", "web-3"].map((host) =>
        hosts.start(host, `--invite web.invite --name ${host}`),
      ),
    );
    await hosts.serve("web-1");
    await sees("issuer", "issuer web-1 web-2 web-3");
    await hosts.stop("web-3", "SIGKILL");
    await until(
      "the vanished host is forgotten",
      () => hosts.members("web-1"),
      (all) => !all.some(({ name }) => name === "web-3"),
    );

    await hosts.stop("issuer");
    await until(
      "the outage is found",
      () => hosts.findings("web-2"),
      (text) => text.includes("No issuer is up"),
    );
    expect(await hosts.call("web-2")).toBe("200 web-1");
    for (const host of ["web-1", "web-2"]) {
      await until(
        `${host} expires`,
        () => hosts.status(host),
        ({ reasons }) => reasons.includes("certificate expired"),
      );
    }
    await hosts.start("issuer");
    await hosts.start("off", join);
    await sees("issuer", "issuer off web-1 web-2");
    await until(
      "a call",
      () => hosts.call("web-2"),
      (result) => result === "200 web-1",
    );
  },
);
