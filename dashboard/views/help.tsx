/** The entry of the troubleshooting guide for one rule of the verdict. */
import { troubleshootingOf } from "../../observe/format.ts";
import type { Entry } from "../troubleshooting.ts";

/** Defined by the build. */
declare const TROUBLESHOOTING: Readonly<Record<string, Entry>>;

const ENTRIES = new Map(Object.entries(TROUBLESHOOTING));

export function Help({ rule }: { readonly rule: string }) {
  const entry = ENTRIES.get(rule);
  if (entry === undefined) return <p class="waiting">No finding is called "{rule}".</p>;
  return (
    <section class="panel help">
      <h1>
        The finding <code>{rule}</code>
      </h1>
      <h2>What it means</h2>
      <Paragraph text={entry.meaning} />
      <h2>How to confirm it</h2>
      <Paragraph text={entry.confirm} />
      <h2>What to do</h2>
      <Paragraph text={entry.fix} />
      <footer>From the manual: {troubleshootingOf(rule)}</footer>
    </section>
  );
}

function Paragraph({ text }: { readonly text: string }) {
  const pieces = text.split("`");
  return <p>{pieces.map((piece, at) => (at % 2 === 1 ? <code key={at}>{piece}</code> : piece))}</p>;
}
