/** A request's path through the mesh on one time line: a row for each hop, a bar for each attempt. */
import type { Hop } from "../../observe/contract.ts";
import { formatDuration, plural, shortService, statusText } from "../../observe/format.ts";
import { Panel } from "./basics.tsx";

type Attempt = Hop["record"]["attempts"][number];

/** Labels of bars further right stand left of their end. */
const LABEL_TURNS_AT = 62;
/** Shorter bars could not be seen. */
const WIDTH_MIN = 0.4;
/** In pixels: a row with one attempt, and what each further label takes. */
const LANE = 34;
const LINE = 14;
const LABEL_TOP = 9;
const TICKS = [0, 0.25, 0.5, 0.75, 1];

export function durationOf({ startMs, endMs, headMs }: Attempt, hop: Hop): number {
  return (endMs ?? headMs ?? hop.durationMs) - startMs;
}

/** What the attempt lasted beyond its time at the host of the instance; null if that is not known. */
export function networkOf(attempt: Attempt, hop: Hop): number | null {
  const servedMs = hop.servedMs[hop.record.attempts.indexOf(attempt)] ?? null;
  return servedMs === null ? null : Math.max(0, durationOf(attempt, hop) - servedMs);
}

export function isBad({ status, grpcStatus, outcome }: Attempt): boolean {
  return status >= 500 || (grpcStatus ?? 0) !== 0 || outcome === "failed";
}

interface WaterfallProps {
  readonly hops: readonly Hop[];
  readonly chosen: Hop;
  readonly linkOf: (hop: Hop) => string;
}

export function Waterfall({ hops, chosen, linkOf }: WaterfallProps) {
  const total = Math.max(0.001, ...hops.map((hop) => hop.offsetMs + hop.durationMs));
  return (
    <Panel
      title="Path through the mesh"
      aside={`${plural(hops.length, "hop")} · solid: its own time · pale: waiting for others · striped: network`}
      class="waterfall"
    >
      <div class="ruler" aria-hidden="true">
        <span />
        <span class="scale">
          {TICKS.map((share) => (
            <i key={share} class={share === 1 ? "end" : ""} style={{ left: `${share * 100}%` }}>
              {share === 0 ? "0" : formatDuration(total * share)}
            </i>
          ))}
        </span>
      </div>
      {hops.map((hop) => (
        <a
          key={hop.id}
          class={`hop ${hop.id === chosen.id ? "chosen" : ""}`}
          href={linkOf(hop)}
          aria-current={hop.id === chosen.id}
        >
          <span class="name" style={{ paddingLeft: `${8 + hop.depth * 16}px` }}>
            <b>{shortService(hop.service)}</b>
            <small>
              {hop.record.kind === "actor" ? `${hop.method} · ${hop.agent}` : hop.agent}
            </small>
          </span>
          <span
            class="lane"
            style={{ height: `${LANE + (hop.record.attempts.length - 1) * LINE}px` }}
          >
            {hop.record.attempts.map((attempt) => (
              <Bar key={attempt.number} attempt={attempt} hop={hop} hops={hops} total={total} />
            ))}
          </span>
        </a>
      ))}
    </Panel>
  );
}

interface BarProps {
  readonly attempt: Attempt;
  readonly hop: Hop;
  readonly hops: readonly Hop[];
  readonly total: number;
}

function Bar({ attempt, hop, hops, total }: BarProps) {
  const ms = durationOf(attempt, hop);
  const from = hop.offsetMs + attempt.startMs;
  const left = (from / total) * 100;
  const networkMs = networkOf(attempt, hop);
  const inner = hops.filter(({ parent, offsetMs }) => {
    return parent === hop.id && offsetMs >= from && offsetMs <= from + ms;
  });
  return (
    <i
      class={isBad(attempt) ? "bar bad" : "bar"}
      style={{ left: `${left}%`, width: `${Math.max(WIDTH_MIN, (ms / total) * 100)}%` }}
    >
      {networkMs !== null && (
        <>
          <s style={{ left: 0, width: `${(networkMs / ms) * 50}%` }} />
          <s style={{ right: 0, width: `${(networkMs / ms) * 50}%` }} />
        </>
      )}
      {inner.map(({ id, offsetMs, durationMs }) => (
        <u
          key={id}
          style={{
            left: `${((offsetMs - from) / ms) * 100}%`,
            width: `${(Math.min(durationMs, from + ms - offsetMs) / ms) * 100}%`,
          }}
        />
      ))}
      <em
        class={left > LABEL_TURNS_AT ? "before" : ""}
        style={{ top: `${LABEL_TOP + (attempt.number - 1) * LINE}px` }}
      >
        {attempt.instance || shortService(hop.service)}{" "}
        {attempt.error ?? (statusText(attempt) || "–")} · {formatDuration(ms)}
      </em>
    </i>
  );
}
