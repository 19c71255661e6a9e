/** Takes the guard's table through its life, and prints what it holds after each step. Run it only in a namespace of a test. */
import { execFileSync } from "node:child_process";
import { forgetConnections } from "../../../../transport/capture/conntrack.ts";
import { HOST_NAMESPACE } from "../../../../transport/capture/contract.ts";
import { LoadedTable } from "../../../../transport/capture/loaded-table.ts";
import { openNamespace } from "../../../../transport/capture/namespaces.ts";
import { runNftables } from "../../../../transport/capture/nftables.ts";
import { guardTable, ownedDnsTable, TABLES } from "../../../../transport/capture/rules.ts";

const table = new LoadedTable(openNamespace(HOST_NAMESPACE), TABLES.guard);
for (const port of [80, 81, 81]) {
  table.load(guardTable([{ host: "10.0.0.1", port }]), true);
  const listed = execFileSync("nft", ["list", "set", "inet", TABLES.guard, "ends4"]);
  process.stdout.write(`${/elements = \{ (.*) \}/.exec(String(listed))?.[1]}\n`);
}
runNftables(ownedDnsTable(["10.0.0.2"]));
process.stdout.write(`removed: ${table.remove()}, then ${table.remove()}\n`);
forgetConnections();
