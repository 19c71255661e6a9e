/** Individual requests: which ones failed, were retried or were slow, and where each of them went. */

import { useRef, useState } from "preact/hooks";
import type {
  Hop,
  RequestDetail,
  RequestList,
  RequestRow,
  Unheard,
} from "../../observe/contract.ts";
import {
  describeUnheard,
  formatClock,
  formatDuration,
  plural,
  shortService,
  statusText,
} from "../../observe/format.ts";
import { useAnswer } from "../answers.ts";
import { Copyable, Empty, Fact, Panel, Prose, State } from "../parts/basics.tsx";
import { Table } from "../parts/table.tsx";
import { durationOf, isBad, networkOf, Waterfall } from "../parts/waterfall.tsx";
import { linkTo } from "../place.ts";
import type { ViewProps } from "./view-props.ts";

const KINDS = ["notable", "failed", "retried", "all"] as const;
type Kind = (typeof KINDS)[number];

const ROWS_SHOWN = 80;

/** Explanations of the router's verdicts on candidates. */
const VERDICTS: Readonly<Record<string, string>> = {
  chosen: "chosen",
  acceptable: "could have been chosen",
  resting: "was overloaded a moment ago",
  own_leaving: "this agent is leaving",
  suspect: "its node is suspected",
  probe_withheld: "its breaker is half-open",
  peer_failed: "its node had just failed",
  tried: "was asked already",
  ejected: "failed more than the other instances",
  breaker_open: "its breaker is open",
  full: "has too many requests",
  failing: "fails its check",
  leaving: "its node is leaving",
  in_maintenance: "in maintenance",
  other_region: "outside the regions to which the service is confined",
  dead: "its node is dead",
  wrong_port: "offers another port",
  weight_zero: "has weight 0",
  conflict: "its id is registered twice",
};

interface RequestsProps extends ViewProps {
  /** "": none chosen. */
  readonly id: string;
  /** The hop that was picked. */
  readonly picked: string | undefined;
  /** "NAMESPACE/NAME"; "": all. */
  readonly service: string;
}

export function Requests({ id, picked, service, at }: RequestsProps) {
  const [kind, setKind] = useState<Kind>("notable");
  const kept = useRef<string | undefined>(undefined);
  const which = kind === "all" ? "all" : "notable";
  const { value: list, problem } = useAnswer<RequestList>(
    `/v1/mesh/requests?which=${which}&service=${encodeURIComponent(service)}`,
    at,
  );
  if (problem !== undefined) {
    return (
      <Panel title="Requests">
        <Empty title="Individual requests are not shown">
          <Prose text={problem} />
        </Empty>
      </Panel>
    );
  }
  if (list === undefined) return <p class="waiting">Asking the agents …</p>;
  const shown = list.rows.filter((row) => isOfKind(row, kind)).slice(0, ROWS_SHOWN);
  // New ones above it do not take its place.
  const chosen = id || (shown.find((row) => row.id === kept.current) ?? shown[0])?.id;
  kept.current = chosen;
  return (
    <div class="requests">
      <List {...{ shown, list, chosen, kind, setKind, service, at }} />
      {chosen === undefined ? (
        <Panel title="Request">
          <Empty title="No request to show">
            The path of a request through the mesh appears here, with the reason for each decision.
          </Empty>
        </Panel>
      ) : (
        <Detail id={chosen} picked={picked} service={service} at={at} />
      )}
    </div>
  );
}

function isOfKind({ failed, attempts }: RequestRow, kind: Kind): boolean {
  if (kind === "failed") return failed;
  return kind !== "retried" || attempts > 1;
}

interface ListProps {
  readonly shown: readonly RequestRow[];
  readonly list: RequestList;
  readonly chosen: string | undefined;
  readonly kind: Kind;
  readonly setKind: (kind: Kind) => void;
  readonly service: string;
  readonly at: number | undefined;
}

function List({ shown, list, chosen, kind, setKind, service, at }: ListProps) {
  const { observed } = list;
  return (
    <Panel
      title={service === "" ? "Requests" : `Requests to ${shortService(service)}`}
      aside={plural(shown.length, "request")}
      class="list"
    >
      <fieldset class="filter">
        <legend class="hidden">Show</legend>
        {KINDS.map((one) => (
          <button type="button" key={one} aria-pressed={kind === one} onClick={() => setKind(one)}>
            {one}
          </button>
        ))}
      </fieldset>
      <ol>
        {shown.map((row) => (
          <li key={row.trace} class={row.id === chosen ? "chosen" : ""}>
            <a href={linkToRequest(row.id, service, at)} aria-current={row.id === chosen}>
              <span class={`status ${row.failed ? "critical" : ""}`}>{statusText(row) || "–"}</span>
              <span class="what">
                {shortService(row.service)}
                {row.path}
                <small>{row.cause ?? (kind === "all" ? "ok" : "slow")}</small>
              </span>
              <span class="when">
                {formatDuration(row.durationMs)}
                <small>{formatClock(row.at)}</small>
              </span>
            </a>
          </li>
        ))}
      </ol>
      {shown.length === 0 && (
        <Empty title="No requests">
          {kind === "all"
            ? "No requests were sent through the agents' proxies."
            : "No recent request failed, was retried or was slow."}
        </Empty>
      )}
      <Missing what="Requests" unheard={list} />
      {!observed.includes("*/*") && (
        <p class="note">
          Other agents show{" "}
          {observed.length === 0 ? "no requests" : `only requests to ${observed.join(", ")}`}: this
          agent's certificate does not permit more. To change that:{" "}
          <code>grapevine ca issue --observe</code>
        </p>
      )}
    </Panel>
  );
}

function Missing({ what, unheard }: { readonly what: string; readonly unheard: Unheard }) {
  const who = describeUnheard(unheard);
  return who === "" ? null : <p class="note">{`${what} may be missing: ${who}.`}</p>;
}

function linkToRequest(path: string, service: string, at: number | undefined): string {
  return linkTo(`requests/${path}`, at, service);
}

function Detail({ id, picked, service, at }: Omit<RequestsProps, "timeline" | "moment">) {
  const { value: detail, problem } = useAnswer<RequestDetail & Unheard>(
    `/v1/mesh/requests/${id}`,
    undefined,
    true,
  );
  const root = detail?.hops[0];
  if (detail === undefined || root === undefined) {
    return (
      <Panel title="Request">
        <Empty title={problem === undefined ? "Asking the agents …" : "It is gone"}>
          <Prose text={problem ?? ""} />
        </Empty>
      </Panel>
    );
  }
  const { hops, trace, explanation } = detail;
  // Until the user picks a hop, the one that explains the outcome.
  const hop = hops.find((one) => one.id === (picked ?? detail.culprit)) ?? root;
  const level = root.failed ? "critical" : "ok";
  return (
    <div class="detail">
      <header class="title">
        <h1>
          {root.method} {shortService(root.service)}
          {root.path}
        </h1>
        <State
          level={level}
          text={`${statusText(root) || "no answer"} in ${formatDuration(root.durationMs)}`}
        />
        <span class="quiet">{formatClock(root.at)}</span>
        <span class="ids">
          request <Copyable text={root.id} /> trace{" "}
          <Copyable text={trace} shown={`${trace.slice(0, 8)}…`} />
        </span>
      </header>
      {explanation !== null && (
        <aside class={`notice ${level === "ok" ? "warning" : "critical"}`}>
          <State level={level === "ok" ? "warning" : "critical"} text="" />
          <p>
            <Prose text={explanation} />
          </p>
        </aside>
      )}
      <Missing what="Hops" unheard={detail} />
      <Waterfall
        hops={hops}
        chosen={hop}
        linkOf={(one) => linkToRequest(`${id}/${one.id}`, service, at)}
      />
      <Decision hop={hop} />
    </div>
  );
}

function Decision({ hop }: { readonly hop: Hop }) {
  const { record, agent } = hop;
  const taken = record.attempts.at(-1)?.instance || shortService(hop.service);
  return (
    <Panel
      title={`Why ${taken}`}
      aside={`decided by ${agent} · view ${record.viewVersion}`}
      class="decision"
    >
      <div class="split">
        <div>
          <h3>Candidates</h3>
          <Table>
            {record.candidates.map((one) => (
              <tr key={`${one.attempt} ${one.instance} ${one.agent}`}>
                <td class="quiet">{one.attempt}</td>
                <td>{one.instance}</td>
                <td class="quiet">{one.agentName}</td>
                <td class={one.verdict === "chosen" ? "taken" : "quiet"}>
                  {VERDICTS[one.verdict] ?? one.verdict}
                </td>
              </tr>
            ))}
            {record.candidates.length === 0 && (
              <tr>
                <td class="quiet">
                  {record.attempts[0]?.reason === "actor"
                    ? "None: the request became the call below it."
                    : record.destination === "mesh"
                      ? "None is known."
                      : "None: the destination is outside the mesh."}
                </td>
              </tr>
            )}
          </Table>
        </div>
        <Attempts hop={hop} />
      </div>
    </Panel>
  );
}

function Attempts({ hop }: { readonly hop: Hop }) {
  const { record } = hop;
  return (
    <div>
      <h3>Attempts</h3>
      <Table>
        {record.attempts.map((attempt) => (
          <tr key={attempt.number}>
            <td class="quiet">{attempt.number}</td>
            <td>{attempt.instance || (attempt.reason === "actor" ? "actor" : "outside")}</td>
            <td class={isBad(attempt) ? "critical" : ""}>
              {attempt.error ?? (statusText(attempt) || "–")}
            </td>
            <td class="quiet">{attempt.reason.replaceAll("_", " ")}</td>
            <td class="number">
              {formatDuration(durationOf(attempt, hop))}
              {networkOf(attempt, hop) !== null && (
                <small>{formatDuration(networkOf(attempt, hop))} network</small>
              )}
            </td>
          </tr>
        ))}
      </Table>
      <dl class="facts">
        <Fact name="Caller">
          {shortService(hop.from)} on {hop.agent}
        </Fact>
        {record.route && <Fact name="Route">{record.route.rule ?? "no rule matched"}</Fact>}
        <Fact name="Bytes">
          {record.requestBytes} sent, {record.responseBytes} received
        </Fact>
        <Fact name="Retries left">{Math.floor(record.retryTokens)}</Fact>
        {record.notRetried !== null && (
          <Fact name="Not retried">{record.notRetried.replaceAll("_", " ")}</Fact>
        )}
      </dl>
    </div>
  );
}
