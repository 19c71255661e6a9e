/** Properties get the same inputs in every run, so that a failure is the change's. GRAPEVINE_TEST_SEED tries others. */
import fc from "fast-check";

fc.configureGlobal({ seed: Number(process.env["GRAPEVINE_TEST_SEED"] ?? 1) });
