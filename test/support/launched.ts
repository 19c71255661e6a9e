/** A process that a test has started, with what it has written. */
import { type ChildProcess, type SpawnOptions, spawn } from "node:child_process";

/** A busy machine may take this long to start an agent from a checkout. */
const OUTPUT_TIMEOUT_MS = 90_000;

export class Launched {
  readonly child: ChildProcess;
  /** Resolves with its exit code, although its children may still write. */
  readonly exited: Promise<number | null>;
  /** The same, once all output has been read. */
  readonly closed: Promise<number | null>;
  stdout = "";
  stderr = "";

  /** `env` adds to that of this process. */
  constructor([program = "", ...args]: readonly string[], options: SpawnOptions = {}) {
    const env = { ...process.env, NO_COLOR: "1", ...options.env };
    const child = spawn(program, args, { stdio: ["ignore", "pipe", "pipe"], ...options, env });
    for (const stream of ["stdout", "stderr"] as const) {
      child[stream]?.setEncoding("utf8").on("data", (text: string) => {
        this[stream] += text;
      });
    }
    this.child = child;
    this.exited = new Promise((resolve) => child.once("exit", resolve));
    this.closed = new Promise((resolve) => child.once("close", resolve));
  }

  /** Resolves with the first match in its standard output. Rejects if it ends without one. */
  printed(pattern: RegExp): Promise<string> {
    return new Promise((resolve, reject) => {
      const fail = (why: string) =>
        reject(new Error(`${this.child.spawnargs.join(" ")} ${why} ${pattern}:\n${this.stderr}`));
      const timer = setTimeout(fail, OUTPUT_TIMEOUT_MS, "has not printed").unref();
      const check = () => {
        const [match] = pattern.exec(this.stdout) ?? [];
        if (match === undefined) return;
        clearTimeout(timer);
        this.child.stdout?.off("data", check);
        resolve(match);
      };
      this.child.stdout?.on("data", check);
      void this.closed.then((code) => fail(`ended with ${code} before it was ready, without`));
      check();
    });
  }

  /** The line with which an agent says that it is ready. */
  ready(): Promise<string> {
    return this.printed(/^grapevine agent ready .*$/m);
  }
}
