import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { NameAddresses } from "../../../agent/capture/name-addresses.ts";
import type { ServiceKey } from "../../../core/types.ts";
import { temporaryFolder } from "../audit/folder.ts";
import { meshView } from "../views.ts";

const FILE = "captured-names.json";

function open(dataDir: string) {
  const warnings: string[] = [];
  const warn = (text: string) => warnings.push(text);
  const addresses = new NameAddresses({ dataDir, tell: async () => {}, warn });
  const assign = (name: string) =>
    addresses.assign({ service: `shop/${name}` as ServiceKey, instance: undefined }, meshView({}));
  return { addresses, assign, warnings };
}

it("has each address on disk before it may be used, in format 1", async () => {
  const { path } = temporaryFolder();
  const { addresses, assign, warnings } = open(path);
  const assignAndRead = async (name: string) => {
    await assign(name);
    const host = `${name}.shop.mesh`;
    const entry = [host, addresses.addressOf(host)];
    expect(JSON.parse(readFileSync(join(path, FILE), "utf8"))).toEqual({
      version: 1,
      addresses: expect.arrayContaining([entry]),
    });
    expect(open(path).addresses.addressOf(host)).toBe(entry[1]);
  };
  await Promise.all(Array.from({ length: 50 }, (_, at) => assignAndRead(`web-${at}`)));
  expect(warnings).toEqual([]);
});

it.each(["", '{"version":1,"addr', '{"version":2,"addresses":[]}', "null"])(
  "warns of the unreadable file %j",
  (text) => {
    const { path } = temporaryFolder();
    writeFileSync(join(path, FILE), text);
    expect(open(path).warnings).toEqual([expect.stringContaining(`cannot read ${FILE}`)]);
  },
);

it("gives a name its address although the file cannot be written", async () => {
  const { path } = temporaryFolder();
  const { addresses, assign, warnings } = open(path);
  mkdirSync(join(path, FILE));
  await assign("web");
  expect(addresses.addressOf("web.shop.mesh")).toBeDefined();
  expect(warnings).toEqual([expect.stringMatching(/other addresses after a restart: EISDIR/)]);
});
