/** Runs a script. The same code is the method of the real actor and of the model. */

import type { Route, Script, Step } from "./scripts.ts";
import { describe, grow, ODD_VALUES } from "./values.ts";

export interface State {
  /** The ids of the turns that have succeeded, in their order. */
  journal: number[];
  account: { cents: number };
  [field: string]: unknown;
}

export const initialState = (): State => ({
  journal: [],
  account: { cents: 0 },
  left: [],
  right: { list: [] },
});

/** What a program does besides changing its state. */
export interface Surroundings {
  readonly state: State;
  /** The state as the factory has kept it; undefined if it has not. */
  readonly factoryState: State | undefined;
  sleep(ms: number): Promise<void>;
  list(): Promise<unknown>;
  put(name: string, value: unknown): void;
  remove(name: string): void;
  send(key: string, script: Script): void;
  remind(name: string, ms: number, script: Script): void;
  cancel(name: string): void;
  after(ms: number, script: Script): void;
}

class Planned extends Error {}

export async function look(around: Surroundings): Promise<string> {
  // Each version has a field of its own.
  const { v1, v2, ...fields } = around.state;
  return describe(fields) + describe(await around.list());
}

/** Returns what the turn has found, or throws it. */
export async function run(script: Script, around: Surroundings): Promise<string> {
  const found = await look(around);
  const root = around.state;
  const { account } = root;
  const stateBy = (route: Route) =>
    route === "ctx" ? around.state : (route === "factory" && around.factoryState) || root;
  const take = async (steps: readonly Step[]): Promise<void> => {
    for (const step of steps) {
      if (step.op === "throw") throw new Planned(found);
      if (step.op === "parallel") await Promise.all(step.branches.map(take));
      else if (step.op === "sleep") await around.sleep(step.ms);
      else if (step.op === "debit") {
        (step.route === "nested" ? account : stateBy(step.route).account).cents -= step.cents;
      } else change(step, around, stateBy);
    }
  };
  root.journal.push(script.id);
  await take(script.steps);
  return found;
}

function change(step: Step, around: Surroundings, stateBy: (route: Route) => State): void {
  // The guide's one exception: nothing tells who deletes a field from a state that the factory keeps.
  const deletesBy = (route: Route) => (around.factoryState === undefined ? route : "ctx");
  const own = (state: State, field: string) => (Object.hasOwn(state, field) ? state[field] : null);
  if (step.op === "set") stateBy(step.route)[step.field] = ODD_VALUES[step.value]?.();
  else if (step.op === "delete") delete stateBy(deletesBy(step.route))[step.field];
  else if (step.op === "grow") grow(own(stateBy(step.route), step.field));
  else if (step.op === "alias") around.state[step.field] = own(around.state, step.from);
  else if (step.op === "put") around.put(step.name, ODD_VALUES[step.value]?.());
  else if (step.op === "remove") around.remove(step.name);
  else if (step.op === "send") around.send(step.key, step.script);
  else if (step.op === "remind") around.remind(step.name, step.ms, step.script);
  else if (step.op === "cancel") around.cancel(step.name);
  else if (step.op === "after") around.after(step.ms, step.script);
}
