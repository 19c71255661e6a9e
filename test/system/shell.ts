/** One bash, into which a test types the commands of the manual. */

import { Launched } from "../support/launched.ts";
import { eventually } from "../support/polling.ts";

const DONE = /\n?<exit (\d+)>\n/;

export class Shell implements AsyncDisposable {
  readonly #bash: Launched;
  #commandStart = 0;

  constructor(cwd: string, env: Readonly<Record<string, string>>) {
    const variables = Object.entries(env).map(([name, value]) => `${name}=${value}`);
    const program = ["env", "-i", ...variables, "bash", "--norc", "-O", "expand_aliases"];
    // In a process group of its own, so that its background jobs end with it.
    this.#bash = new Launched(program, { cwd, detached: true, stdio: "pipe" });
    this.#bash.child.stdin?.write("exec 2>&1\n");
  }

  /** What the last command has printed so far, also from the background. */
  get output(): string {
    return this.#printed().replace(DONE, "\n").trim();
  }

  /** Returns the exit code. */
  async type(command: string): Promise<number> {
    this.#commandStart = this.#bash.stdout.length;
    this.#bash.child.stdin?.write(`{ ${command}\n} </dev/null; printf '\\n<exit %d>\\n' $?\n`);
    const isDone = (text: string) => DONE.test(text);
    const { value } = await eventually(command, 90_000, () => this.#printed(), isDone);
    return Number(DONE.exec(value)?.[1]);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const { pid } = this.#bash.child;
    if (pid !== undefined) process.kill(-pid, "SIGKILL");
    await this.#bash.exited;
  }

  #printed(): string {
    return this.#bash.stdout.slice(this.#commandStart);
  }
}
