/** `grapevine/testing`: runs actors on production nodes in virtual time, under seeded faults. */

export type { CheckOptions, CheckReport, FaultKind, RunReport, Scenario, TestMesh } from "./api.ts";
export { check } from "./check.ts";
export { CheckFailure } from "./check-failure.ts";
