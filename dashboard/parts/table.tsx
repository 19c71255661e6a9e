/** The tables of all views. */
import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";

/** A plain title, or one with the attributes of its heading. */
type Column = string | { readonly title: string; readonly class?: string; readonly scope?: "col" };

const ROWS_SHOWN = 50;

export function numeric(...titles: readonly string[]): readonly Column[] {
  return titles.map((title) => ({ title, class: "number" }));
}

export function wide(title: string): Column {
  return { title, class: "wide" };
}

/** The headings of `SignalCells`. */
export const SIGNAL_COLUMNS = numeric("Rate", "Errors", "p50", "p99");

interface TableProps {
  /** With a label, the table scrolls on its own if it is too wide, also by keyboard. */
  readonly label?: string;
  readonly class?: string;
  readonly columns?: readonly Column[];
  /** The rows. */
  readonly children: ComponentChildren;
}

export function Table({ label, class: name, columns, children }: TableProps) {
  const headings = columns?.map((column) => {
    const { title, ...attributes } = typeof column === "string" ? { title: column } : column;
    return (
      <th key={title} {...attributes}>
        {title}
      </th>
    );
  });
  const table = (
    <table class={name}>
      {headings && (
        <thead>
          <tr>{headings}</tr>
        </thead>
      )}
      <tbody>{children}</tbody>
    </table>
  );
  if (label === undefined) return table;
  return (
    // biome-ignore lint/a11y/noNoninteractiveTabindex: without it, the keyboard cannot scroll
    <section class="scroll" tabIndex={0} aria-label={label}>
      {table}
    </section>
  );
}

/** The first of many rows, and the button that shows all of them. */
export function useFirstRows<Row>(rows: readonly Row[]) {
  const [isWhole, setWhole] = useState(false);
  const button = rows.length > ROWS_SHOWN && !isWhole && (
    <button type="button" class="more" onClick={() => setWhole(true)}>
      Show all {rows.length}
    </button>
  );
  return { shown: isWhole ? rows : rows.slice(0, ROWS_SHOWN), button };
}
