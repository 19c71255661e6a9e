/** One lab for all files of a run. */
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type Cluster, Lab } from "./lab.ts";

export const IS_LONG = process.env["GRAPEVINE_TEST_LONG"] === "1";
/** For `skipIf`. */
export const HAS_NO_LAB = process.env["GRAPEVINE_LAB"] === undefined;
export const lab = new Lab(process.env["GRAPEVINE_LAB"] ?? join(tmpdir(), `gv-lab-${process.pid}`));
export const east: Cluster = lab.cluster("east");
