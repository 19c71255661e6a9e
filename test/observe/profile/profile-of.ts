/** A profile computed at once; an agent takes the steps one by one. */
import { profileSteps } from "../../../observe/profile/summarize.ts";

/** `profileSteps` without its pauses. */
export function profileOf(...sources: Parameters<typeof profileSteps>) {
  const steps = profileSteps(...sources);
  for (let step = steps.next(); ; step = steps.next()) if (step.done) return step.value;
}
