/** Builds both Dockerfiles with a real Docker, and runs their images. It takes minutes, so it needs GRAPEVINE_TEST_LONG=1. */
import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { importBaseImages } from "../containers/base-images.ts";
import { ContainerHost, IS_LONG, lacksDocker } from "../containers/host.ts";
import { startDns } from "../containers/servers.ts";
import { isMissing } from "../programs/programs.ts";

const CURL = "curl -sS -m 5";
const SERVICES = {
  storefront: "python3 /shop/storefront/main.py",
  catalog: "node /shop/catalog/main.mjs",
  ratings: "node /shop/ratings/main.mjs",
  reviews: "/shop/reviews/reviews",
};
const POLICY = `apiVersion: grapevine.dev/v1
kind: AccessPolicy
metadata: { name: storefront, namespace: bookstore }
spec: { targetRefs: [{ name: storefront }], allow: [{ from: [bookstore/shopper] }] }
`;

describe.skipIf(!IS_LONG || lacksDocker() || isMissing("mmdebstrap", "go"))("the images", () => {
  let host: ContainerHost;

  beforeAll(async () => {
    host = await ContainerHost.start([], "docker");
    await Promise.all([host.startDocker(), startDns(host)]);
    const packaging = ["packaging/main.ts", `linux-${process.arch}`];
    await Promise.all([importBaseImages(host), promisify(execFile)(process.execPath, packaging)]);
    await host.run("docker build --file packaging/Dockerfile --tag grapevine build");
    await host.run("docker build --tag localhost/bookstore:1 examples/bookstore");
  }, 900_000);
  afterAll(() => host?.[Symbol.asyncDispose](), 120_000);

  it.each(["", "--user 4242"])(
    "run an agent that serves its host, with flags '%s'",
    async (user) => {
      await host.run(`docker run -d --name agent --network host ${user} grapevine agent --dev
    docker run -d --name catalog --network host localhost/bookstore:1 ${SERVICES.catalog}`);
      await host.until("docker logs agent", /agent ready/);
      await host.run("docker exec agent grapevine register catalog --port 9080");
      await host.until(`${CURL} -x 127.0.0.1:15001 catalog.mesh/books/1`, /Middlemarch/);
      expect(await host.run("docker exec agent id -u")).toBe(user === "" ? "10001" : "4242");
      expect(await host.run("docker stop agent >/dev/null; docker wait agent")).toBe("0");
      await host.run("docker rm -f agent catalog");
    },
  );

  it("capture and guard the bookstore, on a host with a set of nft 1.1.2", async () => {
    await host.run(`nft add table inet other
    node test/transport/capture/newer-set/main.ts other
    docker network create shop
    docker run -d --name agent --user 0 --network host --pid host \\
      --cap-add NET_ADMIN --cap-add SYS_ADMIN --cap-add SYS_PTRACE \\
      --volume /run/docker.sock:/var/run/docker.sock \\
      grapevine agent --dev --capture docker --kubernetes-names cluster.local`);
    await host.until("docker logs agent", /agent ready/);
    const run = (name: string, flags: string, command: string) =>
      host.run(
        `docker run -d --name ${name} --network shop ${flags} localhost/bookstore:1 ${command}`,
      );
    for (const [name, command] of Object.entries(SERVICES)) {
      const labels = `-l grapevine.dev/service=bookstore/${name} -l grapevine.dev/ports=9080`;
      await run(name, `${labels} ${name === "storefront" ? "-p 9080:9080" : ""}`, command);
    }
    await run("shopper", "-l grapevine.dev/workload=bookstore/shopper", "sleep infinity");
    const visit = (place: string) => `docker exec shopper ${CURL} ${place}:9080/books/1`;
    await host.until(visit("10.200.0.1"), /Middlemarch/);
    const policy = host.write("access.yaml", POLICY);
    await host.run(`docker exec -i agent grapevine policy apply -f - <${policy}`);
    await host.until(visit("10.200.0.1"), /Failed to connect/);
    await host.until(visit("storefront"), /Middlemarch.*"stars": 5/);
    const listed = await host.run("docker exec agent grapevine capture list");
    expect(listed.match(/ captured$/gm)).toHaveLength(5);
  });
});
