/**
 * Rows of values and numbers on their way to another thread. A message copies every key and every string of every object,
 * which costs a third as much as the request that they describe. Here, each distinct value is copied once.
 */

export interface PackedRows {
  readonly count: number;
  readonly distinct: readonly unknown[];
  /** Into `distinct`, row by row. */
  readonly indexes: Uint16Array;
  readonly numbers: Float64Array;
}

/** The rows of one message. */
export const ROWS_MAX = 500;

export class RowPacker {
  /** To be filled before each `add`. */
  readonly values: unknown[];
  /** The same, from `numbersAt` on. */
  readonly numbers: Float64Array;
  readonly #numbersPerRow: number;
  readonly #indexes: Uint16Array;
  #distinct: unknown[] = [];
  #known = new Map<unknown, number>();
  #count = 0;

  constructor(valuesPerRow: number, numbersPerRow: number) {
    this.values = new Array(valuesPerRow).fill(null);
    this.numbers = new Float64Array(ROWS_MAX * numbersPerRow);
    this.#numbersPerRow = numbersPerRow;
    this.#indexes = new Uint16Array(ROWS_MAX * valuesPerRow);
  }

  get count(): number {
    return this.#count;
  }

  get numbersAt(): number {
    return this.#count * this.#numbersPerRow;
  }

  add(): void {
    const { values } = this;
    const first = this.#count * values.length;
    for (let column = 0; column < values.length; column += 1) {
      const value = values[column];
      // Most values equal the one above them, which saves the lookup.
      const above = first === 0 ? -1 : (this.#indexes[first + column - values.length] as number);
      const isRepeated = above >= 0 && this.#distinct[above] === value;
      this.#indexes[first + column] = isRepeated ? above : this.#indexOf(value);
    }
    this.#count += 1;
  }

  /** Returns the rows that were added since the last call. */
  take(): PackedRows {
    const rows = {
      count: this.#count,
      distinct: this.#distinct,
      indexes: this.#indexes.slice(0, this.#count * this.values.length),
      numbers: this.numbers.slice(0, this.numbersAt),
    };
    this.#distinct = [];
    this.#known = new Map();
    this.#count = 0;
    return rows;
  }

  #indexOf(value: unknown): number {
    const known = this.#known.get(value);
    if (known !== undefined) return known;
    this.#known.set(value, this.#distinct.length);
    return this.#distinct.push(value) - 1;
  }
}

/** `values` is only valid during each call. */
export function unpackRows(
  { count, distinct, indexes, numbers }: PackedRows,
  onRow: (values: readonly unknown[], numbersAt: number) => void,
): void {
  if (count === 0) return;
  const values = new Array<unknown>(indexes.length / count).fill(null);
  for (let row = 0; row < count; row += 1) {
    for (let column = 0; column < values.length; column += 1) {
      values[column] = distinct[indexes[row * values.length + column] as number];
    }
    onRow(values, (row * numbers.length) / count);
  }
}
