/** One service: its signals, its instances as each caller sees them, its callers and its dependencies. */

import type {
  Edge,
  InstanceRow,
  InstanceState,
  Level,
  ServiceDetail,
  Sight,
} from "../../observe/contract.ts";
import {
  formatDuration,
  formatRate,
  formatShare,
  plural,
  shortService,
} from "../../observe/format.ts";
import { useAnswer } from "../answers.ts";
import { ActorHosts } from "../parts/actor-hosts.tsx";
import {
  Empty,
  Fact,
  levelOf,
  Notice,
  Panel,
  ServiceState,
  SignalCells,
  State,
} from "../parts/basics.tsx";
import { Chart, smooth } from "../parts/chart.tsx";
import { Methods } from "../parts/methods.tsx";
import { numeric, SIGNAL_COLUMNS, Table } from "../parts/table.tsx";
import { linkTo } from "../place.ts";
import type { ViewProps } from "./view-props.ts";

/** Columns of the table of instances; further callers are left out. */
const CALLERS_SHOWN = 8;
const LEVELS: Readonly<Record<InstanceState, Level>> = {
  passing: "ok",
  maintenance: "warning",
  failing: "critical",
  unreachable: "critical",
};

export function Service({ service, ...shared }: ViewProps & { readonly service: string }) {
  const { value: detail, problem } = useAnswer<ServiceDetail>(
    `/v1/mesh/services/${service}`,
    shared.at,
  );
  if (problem !== undefined) {
    return (
      <Panel title={shortService(service)}>
        <Empty title="There is nothing to show">{problem}</Empty>
      </Panel>
    );
  }
  if (detail === undefined) return <p class="waiting">Asking the agents …</p>;
  const { row, findings, instances, policies, protocol } = detail;
  return (
    <div class="service">
      <header class="title">
        <h1>{row.name}</h1>
        <ServiceState level={row.level} signals={row.signals} />
        <a href={linkTo("requests", shared.at, row.key)}>Requests that failed or were slow</a>
        <span class="quiet">
          {[row.key.split("/")[0], protocol, plural(instances.length, "instance")]
            .filter(Boolean)
            .join(" · ")}
        </span>
      </header>
      {findings.map((finding) => (
        <Notice key={finding.id} finding={finding} />
      ))}
      <Charts detail={detail} {...shared} />
      {detail.methods.length > 0 && <Methods methods={detail.methods} />}
      {detail.actorHosts.length > 0 ? (
        <ActorHosts hosts={detail.actorHosts} />
      ) : (
        <Instances detail={detail} />
      )}
      <div class="columns">
        <Neighbours detail={detail} at={shared.at} />
        <Panel title="Policies in force">
          <dl class="facts">
            {policies.map(({ name, value }) => (
              <Fact key={`${name} ${value}`} name={name}>
                {value}
              </Fact>
            ))}
          </dl>
        </Panel>
      </div>
    </div>
  );
}

function Charts({ detail, timeline, moment }: ViewProps & { readonly detail: ServiceDetail }) {
  const { series, row, instances } = detail;
  const { signals } = row;
  const names = new Set([...instances.map(({ id }) => id), ...instances.map(({ agent }) => agent)]);
  const marks = timeline.marks.filter(({ text }) => names.has(text.split(" ")[0] ?? ""));
  const { start, bucketMs } = timeline;
  const shared = { start, bucketMs, at: moment, marks };
  return (
    <div class="charts">
      <Chart
        {...shared}
        title="Requests"
        now={formatRate(signals.rate)}
        format={formatRate}
        lines={[{ values: smooth(series.rate), tone: "main" }]}
      />
      <Chart
        {...shared}
        title="Errors"
        now={formatShare(signals.errors)}
        format={formatShare}
        least={0.01}
        lines={[{ values: series.errors, tone: "fill-bad" }]}
      />
      <Chart
        {...shared}
        isLogarithmic
        title="Latency, p50 and p99"
        now={`${formatDuration(signals.p50)} · ${formatDuration(signals.p99)}`}
        format={formatDuration}
        lines={[
          { values: series.p99, tone: "quiet" },
          { values: series.p50, tone: "main" },
        ]}
      />
    </div>
  );
}

function Instances({ detail }: { readonly detail: ServiceDetail }) {
  const { instances, sights, callerAgents } = detail;
  const callers = callerAgents.slice(0, CALLERS_SHOWN);
  const titles = callers.map((caller) => `from ${caller}`);
  return (
    <Panel
      title="Instances, as each caller's agent sees them"
      aside="share of its requests · median latency · errors · breaker"
      class="matrix"
    >
      <Table label="Instances" columns={["Instance", "Check", ...numeric("All", ...titles)]}>
        {instances.map((instance) => (
          <InstanceLine
            key={`${instance.id} ${instance.agent}`}
            instance={instance}
            callers={callers}
            sights={sights}
          />
        ))}
      </Table>
      {instances.length === 0 && <Empty title="No instance">No agent offers this service.</Empty>}
    </Panel>
  );
}

interface InstanceProps {
  readonly instance: InstanceRow;
  readonly callers: readonly string[];
  readonly sights: readonly Sight[];
}

function InstanceLine({ instance, callers, sights }: InstanceProps) {
  const { id, agent, state, signals, conflict } = instance;
  const own = sights.filter((sight) => sight.instance === id);
  const where = [instance.version, agent, instance.address].filter(Boolean).join(" · ");
  return (
    <tr class={state === "passing" ? "" : "away"}>
      <td>
        <b>{id}</b>
        <small>{where}</small>
      </td>
      <td>
        <State
          level={conflict ? "warning" : LEVELS[state]}
          text={conflict ? "registered twice" : state}
        />
      </td>
      <td class="number">
        <b>{formatRate(signals.rate)}</b>
        <small>{formatDuration(signals.p50)}</small>
      </td>
      {callers.map((caller) => (
        <SightCell key={caller} sight={own.find((sight) => sight.caller === caller)} />
      ))}
    </tr>
  );
}

function SightCell({ sight }: { readonly sight: Sight | undefined }) {
  if (sight === undefined) return <td class="number quiet">–</td>;
  const { share, breaker, errors, p50 } = sight;
  const isOpen = breaker !== "closed";
  const level = levelOf(sight);
  return (
    <td class="number sight">
      <i style={{ width: `${share * 100}%` }} />
      <b>{formatShare(share)}</b>
      <small>
        {isOpen ? <span class="tag warning">breaker {breaker}</span> : formatDuration(p50)}
        {level !== "ok" && <span class={level}> · {formatShare(errors)} errors</span>}
      </small>
    </td>
  );
}

interface NeighboursProps {
  readonly detail: ServiceDetail;
  readonly at: number | undefined;
}

function Neighbours({ detail: { row, callers, callees }, at }: NeighboursProps) {
  const lines = [
    ...callers.map((edge) => ({ word: "from", key: edge.from, edge })),
    ...callees.map((edge) => ({ word: "to", key: edge.to, edge })),
  ];
  return (
    <Panel title="Callers and dependencies">
      <Table label="Callers and dependencies" columns={["Service", ...SIGNAL_COLUMNS]}>
        {lines.map(({ word, key, edge }) => (
          <Neighbour key={`${word} ${key}`} word={word} service={key} edge={edge} at={at} />
        ))}
      </Table>
      {callers.length === 0 && <p class="note">No calls to {row.name} in the last 30 s.</p>}
      {callees.length === 0 && <p class="note">{row.name} calls no other service.</p>}
    </Panel>
  );
}

interface NeighbourProps {
  readonly word: string;
  readonly service: string;
  readonly edge: Edge;
  readonly at: number | undefined;
}

function Neighbour({ word, service, edge, at }: NeighbourProps) {
  return (
    <tr>
      <td>
        <span class="quiet">{word} </span>
        {service.includes("/") ? (
          <a href={linkTo(`service/${service}`, at)}>{shortService(service)}</a>
        ) : (
          shortService(service)
        )}
      </td>
      <SignalCells signals={edge.signals} />
    </tr>
  );
}
