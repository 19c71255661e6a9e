import { createSocket } from "node:dgram";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type Answer, decode, encode } from "dns-packet";
import { afterAll, beforeAll, beforeEach, expect, it } from "vitest";
import { HostLookup } from "../../../transport/dns/host-lookup.ts";

const folder = mkdtempSync(join(tmpdir(), "gv-lookup-"));
const [hostsFile, resolvConf] = [join(folder, "hosts"), join(folder, "resolv.conf")];
const RECORDS: Readonly<Record<string, string>> = {
  "A api.test": "192.0.2.1",
  "AAAA api.test": "2001:db8::1",
  "A api.test.corp.test": "192.0.2.2",
  "A db.corp.test": "192.0.2.3",
  "A old.test": "192.0.2.4",
};
const NXDOMAIN = 3;
const server = createSocket("udp4").on("message", (message, { port, address }) => {
  const { id, questions = [] } = decode(message);
  const { name = "", type } = questions[0] ?? {};
  if (name.startsWith("silent") || (name === "old.test" && type === "AAAA")) return;
  const data = RECORDS[`${type} ${name}`];
  const answers = data === undefined ? [] : [{ type, name, data } as Answer];
  const flags = `A ${name}` in RECORDS ? 0 : NXDOMAIN;
  server.send(encode({ type: "response", id, flags, questions, answers }), port, address);
});
let lookup: HostLookup;
let askedOfSystem: string[];

beforeAll(() => once(server.bind(0, "127.0.0.1"), "listening"));
beforeEach(() => {
  writeFileSync(resolvConf, "search ignored.test\nsearch none.test corp.test # a comment\n");
  askedOfSystem = [];
  const system = async (host: string) => {
    askedOfSystem.push(host);
    return [{ address: "192.0.2.99", family: 4 }];
  };
  const servers = [`127.0.0.1:${server.address().port}`];
  lookup = new HostLookup({ hostsFile, resolvConf, servers, system, timeoutMs: 300 });
});
afterAll(() => {
  server.close();
  rmSync(folder, { recursive: true });
});

const find = async (host: string) => (await lookup.find(host)).map(({ address }) => address);

it("finds a name while the server is silent about many others", async () => {
  const failures: string[] = [];
  const silent = Array.from({ length: 20 }, (_, at) =>
    find(`silent${at}.test`).catch(({ code }) => failures.push(code)),
  );
  expect(await find("API.test")).toEqual(["192.0.2.1", "2001:db8::1"]);
  expect(failures).toEqual([]);
  await Promise.all(silent);
  expect(failures).toEqual(silent.map(() => "EAI_AGAIN"));
  expect(askedOfSystem).toEqual([]);
});

it("finds a name whose server drops queries for IPv6", async () => {
  expect(await find("old.test")).toEqual(["192.0.2.4"]);
});

it("searches the domains, before the name itself if it has few dots", async () => {
  expect(await find("db")).toEqual(["192.0.2.3"]);
  writeFileSync(resolvConf, "domain corp.test\noptions rotate ndots:5\n");
  expect(await find("api.test")).toEqual(["192.0.2.2"]);
  expect(await find("api.test.")).toContain("192.0.2.1");
});

it("prefers the hosts file, and follows its changes", async () => {
  writeFileSync(hostsFile, "192.0.2.7\tone Silent.test # db\n::7 silent.test\n");
  expect(await find("silent.test")).toEqual(["192.0.2.7", "::7"]);
  expect(await find("db")).toEqual(["192.0.2.3"]);
  writeFileSync(hostsFile, "192.0.2.8 db\n");
  expect(await find("db")).toEqual(["192.0.2.8"]);
});

it("leaves to the system what DNS does not know", async () => {
  for (const host of ["printer.local", "127.1", "::1", "app.localhost"]) await find(host);
  expect(askedOfSystem).toEqual(["printer.local", "127.1"]);
});
