/** `grapevine policy get`: lists the policies in force, with their status. */

import type { PolicyShape } from "../../agent/api/contract.ts";
import { type Definition, usageError, valueFlag } from "../command.ts";
import { print } from "../output.ts";
import { readKind } from "../policy-kinds.ts";
import { type Cell, formatTable, printable } from "../text-table.ts";

const WIDTH = 120;
/** Reasons of Gateways that only repeat what is wrong with a listener. */
const SUMMARIES = ["Invalid", "ListenersNotValid"];

export const command: Definition = {
  summary: "list the policies in force, with their status",
  details:
    "The status is this agent's view of the policy. The output of -o yaml can be applied again. " +
    "If several operators changed an object at the same time, one version is in force and the " +
    "others are listed as conflicts until the object is applied again. An object whose signer " +
    "was revoked stays in force, and is marked until someone else applies it.",
  positionals: [{ name: "KIND[/NAME]", required: false }],
  flags: [
    valueFlag("namespace", "NAMESPACE", "list only this namespace"),
    valueFlag("output", "FORMAT", "yaml or json", { short: "o", complete: ["yaml", "json"] }),
  ],
  examples: ["grapevine policy get", "grapevine policy get httproute/orders -o yaml"],
  async run(call) {
    const output = call.values.one("output");
    if (output !== undefined && output !== "yaml" && output !== "json") {
      throw usageError(`--output: expects yaml or json, not "${output}"`);
    }
    const query = queryOf(call.positionals[0], call.values.one("namespace"));
    const policies = await call.agent().get(`/v1/policies${query}`);
    if (output === "yaml") {
      const { stringify } = await import("yaml");
      const documents = policies.map(({ conflicts: _, ...policy }) => stringify(policy));
      call.terminal.out(documents.join("---\n"));
      return 0;
    }
    return print({ ...call, json: call.json || output === "json" }, policies, () => {
      if (policies.length === 0) return "no policies\n";
      return formatTable(policies, COLUMNS, call.terminal.style, WIDTH) + notesOf(policies);
    });
  },
};

/** A policy that some agents ignore looks like protection, so they are named without being asked for. */
function notesOf(policies: readonly PolicyShape[]): string {
  const notes = policies.flatMap(({ kind, metadata, status }) =>
    (status.conditions ?? [])
      .filter(({ reason }) => reason === "UnknownToAgents")
      .map(
        ({ message = "" }) =>
          `\n${kind} ${metadata.namespace}/${metadata.name}: ${printable(message)}\n`,
      ),
  );
  return notes.join("");
}

function queryOf(wanted: string | undefined, namespace: string | undefined): "" | `?${string}` {
  const query = new URLSearchParams();
  if (wanted !== undefined) {
    const [kind = "", name] = wanted.split("/");
    query.set("kind", readKind(kind).kind);
    if (name !== undefined) query.set("name", name);
  }
  if (namespace !== undefined) query.set("namespace", namespace);
  return query.size === 0 ? "" : `?${query}`;
}

const COLUMNS = [
  { title: "KIND", cell: ({ kind }: PolicyShape) => kind },
  { title: "NAMESPACE", cell: ({ metadata }: PolicyShape) => metadata.namespace ?? "" },
  { title: "NAME", cell: ({ metadata }: PolicyShape) => metadata.name, cut: true },
  { title: "STATUS", cell: statusCell },
  { title: "SIGNER", cell: signerCell },
  {
    title: "SIGNED",
    cell: ({ status }: PolicyShape) => status.signature?.signedAt ?? "",
    optional: true,
  },
];

function signerCell({ status: { signature } }: PolicyShape): Cell {
  const text = signature?.signer ?? "";
  return signature?.signerRevoked === true ? { text: `${text} (revoked)`, style: "red" } : { text };
}

function statusCell({ status, conflicts }: PolicyShape): Cell {
  if (conflicts !== undefined) {
    const signers = [...new Set(conflicts.map(({ signer }) => signer))].join(", ");
    return { text: `conflict with ${signers}`, style: "yellow" };
  }
  const { parents = [], ancestors = [], listeners = [] } = status;
  const conditions = [status, ...parents, ...ancestors, ...listeners].flatMap(
    (each) => each.conditions ?? [],
  );
  // The only condition for which False is good.
  const failed = conditions.filter(({ type, status: holds, reason }) => {
    return holds === "False" && type !== "Conflicted" && !SUMMARIES.includes(reason);
  });
  if (failed.length === 0) return { text: conditions.length === 0 ? "" : "ok", style: "green" };
  return { text: [...new Set(failed.map(({ reason }) => reason))].join(", "), style: "red" };
}
