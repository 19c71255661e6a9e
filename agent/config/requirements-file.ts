/** Reads a file of requirements, YAML or JSON. All mistakes are reported at once, each with its place. */
import { describeProblem } from "../../core/schema/problem.ts";
import { problemsOfRequirements, type Requirements } from "../../policies/requirements/schema.ts";
import { readFileText } from "./input-limits.ts";
import { readSingleYaml } from "./yaml.ts";

/** Either the requirements, or at least one problem. */
export interface RequirementsFile {
  readonly requirements?: Requirements;
  readonly problems: readonly string[];
  readonly warnings?: readonly string[];
}

/** `name`: the file, for messages. */
export function readRequirementsFile(path: string, name = path): RequirementsFile {
  let text: string;
  try {
    text = readFileText(path);
  } catch (cause) {
    return { problems: [`${name} cannot be read: ${(cause as Error).message}`] };
  }
  const { documents, problems: errors, warnings } = readSingleYaml(text, name);
  if (errors.length > 0) return { problems: errors };
  const [document] = documents;
  if (document === undefined) return { problems: [`${name} is empty; it needs version and rules`] };
  const problems = problemsOfRequirements(document.value).map((problem) => {
    const field = problem.path.findLast((step) => typeof step === "string");
    const prefix = field === undefined ? "" : `${field}: `;
    return `${document.placeOf(problem.path)}: ${prefix}${describeProblem(problem)}`;
  });
  if (problems.length > 0) return { problems };
  const requirements = document.value as Requirements;
  return { requirements, problems, ...(warnings.length > 0 && { warnings }) };
}
