/** `grapevine check`: tests this host's prerequisites and its connections to every other node. */

import type { MemberShape } from "../../agent/api/shapes.ts";
import type { Nodes } from "../../observe/contract.ts";
import { formatDuration, plural } from "../../observe/format.ts";
import { checkCapture } from "../capture-check.ts";
import type { Definition } from "../command.ts";
import { type Dialed, dial } from "../dial.ts";
import { checkHost, type HostCheck } from "../host-checks.ts";
import { print, warnOfUnheard } from "../output.ts";
import type { Terminal } from "../terminal.ts";
import { type Cell, formatTable, printable, wrap } from "../text-table.ts";

interface PeerCheck {
  readonly name: string;
  readonly state: string;
  readonly control: Dialed;
  readonly link: Dialed;
  readonly clockMs: number | null;
  readonly version: string;
  /** Whether it believes the same members to be alive as most. */
  readonly agrees: boolean | null;
  readonly fix: string;
}

export const command: Definition = {
  summary: "find out why the mesh does not work on this host",
  details:
    "Checks the agent's listeners, clock, certificate, file descriptors and name resolution, and " +
    "connects to both ports of every other node. Exits with 1 if there is a problem.",
  examples: ["grapevine check", "grapevine check --json"],
  async run(call) {
    const agent = call.agent();
    const [status, members, services, nodes] = await Promise.all([
      agent.get("/v1/status"),
      agent.get("/v1/members"),
      agent.get("/v1/services"),
      agent.get("/v1/mesh/nodes"),
    ]);
    const keys = services.map(({ namespace, name }) => `${namespace}/${name}`);
    const host = [...(await checkHost(status, nodes.nodes, keys)), ...(await checkCapture(agent))];
    const others = members.filter(
      ({ self, status: state, revoked, replaced }) =>
        !self && state !== "left" && !revoked && !replaced,
    );
    const peers = await Promise.all(others.map((member) => checkPeer(member, nodes)));
    const { terminal } = call;
    warnOfUnheard(call, { notAsked: nodes.notAsked }, "their clocks and views are unknown");
    print(call, { host, peers }, () => formatChecks(host, peers, terminal));
    return host.every(({ ok }) => ok) && peers.every(({ fix }) => fix === "") ? 0 : 1;
  },
};

async function checkPeer(
  member: MemberShape,
  { nodes, views, notAsked = [] }: Nodes,
): Promise<PeerCheck> {
  const { name, status: state, bind, link: linkAddress } = member;
  const [control, link] = await Promise.all([dial(bind), dial(linkAddress)]);
  const row = nodes.find((node) => node.name === name);
  const view = views.findIndex(({ agents }) => agents.includes(name));
  const agrees = view < 0 ? null : view === 0;
  const isSilent = row?.aheadMs == null && !notAsked.includes(name);
  const checked = { name, state, control, link, clockMs: row?.aheadMs ?? null, agrees };
  return { ...checked, version: member.version, fix: fixOf(control, link, isSilent, agrees) };
}

function fixOf(control: Dialed, link: Dialed, isSilent: boolean, agrees: boolean | null): string {
  const { why } = control;
  if (why === "refused" && link.why === "refused") {
    return "its host answers, but its agent is not running: start it, or `grapevine forget` it";
  }
  if (why !== "" && link.why !== "")
    return "its host does not answer: check the host and the network";
  if (why !== "") return `open its control port ${control.address} in the firewall`;
  if (link.why !== "") return `open its link port ${link.address} in the firewall`;
  if (isSilent) return "its ports are open, but its agent does not answer: restart it";
  return agrees === false
    ? "it disagrees about which nodes are alive: run `grapevine check` there"
    : "";
}

function formatChecks(
  host: readonly HostCheck[],
  peers: readonly PeerCheck[],
  { style, columns }: Pick<Terminal, "style" | "columns">,
): string {
  const width = Math.max(...host.map(({ name }) => name.length));
  const indent = " ".repeat(width + 8);
  const lines = host.flatMap(({ ok, name, found, fix }) => {
    const mark = ok ? style("green", "ok  ") : style("yellow", "warn");
    const texts = [found, ...(fix === "" ? [] : [`fix: ${fix}`])];
    const [first = "", ...rest] = texts.flatMap((text) =>
      wrap(printable(text), columns - width - 8),
    );
    return [`${mark}  ${name.padEnd(width)}  ${first}`, ...rest.map((line) => indent + line)];
  });
  const table = formatTable(
    peers,
    [
      { title: "NODE", cell: ({ name }) => name },
      { title: "CONTROL", cell: ({ control }) => reached(control) },
      { title: "LINK", cell: ({ link }) => reached(link) },
      { title: "CLOCK", right: true, cell: ({ clockMs }) => formatOffset(clockMs) },
      { title: "VERSION", optional: true, cell: ({ version }) => version },
      {
        title: "VIEW",
        cell: ({ agrees }) => (agrees === null ? "–" : agrees ? "agrees" : "differs"),
      },
    ],
    style,
    columns,
  );
  const advice = peers.flatMap(({ name, fix }) =>
    fix === "" ? [] : wrap(printable(`${name}: ${fix}`), columns),
  );
  const warnings = host.filter(({ ok }) => !ok).length;
  const end =
    warnings + advice.length === 0
      ? "no problems found"
      : `${plural(warnings, "warning")}, ${plural(peers.filter(({ fix }) => fix !== "").length, "node")} with problems`;
  const parts = [
    lines.join("\n"),
    peers.length === 0 ? "" : table.trimEnd(),
    advice.join("\n"),
    end,
  ];
  return `${parts.filter(Boolean).join("\n\n")}\n`;
}

function reached({ address, ms, why }: Dialed): Cell {
  const port = address.split(":").at(-1);
  return ms === undefined
    ? { text: `:${port} ${why}`, style: "red" }
    : { text: `:${port} ${formatDuration(ms)}` };
}

function formatOffset(ms: number | null): string {
  if (ms === null) return "–";
  return `${ms < 0 ? "-" : ""}${formatDuration(Math.abs(ms))}`;
}
