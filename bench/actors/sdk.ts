/** The module "grapevine": the one at the URL in $GRAPEVINE_BENCH_SDK, or else this checkout's sources. */
export const { connect, defineActor }: typeof import("../../index.ts") = await import(
  process.env["GRAPEVINE_BENCH_SDK"] ?? "../../index.ts"
);
