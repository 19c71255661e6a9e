/**
 * The distribution of latencies in a few numbers: four places for each doubling from 0.1 ms to 100 s.
 * Sketches of several agents can be added, which quantiles cannot. A quantile is off by 12% at most.
 */
export const SKETCH_PLACES = 80;

const FIRST_MS = 0.1;
/** The exponent and the first two bits of a float's fraction are its place: no logarithm is needed. */
const BITS_DROPPED = 21;
const EXPONENT_BIAS = 127 << 2;
const float = new DataView(new ArrayBuffer(4));

export function placeOf(ms: number): number {
  // False for NaN and negative numbers as well.
  if (!(ms > FIRST_MS)) return 0;
  float.setFloat32(0, ms / FIRST_MS);
  return Math.min(SKETCH_PLACES - 1, (float.getUint32(0) >>> BITS_DROPPED) - EXPONENT_BIAS);
}

/** Where a place begins. */
function startOf(place: number): number {
  return place === 0 ? 0 : FIRST_MS * 2 ** (place >> 2) * (1 + (place & 3) / 4);
}

export class Sketch {
  readonly #counts = new Float64Array(SKETCH_PLACES);
  #total = 0;

  get total(): number {
    return this.#total;
  }

  add(place: number, count: number): void {
    this.#counts[place] = (this.#counts[place] as number) + count;
    this.#total += count;
  }

  merge(other: Sketch): void {
    for (const [place, count] of other.#counts.entries()) this.add(place, count);
  }

  /** Latencies within a place are taken as evenly spread. Null if there are none. */
  quantile(share: number): number | null {
    let left = share * this.#total;
    for (let place = 0; place < SKETCH_PLACES; place += 1) {
      const here = this.#counts[place] as number;
      if (here > 0 && left <= here) {
        const start = startOf(place);
        return start + ((startOf(place + 1) - start) * left) / here;
      }
      left -= here;
    }
    return this.#total === 0 ? null : startOf(SKETCH_PLACES);
  }
}
