/** Is the mesh healthy, and if not, why: the verdict, who calls whom, and all services. */
import { useEffect } from "preact/hooks";
import type { Overview as Answer, Change, Finding, ServiceRow } from "../../observe/contract.ts";
import { formatClock, listNames, plural, shortService } from "../../observe/format.ts";
import { useAnswer } from "../answers.ts";
import { focus } from "../focus.ts";
import { Panel, Remedy, ServiceState, SignalCells, State } from "../parts/basics.tsx";
import { Spark } from "../parts/chart.tsx";
import { Graph } from "../parts/graph.tsx";
import { numeric, SIGNAL_COLUMNS, Table, useFirstRows, wide } from "../parts/table.tsx";
import { endOf } from "../parts/time-bar.tsx";
import { linkTo, linkToSubject } from "../place.ts";
import type { ViewProps } from "./view-props.ts";

const COLUMNS = [
  "Service",
  "State",
  wide("Requests, errors"),
  ...SIGNAL_COLUMNS,
  ...numeric("Instances"),
  wide("Versions"),
];

export function Overview({ timeline, at, moment }: ViewProps) {
  const { value: answer } = useAnswer<Answer>("/v1/mesh/overview", at);
  useTitle(answer);
  if (answer === undefined) return <p class="waiting">Asking the agents …</p>;
  const { services, edges, changes } = answer;
  const own = services.filter(({ kind }) => kind === "service");
  if (own.length === 0) return <First answer={answer} />;
  const drawn = focus(services, edges);
  const { start } = timeline;
  const cursor = (moment - start) / (endOf(timeline) - start);
  return (
    <div class="overview">
      <div class="side">
        <VerdictPanel answer={answer} at={at} services={own.length} />
        <Latest changes={changes} at={at} />
      </div>
      <Panel
        title="Who calls whom"
        aside={
          drawn.size < services.length
            ? `services with problems, their neighbours, and the busiest: ${drawn.size} of ${services.length}`
            : "last 30 s · a square is an instance"
        }
        class="map"
      >
        <Graph
          services={services.filter(({ key }) => drawn.has(key))}
          edges={edges.filter(({ from, to }) => drawn.has(from) && drawn.has(to))}
          at={at}
        />
      </Panel>
      <Services services={own} at={at} cursor={cursor} />
    </div>
  );
}

/** Also shows the verdict in the browser's tab. */
function useTitle(answer: Answer | undefined): void {
  const findings = answer?.findings.length ?? 0;
  const headline = answer?.headline ?? "";
  useEffect(() => {
    document.title = findings === 0 ? "Grapevine" : `(${findings}) ${headline} – Grapevine`;
  }, [findings, headline]);
}

interface VerdictProps {
  readonly answer: Answer;
  readonly at: number | undefined;
  readonly services: number;
}

function VerdictPanel({ answer, at, services }: VerdictProps) {
  const { level, headline, summary, findings, asked, notAsked, seenFrom } = answer;
  const silent = asked.filter(({ answered }) => !answered).map(({ agent }) => agent);
  const traffic = silent.length === 1 ? "its own traffic is" : "their own traffic is";
  return (
    <section class={`panel verdict ${level}`}>
      <div aria-live="polite">
        <h1>{headline}</h1>
        <p>{summary}</p>
      </div>
      <ol class="findings">
        {findings.map((finding) => (
          <Row key={finding.id} finding={finding} at={at} />
        ))}
        {findings.length === 0 && (
          <li class="none">
            {plural(services, "service")} and {plural(asked.length, "node")}, and nothing to do.
          </li>
        )}
      </ol>
      <footer>
        Seen from <b>{seenFrom}</b>.{" "}
        {silent.length === 0
          ? `All ${plural(asked.length, "node")} answered.`
          : `${listNames(silent)} did not answer: ${traffic} missing from this view.`}
        {notAsked > 0 && ` ${plural(notAsked, "node")} of other zones were not asked.`}
      </footer>
    </section>
  );
}

function Row({ finding, at }: { readonly finding: Finding; readonly at: number | undefined }) {
  const { level, title, since, reason, service } = finding;
  return (
    <li class={level}>
      <a href={linkTo(service === null ? "nodes" : `service/${service}`, at)}>
        <State level={level} text="" />
        <h2>{title}</h2>
        <time>{formatClock(since)}</time>
      </a>
      <p>{reason}</p>
      <Remedy finding={finding} />
    </li>
  );
}

interface LatestProps {
  readonly changes: readonly Change[];
  readonly at: number | undefined;
}

function Latest({ changes, at }: LatestProps) {
  return (
    <Panel title="Latest changes" aside={<a href={linkTo("events", at)}>all events</a>}>
      <Table class="changes">
        {changes.map((change) => (
          <tr key={`${change.at} ${change.subject} ${change.type}`}>
            <td>
              <time>{formatClock(change.at)}</time>
            </td>
            <td>
              <a href={linkToSubject(change, at)}>{change.subject}</a>
            </td>
            <td class={change.level}>{change.type}</td>
          </tr>
        ))}
      </Table>
      {changes.length === 0 && <p class="empty">Nothing has changed in the last ten minutes.</p>}
    </Panel>
  );
}

interface ServicesProps {
  readonly services: readonly ServiceRow[];
  readonly at: number | undefined;
  readonly cursor: number;
}

function Services({ services, at, cursor }: ServicesProps) {
  const sorted = services.toSorted(
    (one, other) => urgencyOf(other) - urgencyOf(one) || other.signals.rate - one.signals.rate,
  );
  const { shown, button } = useFirstRows(sorted);
  return (
    <Panel title="Services" aside={plural(services.length, "service")} class="services">
      <Table label="Services" columns={COLUMNS}>
        {shown.map((service) => (
          <ServiceLine key={service.key} service={service} at={at} cursor={cursor} />
        ))}
      </Table>
      {button}
    </Panel>
  );
}

function urgencyOf({ level, passesOn }: ServiceRow): number {
  return passesOn === null ? ["ok", "warning", "critical"].indexOf(level) : 0.5;
}

interface LineProps {
  readonly service: ServiceRow;
  readonly at: number | undefined;
  readonly cursor: number;
}

function ServiceLine({ service, at, cursor }: LineProps) {
  const { key, name, level, passesOn, signals, instances, trend, errorTrend } = service;
  const passing = instances.filter(({ state }) => state === "passing").length;
  const versions = [...new Set(instances.map(({ version }) => version))].filter(Boolean).sort();
  return (
    <tr>
      <td>
        <a href={linkTo(`service/${key}`, at)}>{name}</a>
      </td>
      <td>
        {passesOn === null ? (
          <ServiceState level={level} signals={signals} />
        ) : (
          <span class="quiet">
            errors from <a href={linkTo(`service/${passesOn}`, at)}>{shortService(passesOn)}</a>
          </span>
        )}
      </td>
      <td class="wide">
        <Spark values={trend} errors={errorTrend} at={cursor} />
      </td>
      <SignalCells signals={signals} />
      <td class={`number ${passing < instances.length ? "warning" : ""}`}>
        {passing} of {instances.length}
      </td>
      <td class="wide quiet">{versions.join(", ")}</td>
    </tr>
  );
}

/** The first steps, shown until a service is registered. */
function First({ answer: { asked, seenFrom, findings } }: { readonly answer: Answer }) {
  return (
    <section class="first">
      <h1>{asked.length === 1 ? "One node" : plural(asked.length, "node")}, no services yet</h1>
      <p>{seenFrom} is running. Traffic appears here once a service is registered.</p>
      <ol>
        <li>
          <h2>Register a service on this host</h2>
          <pre>grapevine register web --port 8080</pre>
        </li>
        <li>
          <h2>Call it by name</h2>
          <pre>curl -x http://127.0.0.1:15001 http://web.mesh/</pre>
        </li>
        <li>
          <h2>Add another host</h2>
          <pre>grapevine agent --identity FILE --join HOST:7946</pre>
        </li>
      </ol>
      {findings.map(({ id, title, reason }) => (
        <p key={id}>
          <b>{title}.</b> {reason}
        </p>
      ))}
    </section>
  );
}
