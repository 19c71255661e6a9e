/** What has changed in the mesh, and how fast each change spread. */
import type { Change } from "../../observe/contract.ts";
import { formatClock, formatDuration, plural } from "../../observe/format.ts";
import { useAnswer } from "../answers.ts";
import { Empty, Panel } from "../parts/basics.tsx";
import { Table, wide } from "../parts/table.tsx";
import { endOf } from "../parts/time-bar.tsx";
import { linkToSubject } from "../place.ts";
import type { ViewProps } from "./view-props.ts";

const ROWS_SHOWN = 100;
const LANES_SHOWN = 16;

export function Events({ timeline, at, moment }: ViewProps) {
  const { value } = useAnswer<readonly Change[]>("/v1/mesh/events", at);
  if (value === undefined) return <p class="waiting">Asking the agents …</p>;
  const shown = value.filter((change) => change.at <= moment && change.at >= timeline.start);
  return (
    <div class="events">
      <h1 class="hidden">Events</h1>
      <Lanes changes={shown} timeline={timeline} moment={moment} at={at} />
      <Panel title="Changes" aside={plural(shown.length, "change")}>
        {shown.length === 0 ? (
          <Empty title="Nothing has changed">
            Since {formatClock(timeline.start)} no node, instance or policy has changed.
          </Empty>
        ) : (
          <Changes changes={shown} at={at} />
        )}
      </Panel>
    </div>
  );
}

/** A line for each subject with problems; a bar lasts until its next change. */
function Lanes({ changes, timeline, moment }: ViewProps & { readonly changes: readonly Change[] }) {
  const { start } = timeline;
  const span = endOf(timeline) - start;
  const troubled = changes.filter(({ level }) => level !== "ok").map(({ subject }) => subject);
  const subjects = [...new Set(troubled)].slice(-LANES_SHOWN);
  if (subjects.length === 0) return null;
  const placeOf = (when: number) => ((when - start) / span) * 100;
  return (
    <Panel title="Trouble" aside="a bar lasts until the next change" class="lanes">
      {subjects.map((subject) => {
        const own = changes.filter((change) => change.subject === subject);
        return (
          <div key={subject} class="lane">
            <span>{subject}</span>
            <div>
              {own.map(({ at, level, type }, place) => {
                const until = own[place + 1]?.at ?? moment;
                const width = level === "ok" ? 0 : Math.max(0.4, placeOf(until) - placeOf(at));
                return (
                  <i
                    key={`${at} ${type}`}
                    class={level}
                    style={{ left: `${placeOf(at)}%`, width: `${width}%` }}
                    title={`${formatClock(at, true)} ${type}`}
                  />
                );
              })}
            </div>
          </div>
        );
      })}
      <div class="lane axis">
        <span />
        <div>
          {[0, 0.5, 1].map((share) => (
            <time key={share}>{formatClock(start + share * span)}</time>
          ))}
        </div>
      </div>
    </Panel>
  );
}

interface ChangesProps {
  readonly changes: readonly Change[];
  readonly at: number | undefined;
}

function Changes({ changes, at }: ChangesProps) {
  return (
    <Table
      label="Changes"
      columns={["Time, UTC", "Subject", "Change", "Seen by", wide("How it spread")]}
    >
      {changes
        .slice(-ROWS_SHOWN)
        .reverse()
        .map((change) => (
          <Row key={`${change.at} ${change.subject} ${change.type}`} change={change} at={at} />
        ))}
    </Table>
  );
}

function Row({ change, at }: { readonly change: Change; readonly at: number | undefined }) {
  const { subject, type, detail, level, seen } = change;
  const tookMs = Math.max(...seen.map(({ afterMs }) => afterMs));
  const scaleMs = Math.max(tookMs, 200);
  return (
    <tr>
      <td>
        <time>{formatClock(change.at, true)}</time>
      </td>
      <td>
        <a href={linkToSubject(change, at)}>{subject}</a>
      </td>
      <td class={level}>
        {type} <span class="quiet">{detail}</span>
      </td>
      <td>{seen.length === 1 ? seen[0]?.agent : plural(seen.length, "node")}</td>
      <td class="wide">
        {seen.length > 1 && (
          <>
            <span class="spread">
              {seen.map(({ agent, afterMs }) => (
                <i
                  key={agent}
                  style={{ left: `${(afterMs / scaleMs) * 100}%` }}
                  title={`${agent} after ${afterMs} ms`}
                />
              ))}
            </span>
            <small>{formatDuration(tookMs)}</small>
          </>
        )}
      </td>
    </tr>
  );
}
