/** The seeds of an oracle test: a few, or as many as GRAPEVINE_TEST_SEEDS says. */
export function seeds(byDefault: number): number[] {
  const length = Number(process.env["GRAPEVINE_TEST_SEEDS"] ?? byDefault);
  return Array.from({ length }, (_, at) => at + 1);
}
