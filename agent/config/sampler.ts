/** Which traces are marked as sampled, from OTEL_TRACES_SAMPLER and OTEL_TRACES_SAMPLER_ARG. */
import type { OtelVariables } from "./otel-variables.ts";

export interface Sampling {
  /** From 0 to 1. */
  readonly share: number;
  /** A trace that began elsewhere keeps its decision. */
  readonly isParentBased: boolean;
}

const SAMPLERS = ["always_on", "always_off", "traceidratio"].flatMap((name) => [
  name,
  `parentbased_${name}`,
]);
const ARGUMENT = "OTEL_TRACES_SAMPLER_ARG";

export function readSampler(variables: OtelVariables): Sampling {
  const sampler = variables.choice("OTEL_TRACES_SAMPLER", SAMPLERS) ?? "parentbased_always_on";
  const isParentBased = sampler.startsWith("parentbased_");
  if (sampler.endsWith("traceidratio")) return { share: readRatio(variables), isParentBased };
  if (variables.text(ARGUMENT) !== undefined) {
    variables.warn(ARGUMENT, `has no effect with the sampler ${sampler}`);
  }
  return { share: sampler.endsWith("always_off") ? 0 : 1, isParentBased };
}

function readRatio(variables: OtelVariables): number {
  const text = variables.text(ARGUMENT) ?? "1";
  const share = Number(text);
  if (text.trim() !== "" && share >= 0 && share <= 1) return share;
  variables.warn(ARGUMENT, `"${text}" is not a number from 0 to 1; it is ignored`);
  return 1;
}
