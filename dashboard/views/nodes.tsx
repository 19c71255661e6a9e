/** The nodes, their views of each other, and which hosts own the actors. */

import type {
  ActorType,
  Nodes as Answer,
  Level,
  MemberState,
  NodeRow,
} from "../../observe/contract.ts";
import { formatClock, formatDuration, listNames, plural } from "../../observe/format.ts";
import { useAnswer } from "../answers.ts";
import { Panel, State } from "../parts/basics.tsx";
import { numeric, Table, useFirstRows } from "../parts/table.tsx";
import { linkTo } from "../place.ts";
import type { ViewProps } from "./view-props.ts";

const LEVELS: Readonly<Record<MemberState, Level>> = {
  alive: "ok",
  left: "ok",
  suspect: "warning",
  dead: "critical",
};
/** A larger matrix would not fit; identical rows are then shown once. */
const SQUARE_MAX = 12;

/** fra-2 before fra-10. */
function byName({ name: one }: NodeRow, { name: other }: NodeRow): number {
  return one.localeCompare(other, "en", { numeric: true });
}

export function Nodes({ at, moment }: ViewProps) {
  const { value: answer } = useAnswer<Answer>("/v1/mesh/nodes", at);
  if (answer === undefined) return <p class="waiting">Asking the agents …</p>;
  const { views, silent, actors, changedAt, spreadMs } = answer;
  const nodes = answer.nodes.toSorted(byName);
  const answering = views.reduce((sum, { agents }) => sum + agents.length, 0);
  const isAgreed = views.length <= 1;
  const summary = isAgreed
    ? `${answering} of ${plural(nodes.length, "node")} answer and agree`
    : "views differ";
  const spread = spreadMs === null ? "" : `; it reached all within ${formatDuration(spreadMs)}`;
  return (
    <div class="nodes">
      <h1 class="hidden">Nodes</h1>
      <Panel
        title="How the nodes see each other"
        aside={<State level={isAgreed ? "ok" : "warning"} text={summary} />}
        class={`beliefs ${actors.length === 0 ? "whole" : ""}`}
      >
        {nodes.length <= SQUARE_MAX ? (
          <Square nodes={nodes} views={views} />
        ) : (
          <Groups views={views} />
        )}
        <p class="note">
          {changedAt !== null &&
            `Last change ${formatDuration(Math.max(0, moment - changedAt))} ago${spread}. `}
          {silent.length > 0 &&
            `${listNames(silent, 6)} ${silent.length === 1 ? "does" : "do"} not answer.`}
        </p>
      </Panel>
      {actors.map((type) => (
        <Actors key={type.type} type={type} />
      ))}
      <List nodes={nodes} />
    </div>
  );
}

function Square({ nodes, views }: Pick<Answer, "nodes" | "views">) {
  const doubtsOf = (observer: string) =>
    views.find(({ agents }) => agents.includes(observer))?.doubts;
  const subjects = nodes.map(({ name }) => ({ title: name, scope: "col" as const }));
  return (
    <Table
      label="How the nodes see each other"
      class="square"
      columns={["observer ↓ of →", ...subjects]}
    >
      {nodes.map(({ name: observer }) => {
        const doubts = doubtsOf(observer);
        return (
          <tr key={observer}>
            <th scope="row">{observer}</th>
            {nodes.map(({ name, revoked }) => {
              if (doubts === undefined) return <td key={name} class="mute" title="no answer" />;
              if (name === observer)
                return (
                  <td key={name} class="self">
                    self
                  </td>
                );
              if (revoked)
                return (
                  <td key={name} class="warning">
                    revoked
                  </td>
                );
              const state = doubts.find((doubt) => doubt.name === name)?.state ?? "alive";
              return (
                <td key={name} class={LEVELS[state]}>
                  {state === "alive" ? <span title="alive">·</span> : state}
                </td>
              );
            })}
          </tr>
        );
      })}
    </Table>
  );
}

function Groups({ views }: Pick<Answer, "views">) {
  return (
    <Table label="Views of the nodes">
      {views.map(({ agents, doubts }) => (
        <tr key={agents[0]}>
          <td class="number">
            <b>{agents.length}</b>
          </td>
          <td>{listNames(agents, 5)}</td>
          <td>
            {doubts.length === 0
              ? "consider all others alive"
              : doubts.slice(0, 12).map(({ name, state }) => (
                  <span key={name} class={`tag ${LEVELS[state]}`}>
                    {name} {state}
                  </span>
                ))}
            {doubts.length > 12 && ` and ${doubts.length - 12} more`}
          </td>
        </tr>
      ))}
    </Table>
  );
}

const COLUMNS = [
  "Node",
  "State",
  "Since",
  "Zone",
  ...numeric("Instances", "Links", "Loop delay", "Certificate"),
  "Address",
  "Version",
  "Started",
];

function List({ nodes }: { readonly nodes: readonly NodeRow[] }) {
  const urgency = ({ state }: NodeRow) => ["alive", "left", "suspect", "dead"].indexOf(state);
  const sorted = nodes.toSorted((one, other) => urgency(other) - urgency(one));
  const { shown, button } = useFirstRows(sorted);
  return (
    <Panel title="Nodes" aside={plural(nodes.length, "node")} class="whole">
      <Table label="Nodes" columns={COLUMNS}>
        {shown.map((node) => (
          <NodeLine key={node.name} node={node} />
        ))}
      </Table>
      {button}
    </Panel>
  );
}

function NodeLine({ node }: { readonly node: NodeRow }) {
  const { state, revoked, leaving, maintenance, delayMs, certificateEnd } = node;
  const word = state === "alive" && leaving ? "leaving" : maintenance ? "maintenance" : state;
  const leftMs = certificateEnd === null ? null : certificateEnd - Date.now();
  return (
    <tr class={state === "dead" ? "away" : ""}>
      <td>
        <b>{node.name}</b>
      </td>
      <td>
        <State level={revoked ? "warning" : LEVELS[state]} text={revoked ? "revoked" : word} />
      </td>
      <td>
        <time>{formatClock(node.since)}</time>
      </td>
      <td>{node.zone}</td>
      <td class="number">{node.instances}</td>
      <td class="number">{node.links ?? "–"}</td>
      <td class="number">{formatDuration(delayMs)}</td>
      <td class="number">{leftMs !== null && leftMs <= 0 ? "expired" : formatDuration(leftMs)}</td>
      <td>
        <code>{node.bind}</code>
      </td>
      <td>{node.version}</td>
      <td>
        <time>{formatClock(node.startedAt)}</time>
      </td>
    </tr>
  );
}

const RADIUS = 92;

/** Each host owns a share of the keys: hashing has no arcs of its own. */
function Actors({ type: { type, hosts } }: { readonly type: ActorType }) {
  const active = hosts.reduce((sum, { activations }) => sum + (activations ?? 0), 0);
  const [name, namespace = "default"] = type.split("/").reverse();
  const service = `${namespace}/actor--${name}`;
  let turn = 0;
  const arcs = hosts.map((host) => {
    const from = turn;
    turn += host.share;
    return { ...host, from, until: turn };
  });
  return (
    <Panel title={`Actors: ${type}`} aside={plural(active, "active actor")} class="ring">
      <p class="note">
        <a href={linkTo(`service/${service}`, undefined)}>Methods, errors and store</a>
      </p>
      <div class="split">
        <svg
          viewBox="-130 -118 260 236"
          role="img"
          aria-label={hosts.map(({ agent, share }) => `${agent} owns ${percent(share)}`).join(", ")}
        >
          {arcs.map(({ instance, agent, share, from, until }, at) => {
            const [x, y] = pointAt((from + until) / 2, 46);
            return (
              <g key={instance} class="owner">
                <path class={`arc tone${at % 3}`} d={arcOf(from + 0.004, until - 0.004)} />
                {share >= 0.08 && (
                  <text x={x} y={y} text-anchor="middle">
                    {agent}
                  </text>
                )}
              </g>
            );
          })}
        </svg>
        <Table columns={["Host", ...numeric("Owns", "Active")]}>
          {hosts.map(({ agent, instance, share, activations }) => (
            <tr key={instance}>
              <td>
                {agent}
                <small>{instance}</small>
              </td>
              <td class="number">{percent(share)}</td>
              <td class="number">{activations ?? "–"}</td>
            </tr>
          ))}
        </Table>
      </div>
    </Panel>
  );
}

function percent(share: number): string {
  return `${Math.round(share * 100)}%`;
}

function pointAt(turn: number, radius: number): readonly [number, number] {
  return [radius * Math.sin(turn * 2 * Math.PI), -radius * Math.cos(turn * 2 * Math.PI)];
}

function arcOf(from: number, until: number): string {
  const [x1, y1] = pointAt(from, RADIUS);
  const [x2, y2] = pointAt(until, RADIUS);
  return `M${x1} ${y1}A${RADIUS} ${RADIUS} 0 ${until - from > 0.5 ? 1 : 0} 1 ${x2} ${y2}`;
}
