/** `grapevine policy rollback`: applies an earlier version of a policy again. */
import { GrapevineError } from "../../core/errors.ts";
import { type Definition, valueFlag } from "../command.ts";
import { changePolicies, POLICY_FLAGS } from "../policies.ts";
import { differencesOf, formatDifferences } from "../policy-differences.ts";
import { fetchHistory, findVersion, type NamedHistory } from "../policy-history.ts";

export const command: Definition = {
  summary: "return a policy to an earlier version on all agents",
  details:
    "The earlier content becomes a new version, signed by you, so a second rollback undoes the " +
    "first. It also brings back a deleted object.",
  positionals: [{ name: "KIND/NAME", required: true }],
  flags: [
    valueFlag(
      "to",
      "N",
      "revision or hash from `policy history`; by default, the previous version",
    ),
    ...POLICY_FLAGS,
  ],
  examples: [
    "grapevine policy rollback httproute/orders --namespace shop",
    "grapevine policy rollback httproute/orders --namespace shop --to 3",
  ],
  async run(call) {
    const history = await fetchHistory(call);
    if (history.named["kind"] === "Secret") {
      const message = "earlier versions of a Secret are not kept; apply its file again";
      throw new GrapevineError("not_found", message);
    }
    const to = call.values.one("to");
    const { object, revision } =
      to === undefined ? previousOf(history) : findVersion(history, "to", to);
    const code = await changePolicies(call, [object ?? history.named], object === null);
    if (call.json) return code;
    const differences = differencesOf(history.versions[0]?.object, object);
    call.terminal.out(
      `it is now as in revision ${revision}\n${formatDifferences(differences, call.terminal.style)}`,
    );
    return code;
  },
};

function previousOf({ versions, title }: NamedHistory): NamedHistory["versions"][number] {
  const replaces = versions[0]?.replaces ?? null;
  const previous = versions.find(({ hash }) => hash === replaces);
  if (previous !== undefined) return previous;
  throw new GrapevineError(
    "not_found",
    replaces === null
      ? `${title} has no earlier version; to remove it, use \`grapevine policy delete\``
      : `no reachable agent has the previous version of ${title}; choose another with --to, or apply its file again`,
  );
}
