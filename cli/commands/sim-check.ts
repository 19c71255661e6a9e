import { plural } from "../../observe/format.ts";
import { readScenarioText } from "../../rehearsal/files/scenario-file.ts";
import { firstOrders, type Rehearsal, rehearse } from "../../rehearsal/rehearse.ts";
import { worstOf } from "../../rehearsal/summary.ts";
import type { Definition } from "../command.ts";
import { print, warn } from "../output.ts";
import * as input from "../rehearsal/input.ts";
import { EXIT_CODES, EXIT_CODES_HELP, formatRehearsal, toJson } from "../rehearsal/output.ts";

export const command: Definition = {
  summary: "check that your mesh withstands a file of scenarios",
  details:
    "Each scenario has `do` and `expect`, with the phrases of `sim try`. With --policy or " +
    `--place, the changed mesh is judged. ${EXIT_CODES_HELP}`,
  positionals: [input.MESH_ARGUMENT, { name: "SCENARIOS", required: true, complete: "file" }],
  flags: input.REHEARSAL_FLAGS,
  examples: [
    "grapevine sim check mesh.yaml scenarios.yaml",
    "grapevine sim check mesh.yaml scenarios.yaml --policy policies/ --seeds 20",
  ],
  async run(call) {
    const { file, changed, mesh } = await input.readSubject(call);
    const [, path = ""] = call.positionals;
    const text = await input.readInput(call, path);
    const scenarios = readScenarioText(text, path, mesh, (message) => warn(call, message));
    const seeds = input.readSeeds(call);
    const questions = scenarios.map((scenario) => ({ file, changed, scenario, seeds }));
    await using runner = input.openRunner(call);
    input.announceIfLong(call, "this", runner.secondsFor(questions.flatMap(firstOrders)));
    const rehearsals: Rehearsal[] = [];
    for (const question of questions) {
      const rehearsal = await rehearse(question, runner);
      if (rehearsals.length === 0) warn(call, rehearsal.result.warnings);
      rehearsals.push(rehearsal);
      if (call.json) continue;
      call.terminal.out(`${formatRehearsal(rehearsal, question.scenario, call.terminal)}\n`);
    }
    const judgements = rehearsals.map(({ judgement }) => judgement);
    const judgement = worstOf(judgements);
    const count = (wanted: string) => judgements.filter((each) => each === wanted).length;
    const counts = `${count("holds")} passed, ${count("fails")} failed, ${count("depends")} unsure`;
    const summary = `${plural(scenarios.length, "scenario")}: ${counts}\n`;
    print(call, { judgement, scenarios: rehearsals.map(toJson) }, () => summary);
    return EXIT_CODES[judgement];
  },
};
