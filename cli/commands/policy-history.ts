/** `grapevine policy history`: lists the versions of a policy. */
import { type Call, type Definition, valueFlag } from "../command.ts";
import { print, warn } from "../output.ts";
import { differencesOf, formatDifferences } from "../policy-differences.ts";
import { fetchHistory, findVersion, NAMESPACE_FLAG, type NamedHistory } from "../policy-history.ts";
import { type Cell, formatTable } from "../text-table.ts";

type Version = NamedHistory["versions"][number];

const WIDTH = 120;

export const command: Definition = {
  summary: "list the versions of a policy, with who signed each and when",
  details:
    "Shows the last 20 versions, also of a deleted object. The agent asks others for those " +
    "that it has not seen. Earlier versions of a Secret are not kept.",
  positionals: [{ name: "KIND/NAME", required: true }],
  flags: [NAMESPACE_FLAG, valueFlag("revision", "N", "show what this revision changed")],
  examples: [
    "grapevine policy history httproute/orders --namespace shop",
    "grapevine policy history httproute/orders --namespace shop --revision 2",
  ],
  async run(call) {
    const history = await fetchHistory(call);
    const { versions, missing, silent, notAsked } = history;
    const revision = call.values.one("revision");
    if (revision !== undefined) {
      return showVersion(call, history, findVersion(history, "revision", revision));
    }
    if (missing > 0) warn(call, `no reachable agent has ${missing} of the earlier versions`);
    const columns = [
      { title: "REVISION", cell: (version: Version) => version.revision, right: true },
      { title: "HASH", cell: ({ hash }: Version) => hash.slice(0, 8), optional: true },
      { title: "SIGNED", cell: ({ signedAt }: Version) => signedAt },
      { title: "SIGNER", cell: signerCell },
      { title: "STATE", cell: ({ state }: Version) => (state === "replaced" ? "" : state) },
      { title: "CHANGE", cell: (version: Version) => summaryOf(version, history), cut: true },
    ];
    return print(call, { versions, missing, silent, notAsked }, () =>
      formatTable(versions, columns, call.terminal.style, WIDTH),
    );
  },
};

function signerCell({ signer, signerRevoked }: Version): Cell {
  return signerRevoked ? { text: `${signer} (revoked)`, style: "red" } : { text: signer };
}

function formerOf({ replaces }: Version, { versions }: NamedHistory): Version | undefined {
  return versions.find(({ hash }) => hash === replaces);
}

function summaryOf(version: Version, history: NamedHistory): string {
  const former = formerOf(version, history);
  if (version.change !== "changed" || former === undefined) return version.change;
  const paths = differencesOf(former.object, version.object).map(({ path }) => path);
  return paths.length === 0 ? "applied again" : paths.join(", ");
}

function showVersion(call: Call, history: NamedHistory, version: Version): number {
  const { revision, change, signer, signedAt, acceptedBy, object } = version;
  const differences = differencesOf(formerOf(version, history)?.object ?? null, object);
  const head = `${history.title}, revision ${revision}: ${change} by ${signer} at ${signedAt}, on ${acceptedBy}\n`;
  return print(
    call,
    { ...version, differences },
    () => head + formatDifferences(differences, call.terminal.style),
  );
}
