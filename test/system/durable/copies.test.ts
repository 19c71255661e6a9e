/** Copies of a store that keep its identity, on real agents and servers. */
import { copyFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { connect, createNode, withOptions } from "../../../index.ts";
import type { Verdict } from "../../../observe/contract.ts";
import { grapevine } from "../../cli/terminal.ts";
import { isMissing } from "../../programs/programs.ts";
import { type AgentProcess, Fleet } from "../../support/fleet.ts";
import { PostgresServer } from "../postgres-server.ts";
import { ServerAddress } from "../server-address.ts";
import { Account } from "./account.ts";
import { PATIENTLY } from "./hosts.ts";

const MISMATCH = { short: "store_mismatch" };
const HOSTING = { actors: [Account], onProblem: () => undefined };

async function findingsOf(fleet: Fleet, agent: AgentProcess) {
  const { findings } = (await fleet.api(agent, "GET", "/v1/mesh/verdict")) as Verdict;
  const ofStores = findings.filter(({ rule }) => rule.includes("store"));
  return ofStores.map(({ level, title }) => `${level}: ${title}`);
}

it.skipIf(isMissing("postgres"))(
  "a snapshot of PostgreSQL is refused at a host's start, and noticed if a running host comes to use it",
  async () => {
    await using original = await PostgresServer.create();
    await using fleet = new Fleet();
    const a = await fleet.agent("a");
    const b = await fleet.agent("b", { join: a.bind });
    await using first = await connect({ ...HOSTING, socket: a.socket, store: original.url() });
    await using snapshot = await PostgresServer.create(original, "snapshot");
    await expect.poll(() => fleet.api(b, "GET", "/v1/actors"), PATIENTLY).toHaveLength(1);
    const onCopy = { ...HOSTING, store: snapshot.url() };
    for (const { socket } of [a, b]) {
      await expect(connect({ ...onCopy, socket })).rejects.toMatchObject(MISMATCH);
    }
    const embedded = {
      ...onCopy,
      dev: true,
      name: "c",
      join: [a.bind],
      logLevel: "error",
    } as const;
    await expect(createNode(embedded)).rejects.toMatchObject(MISMATCH);
    const findings = () => findingsOf(fleet, a);
    await expect
      .poll(findings, PATIENTLY)
      .toEqual(["warning: A host of actor account was refused"]);

    using address = await ServerAddress.of(original);
    await using _second = await connect({ ...HOSTING, socket: b.socket, store: address.url() });
    const readAll = () =>
      Promise.all(
        [..."abcdefgh"].map(async (key) => {
          const account = first.actor(Account, key)[withOptions]({ timeoutMs: 30_000 });
          return account.read().then(
            () => "ok",
            ({ short }) => short,
          );
        }),
      ).then((results) => [...new Set(results)]);
    expect(await readAll()).toEqual(["ok"]);
    address.pointAt(snapshot);
    await expect.poll(readAll, PATIENTLY).toEqual(["store_mismatch"]);
    const split = "critical: The hosts of actor account use different stores";
    await expect.poll(findings, PATIENTLY).toEqual([split]);
    expect((await fleet.command(b, ["status"])).stdout).not.toContain("is healthy");
    address.pointAt(original);
    await expect.poll(readAll, PATIENTLY).toEqual(["ok"]);
    await expect.poll(findings, PATIENTLY).not.toContain(split);

    const backup = ["store", "backup", join(fleet.directory, "backup.db"), "--json"];
    const { out } = await grapevine([...backup, "--store", original.url()]);
    expect(JSON.parse(out)).toMatchObject({ rows: { actors: 0 } });
  },
);

it("hosts on copies of a file are a finding when their meshes meet, without any call", async () => {
  await using fleet = new Fleet();
  const [a, b] = await Promise.all([fleet.agent("a"), fleet.agent("b")]);
  const store = join(fleet.directory, "actors.db");
  await grapevine(["store", "init", "--store", store]);
  copyFileSync(store, `${store}.copy`);
  await using _first = await connect({ ...HOSTING, socket: a.socket, store });
  await using second = await connect({ ...HOSTING, socket: b.socket, store: `${store}.copy` });
  await fleet.command(b, ["join", a.bind]);
  const findings = () => findingsOf(fleet, a);
  await expect
    .poll(findings, PATIENTLY)
    .toEqual(["critical: The hosts of actor account use different stores"]);
  await second.close();
  await expect.poll(findings, PATIENTLY).toEqual([]);
});
