/** Capture shares its namespaces with programs that bring a newer nft. */
import { describe, expect, it } from "vitest";
import { isMissing } from "../programs/programs.ts";
import { isolated } from "../transport/capture/isolated.ts";

const NEWER_SET = `${process.execPath} test/transport/capture/newer-set/main.ts`;
const LOADER = `${process.execPath} test/transport/capture/table-loader/main.ts`;
const LIFE = "10.0.0.1 . 80\n10.0.0.1 . 81\n10.0.0.1 . 81\nremoved: true, then false\n";

describe.skipIf(isMissing("nft") || isolated("true").status !== 0)("a set of nft 1.1.2", () => {
  it("in another program's table changes nothing, and stays", () => {
    const script = `nft add table inet other; ${NEWER_SET} other; ${LOADER}; ${NEWER_SET} other`;
    expect(isolated(script)).toEqual({ status: 0, stdout: LIFE, stderr: "" });
  });

  it("in the agent's own table is replaced", () => {
    const script = `nft add table inet grapevine_guard; ${NEWER_SET} grapevine_guard; ${LOADER}`;
    expect(isolated(script)).toEqual({ status: 0, stdout: LIFE, stderr: "" });
  });

  it("does not keep leftovers from being cleared", () => {
    const clear = `import("./transport/capture/leftovers.ts").then((m) => console.log(m.clearLeftovers([]).length))`;
    const once = `${process.execPath} -e '${clear}'`;
    const script = `nft 'add table inet grapevine; add table inet other'; ${NEWER_SET} other; ${once}; ${once}`;
    expect(isolated(script)).toEqual({ status: 0, stdout: "1\n0\n", stderr: "" });
  });
});
