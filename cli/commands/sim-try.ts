/** `grapevine sim try`: rehearses faults on the user's own mesh. */
import { writeFileSync } from "node:fs";
import { inputError } from "../../rehearsal/files/mesh-file.ts";
import { firstOrders, rehearse } from "../../rehearsal/rehearse.ts";
import { isDashboardBuilt, renderPage } from "../../rehearsal/report/page.ts";
import { type Call, type Definition, pathFlag, repeatedFlag, switchFlag } from "../command.ts";
import { print, warn } from "../output.ts";
import { outputFile, writing } from "../output-file.ts";
import * as input from "../rehearsal/input.ts";
import { EXIT_CODES, EXIT_CODES_HELP, formatRehearsal, toJson } from "../rehearsal/output.ts";

export const command: Definition = {
  summary: "show what clients would see of a fault in your mesh",
  details:
    "Simulates the mesh file that `sim capture` writes. A FAULT is kill, power, freeze, cut or " +
    'restart with a host or zone; "slow SERVICE 10x", "fail SERVICE 30%", "hang SERVICE" or ' +
    '"kill SERVICE", each also for SERVICE@HOST; "scale SERVICE 3"; or "load all 2x". It may ' +
    `end in "at 10s" and "for 5s". --policy and --place show before and after. ${EXIT_CODES_HELP}`,
  positionals: [input.MESH_ARGUMENT, { name: "FAULT", required: false, many: true }],
  flags: [
    repeatedFlag("expect", "PHRASE", 'what must hold, such as "errors < 1%" or "web p99 < 1s"'),
    input.FOR_FLAG,
    ...input.REHEARSAL_FLAGS,
    pathFlag("html", "FILE", "write a page with charts and the dashboard"),
    switchFlag("real", "repeat the first run with real agents and stand-ins on this host"),
  ],
  examples: [
    'grapevine sim try mesh.yaml "power east" --html report.html',
    'grapevine sim try mesh.yaml "slow payments 10x" "load all 2x" --expect "errors < 1%"',
    'grapevine sim try mesh.yaml "hang catalog@b" --policy timeouts.yaml',
  ],
  async run(call) {
    const { values, positionals, terminal } = call;
    const { file, changed, mesh } = await input.readSubject(call);
    const spec = {
      do: positionals.slice(1),
      expect: values.many("expect"),
      for: values.one("for"),
    };
    const scenario = input.scenarioOf(spec, mesh);
    const page = pageFile(call);
    const real = values.has("real") ? await import("../rehearsal/real.ts") : undefined;
    real?.checkReal(mesh, scenario);
    const watch = page === undefined ? "verdict" : "dashboard";
    const seeds = input.readSeeds(call);
    const question = { file, changed, scenario, seeds, watch, wantsRemedy: true } as const;
    await using runner = input.openRunner(call);
    if (changed) input.announceIfLong(call, "this", runner.secondsFor(firstOrders(question)));
    const rehearsal = await rehearse(question, runner);
    warn(call, rehearsal.result.warnings);
    if (!call.json) terminal.out(formatRehearsal(rehearsal, scenario, terminal));
    const measured = await real?.runForReal(call, mesh, scenario, seeds[0] as number);
    print(call, { ...toJson(rehearsal), ...(measured && { real: measured }) }, () => "");
    if (page !== undefined) {
      writing("page", page, () => writeFileSync(page, renderPage(rehearsal, scenario)));
      terminal.err(`wrote ${values.one("html")}\n`);
    }
    return EXIT_CODES[rehearsal.judgement];
  },
};

function pageFile({ values, terminal }: Call): string | undefined {
  const name = values.one("html");
  if (name === undefined) return undefined;
  if (!isDashboardBuilt()) throw inputError("the dashboard is not built; run `npm run dashboard`");
  try {
    return outputFile("page", name, terminal.folder);
  } catch (error) {
    throw inputError((error as Error).message);
  }
}
