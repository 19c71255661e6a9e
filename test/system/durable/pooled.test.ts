import { once } from "node:events";
import { expect, it } from "vitest";
import { connect } from "../../../index.ts";
import { isMissing } from "../../programs/programs.ts";
import { Fleet } from "../../support/fleet.ts";
import { freePort } from "../../support/ports.ts";
import { startPgBouncer } from "../pgbouncer.ts";
import { PostgresServer } from "../postgres-server.ts";
import { Hosts, PATIENTLY, payDuring, TIMEOUT_MS } from "./hosts.ts";

it.skipIf(isMissing("postgres", "pgbouncer"))(
  "durable actors lose and double nothing with their store behind the mesh and PgBouncer",
  { timeout: TIMEOUT_MS },
  async () => {
    await using server = await PostgresServer.create();
    await using fleet = new Fleet();
    using hosts = new Hosts();
    const [pooled, forwarded] = [await freePort(), await freePort()];
    const pooler = startPgBouncer(fleet.directory, pooled, server);
    const near = await fleet.agent("near");
    const far = await fleet.agent("far", { join: near.bind });
    await fleet.command(far, ["register", "db", "--port", `${pooled}`, "--protocol", "tcp"]);
    await fleet.command(near, ["forward", "db", `127.0.0.1:${forwarded}`]);
    const store = `postgres://postgres@127.0.0.1:${forwarded}/postgres`;
    await expect.poll(() => server.sql("SELECT 1", store), PATIENTLY).toHaveLength(1);
    await hosts.start(near.socket, store);
    await hosts.start(near.socket, store);
    await using node = await connect({ socket: near.socket });
    await payDuring(node, async (progress) => {
      hosts.running[0]?.child.kill("SIGKILL");
      await progress();
      await server.crash();
      await server.start();
      await progress();
      pooler.kill("SIGKILL");
      await once(pooler, "exit");
      startPgBouncer(fleet.directory, pooled, server);
      await progress();
      far.child.kill("SIGKILL");
      await far.exited;
      await fleet.agent("far", { join: near.bind });
      await progress();
    });
  },
);
