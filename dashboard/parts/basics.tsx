/** Small components that all views share. */
import { type ComponentChildren, Fragment } from "preact";
import { useState } from "preact/hooks";
import { CRITICAL_ERRORS, type Finding, type Level, type Signals } from "../../observe/contract.ts";
import { formatClock, formatDuration, formatRate, formatShare } from "../../observe/format.ts";
import { linkTo } from "../place.ts";

type Parent<Props> = Props & { readonly children: ComponentChildren };

const WORDS: Readonly<Record<Level, string>> = {
  ok: "healthy",
  warning: "degraded",
  critical: "failing",
};
const COPIED_MS = 1_200;

/** Uses shape and text as well as colour, for users who cannot distinguish red from green. */
export function State({ level, text }: { readonly level: Level; readonly text?: string }) {
  return (
    <span class={`state ${level}`}>
      <svg viewBox="0 0 10 10" aria-hidden="true">
        {level === "ok" && <circle cx="5" cy="5" r="3.2" />}
        {level === "warning" && <path d="M5 .8 9.6 9H.4Z" />}
        {level === "critical" && <path d="M3 .5h4L9.5 3v4L7 9.5H3L.5 7V3Z" />}
      </svg>
      {text === "" ? <span class="hidden">{WORDS[level]}: </span> : (text ?? WORDS[level])}
    </span>
  );
}

/** Too few failed requests for a finding are still no sign of health. */
export function ServiceState({
  level,
  signals,
}: {
  readonly level: Level;
  readonly signals: Signals;
}) {
  const isDoubtful = level === "ok" && signals.errors >= CRITICAL_ERRORS;
  return isDoubtful ? <State level="warning" text="some failed" /> : <State level={level} />;
}

export function Copyable({
  text,
  shown = text,
}: {
  readonly text: string;
  readonly shown?: string;
}) {
  const [isCopied, setCopied] = useState(false);
  const copy = () => {
    // Only secure contexts have a clipboard; elsewhere the text can be selected.
    void navigator.clipboard?.writeText(text).then(() => {
      setCopied(true);
      setTimeout(() => setCopied(false), COPIED_MS);
    });
  };
  return (
    <button type="button" class="copy" title={`Copy: ${text}`} onClick={copy}>
      <code>
        {shown.split(" ").map((word, at) => (
          <Fragment key={`${at} ${word}`}>
            {at > 0 && " "}
            <span>{word}</span>
          </Fragment>
        ))}
      </code>
      <span aria-live="polite">{isCopied ? "copied" : ""}</span>
    </button>
  );
}

interface PanelProps {
  readonly title: string;
  readonly aside?: ComponentChildren;
  readonly class?: string;
  readonly children: ComponentChildren;
}

export function Panel({ title, aside, children, class: name = "" }: PanelProps) {
  return (
    <section class={`panel ${name}`}>
      <header>
        <h2>{title}</h2>
        {aside !== undefined && <span class="aside">{aside}</span>}
      </header>
      {children}
    </section>
  );
}

export function levelOf({ rate, errors }: Signals): Level {
  if (rate * errors < 0.1 || errors < 0.01) return "ok";
  return errors >= 0.1 ? "critical" : "warning";
}

export function SignalCells({ signals }: { readonly signals: Signals }) {
  const { rate, errors, p50, p99 } = signals;
  return (
    <>
      <td class="number">{formatRate(rate)}</td>
      <td class={`number ${levelOf(signals)}`}>{rate === 0 ? "–" : formatShare(errors)}</td>
      <td class="number">{formatDuration(p50)}</td>
      <td class="number">{formatDuration(p99)}</td>
    </>
  );
}

/** An entry of a list of facts. */
export function Fact({ name, children }: Parent<{ readonly name: string }>) {
  return (
    <div>
      <dt>{name}</dt>
      <dd>{children}</dd>
    </div>
  );
}

/** Explains what would be shown here, and how to get it. */
export function Empty({ title, children }: Parent<{ readonly title: string }>) {
  return (
    <div class="empty">
      <h3>{title}</h3>
      <p>{children}</p>
    </div>
  );
}

/** An error message of an agent as a sentence, with the commands in it as such. */
export function Prose({ text }: { readonly text: string }) {
  const pieces = text.split("`");
  return (
    <>
      {pieces.map((piece, at) =>
        at % 2 === 1 ? (
          <Copyable key={piece} text={piece} />
        ) : at === 0 ? (
          capitalized(piece)
        ) : (
          piece
        ),
      )}
    </>
  );
}

function capitalized(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1);
}

const COMMAND = /(grapevine [a-z][^;,]*|nc -vz \S+ \d+)/;

/** What to do about a finding. Commands in it can be copied. */
export function Remedy({ finding: { remedy, rule } }: { readonly finding: Finding }) {
  const pieces = remedy.split(COMMAND);
  return (
    <p class="remedy">
      {pieces.map((piece) => (COMMAND.test(piece) ? <Copyable key={piece} text={piece} /> : piece))}{" "}
      <a class="help-link" href={linkTo(`help/${rule}`, undefined)}>
        About this finding
      </a>
    </p>
  );
}

export function Notice({ finding }: { readonly finding: Finding }) {
  const { level, title, reason, since } = finding;
  return (
    <aside class={`notice ${level}`}>
      <State level={level} text="" />
      <div>
        <p>
          <b>{title}.</b> {reason}
        </p>
        <Remedy finding={finding} />
      </div>
      <time>since {formatClock(since)}</time>
    </aside>
  );
}
