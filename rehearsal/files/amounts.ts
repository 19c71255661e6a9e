/** Amounts as people write them. Each reader returns undefined for what it does not understand. */

export type ReadAmount = (value: unknown) => number | undefined;

const NUMBER = String.raw`(\d+(?:\.\d+)?|\.\d+)`;
const UNITS_MS: Readonly<Record<string, number>> = {
  us: 0.001,
  µs: 0.001,
  ms: 1,
  s: 1_000,
  m: 60_000,
  min: 60_000,
  h: 3_600_000,
};
const DURATION_PART = new RegExp(`${NUMBER} ?(us|µs|ms|min|s|m|h) ?`, "g");

function withUnit(value: unknown, units: Readonly<Record<string, number>>): number | undefined {
  if (typeof value === "number") return units[""] === undefined || value < 0 ? undefined : value;
  const [, number, unit = ""] = new RegExp(`^${NUMBER} ?(\\S*)$`).exec(String(value)) ?? [];
  if (number === undefined || !Object.hasOwn(units, unit)) return undefined;
  return Number(number) * (units[unit] as number);
}

/** "250ms", "1.5s" or "1m30s". Only 0 may lack its unit. */
export const durationMs: ReadAmount = (value) => {
  if (value === 0 || value === "0") return 0;
  if (typeof value !== "string" || value === "" || value.replace(DURATION_PART, "") !== "") {
    return undefined;
  }
  return [...value.matchAll(DURATION_PART)].reduce(
    (sum, [, number, unit = ""]) => sum + Number(number) * (UNITS_MS[unit] as number),
    0,
  );
};

/** "30%" or 0.3. */
export const share: ReadAmount = (value) => withUnit(value, { "": 1, "%": 0.01 });

/** "10x" or 10. */
export const factor: ReadAmount = (value) => withUnit(value, { "": 1, x: 1, "×": 1 });

/** 8, "8/s" or "30/min". */
export const perSecond: ReadAmount = (value) =>
  withUnit(value, { "": 1, "/s": 1, "/m": 1 / 60, "/min": 1 / 60, "/h": 1 / 3_600 });

export const count: ReadAmount = (value) => {
  const number = withUnit(value, { "": 1 });
  return Number.isInteger(number) ? number : undefined;
};

/** 1 for true and 0 for false, also as the words of a guess. */
export const flag: ReadAmount = (value) => {
  const at = ["false", "true"].indexOf(String(value));
  return at < 0 ? undefined : at;
};

/** Reads `word` as infinity. */
export function orEndless(word: string, read: ReadAmount): ReadAmount {
  return (value) => (value === word ? Number.POSITIVE_INFINITY : read(value));
}

/** The value that is used and the one that is tried, if `value` is "A or B?". */
export function readGuess(value: unknown): readonly [string, string] | undefined {
  const [, used, tried] = (typeof value === "string" && /^(.+?) or (.+?) ?\?$/.exec(value)) || [];
  return used === undefined || tried === undefined ? undefined : [used, tried];
}
