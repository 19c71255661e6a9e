import { describe, expect, it } from "vitest";
import { readOtlp } from "../../../agent/config/otlp.ts";

function read(sampler?: string, argument?: string) {
  const env = { OTEL_TRACES_SAMPLER: sampler, OTEL_TRACES_SAMPLER_ARG: argument };
  const { sampledShare: share, warnings } = readOtlp(env);
  return { share, warnings };
}

describe("OTEL_TRACES_SAMPLER", () => {
  it.each([
    [undefined, undefined, 1],
    ["", "", 1],
    ["always_on", undefined, 1],
    ["always_off", undefined, 0],
    ["traceidratio", "0.25", 0.25],
    ["traceidratio", "0", 0],
    ["traceidratio", undefined, 1],
    ["parentbased_always_on", undefined, 1],
    ["parentbased_always_off", undefined, 0],
    ["ParentBased_TraceIdRatio", "1e-3", 0.001],
  ])("%s with the argument %s samples %s of new traces", (sampler, argument, share) => {
    expect(read(sampler, argument)).toEqual({ share, warnings: [] });
  });

  it.each([
    ["parentbased_jaeger_remote", undefined, /^OTEL_TRACES_SAMPLER: .*always_on.*ignored$/],
    ["sometimes", undefined, /^OTEL_TRACES_SAMPLER: "sometimes"/],
    ["always_on", "0.1", /^OTEL_TRACES_SAMPLER_ARG: has no effect/],
    ["traceidratio", "half", /^OTEL_TRACES_SAMPLER_ARG: "half".*0 to 1/],
    ["traceidratio", "1.5", /^OTEL_TRACES_SAMPLER_ARG/],
    ["traceidratio", " ", /^OTEL_TRACES_SAMPLER_ARG/],
    ["traceidratio", "-0.1", /^OTEL_TRACES_SAMPLER_ARG/],
  ])("warns of %s with the argument %s, and ignores it", (sampler, argument, warning) => {
    const { share, warnings } = read(sampler, argument);
    expect([share, warnings]).toEqual([1, [expect.stringMatching(warning)]]);
  });
});
