/** Turns what is wrong with capture into findings of the verdict. */
import type { Concern } from "../../observe/report.ts";
import type { CaptureReport, NamespaceState } from "./wanted.ts";

/** Calls of a new pod wait for a moment, and an engine restarts. */
const GRACE_MS = 10_000;

export class CaptureConcerns {
  readonly #agent: string;
  /** By subject. */
  #known = new Map<string, Concern>();

  constructor(agent: string) {
    this.#agent = agent;
  }

  update({ source, problem, namespaces }: CaptureReport, wallMs: number): void {
    // A node reports the pods without a namespace itself.
    const own = namespaces.filter(({ path }) => path !== "" || source !== "kubernetes");
    const found = own.filter((each) => each.problem !== "").map((each) => this.#about(each));
    if (problem !== "") {
      found.push({
        rule: "platform",
        subject: `${this.#agent} ${source}`,
        title: `${this.#agent} does not learn of changes in ${source}`,
        reason: problem,
        remedy: "until then, what starts there is neither captured nor offered",
        isCritical: false,
      });
    }
    const sinceOf = (subject: string) => this.#known.get(subject)?.sinceMs ?? wallMs;
    this.#known = new Map(
      found.map((each) => [each.subject, { ...each, sinceMs: sinceOf(each.subject) }]),
    );
  }

  lasting(wallMs: number): Concern[] {
    return [...this.#known.values()].filter(({ sinceMs }) => wallMs - sinceMs >= GRACE_MS);
  }

  #about({ name, state, problem }: NamespaceState): Omit<Concern, "sinceMs"> {
    const titles = {
      failed: `the calls of ${name} bypass the mesh`,
      waiting: `the calls of ${name} wait`,
      captured: `${name} offers no service`,
      excluded: `${name} offers no service`,
    };
    return {
      rule: "uncaptured",
      subject: `${this.#agent} ${name}`,
      title: titles[state],
      reason: problem,
      remedy: `see \`grapevine capture list\` on ${this.#agent}`,
      isCritical: state !== "captured",
    };
  }
}
