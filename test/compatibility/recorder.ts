/** Runs commands and requests against an agent, and notes the facts of their outputs. */
import { spawn } from "node:child_process";
import { setTimeout as sleep } from "node:timers/promises";
import { WebSocket } from "ws";
import { type AgentProcess, request } from "../support/fleet.ts";
import { eventually } from "../support/polling.ts";
import { factsOf, missingIn, parsed } from "./facts.ts";
import type { Version } from "./releases.ts";
import type { User } from "./user.ts";

/** These steps change nothing. */
const IS_QUERY =
  /^(?:GET |\/metrics|top|status|members|services|policy get|policy history|report|access suggest|\? check)/;
const RETRY_MS = 500;
/** For a whole session. */
const RETRIES_MAX = 40;

/** A step is a command line or a request, with its variables. */
export type Transcript = readonly { readonly step: string; readonly facts: readonly string[] }[];

export class Recorder implements Disposable {
  readonly notes: Transcript[number][] = [];
  /** Steps contain them as $NAME, because their values differ between sessions. */
  readonly variables: Record<string, string | number> = {};
  readonly cleanups: (() => unknown)[] = [];
  readonly user: User;
  readonly client: Version;
  readonly server: Version;
  readonly #original: Transcript | undefined;
  #retriesLeft = RETRIES_MAX;
  a!: AgentProcess;
  b!: AgentProcess;

  constructor(user: User, client: Version, server: Version, original?: Transcript) {
    this.#original = original;
    this.user = user;
    this.client = client;
    this.server = server;
  }

  note(step: string, facts: readonly string[]): void {
    this.notes.push({ step, facts });
  }

  /** Asks again while the answer lacks facts of the original, because agents collect some over time. */
  async ask(step: string, factsNow: () => Promise<readonly string[]>): Promise<void> {
    const wanted = IS_QUERY.test(step) ? (this.#original?.[this.notes.length]?.facts ?? []) : [];
    let facts = await factsNow();
    for (; missingIn(facts, wanted).length > 0 && this.#retriesLeft > 0; this.#retriesLeft -= 1) {
      await sleep(RETRY_MS);
      facts = await factsNow();
    }
    this.note(step, facts);
  }

  /** One after the other, with --json. A step that begins with "!" must fail; one with "?" may, on some machines. */
  async commands(...steps: readonly string[]): Promise<void> {
    for (const step of steps) {
      const line = this.#fill(`--json ${step.replace(/^[!?] /, "")}`);
      await this.ask(step, async () => {
        const { code, json, stderr } = await this.user.run(this.client, line, this.a);
        if (step.startsWith("?") || (code !== 0) === step.startsWith("!")) {
          return [`exit ${code}`, ...factsOf(json ?? parsed(stderr))];
        }
        throw new Error(`${this.client.name}: ${step}: exit ${code}\n${stderr}`);
      });
    }
  }

  /** Notes the first line of a command that does not end. */
  async follow(step: string, provoke: () => Promise<unknown>): Promise<void> {
    const args = [this.client.command, ...step.split(" "), "--json", "--socket", this.a.socket];
    const child = spawn(process.execPath, args, { stdio: ["ignore", "pipe", "inherit"] });
    this.cleanups.push(() => child.kill());
    let text = "";
    child.stdout.on("data", (part) => {
      text += part;
    });
    const provoked = () => provoke().then(() => sleep(200));
    await eventually(step, 30_000, provoked, () => text.includes("\n"));
    child.kill();
    this.note(step, [`prints ${typeof parsed(text.split("\n")[0])}`]);
  }

  /** Takes "METHOD PATH", and the body in JSON. */
  async requests(...steps: readonly string[]): Promise<void> {
    for (const step of steps) {
      const [method, path, ...words] = this.#fill(step).split(" ");
      const body = words.join(" ");
      const headers = { "content-length": Buffer.byteLength(body) };
      await this.ask(step, async () => {
        const { status, text } = await request({
          socketPath: this.a.socket,
          method,
          path,
          headers,
          body,
        });
        return [`status ${status}`, ...factsOf(parsed(text))];
      });
    }
  }

  /** Resolves with the messages once one of them contains `last`. */
  async stream(path: string, last: string): Promise<readonly object[]> {
    const socket = new WebSocket(`ws+unix:${this.a.socket}:${path}`);
    const messages: string[] = [];
    socket.on("message", (message) => messages.push(String(message)));
    await eventually(
      path,
      20_000,
      async () => messages.join(),
      (all) => all.includes(last),
    );
    socket.terminate();
    return messages.map((message) => JSON.parse(message) as object);
  }

  [Symbol.dispose](): void {
    for (const cleanup of this.cleanups) cleanup();
  }

  #fill(step: string): string {
    return step.replace(/\$([A-Z]+)/g, (_, name: string) => String(this.variables[name]));
  }
}
