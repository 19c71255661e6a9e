/** Deliberate faults in durable actors. The header of each patch says how the kit must name it. */
import { readdirSync, readFileSync } from "node:fs";
import { readPatch } from "../sim/mutants/patch.ts";

const FOLDER = new URL("./mutants/", import.meta.url);

export function readMutants(folder = FOLDER) {
  return readdirSync(folder).map((name) => {
    const text = readFileSync(new URL(name, folder), "utf8");
    const field = (title: string) => {
      const found = new RegExp(`^${title}: (.+)$`, "m").exec(text)?.[1];
      if (found === undefined) throw new Error(`${name} has no line "${title}: …"`);
      return found;
    };
    const foundAs = new RegExp(field("Found as"));
    return { name, scenario: field("Scenario"), foundAs, files: readPatch(text) };
  });
}
