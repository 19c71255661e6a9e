/** What the agent of the node n1 and its privileged parent use together. */
import type { Lab } from "../../test/kubernetes/lab.ts";

const TICKS_PER_S = 100;
const PROCESSES = `for pid in $(pgrep -f 'kubernetes node'); do grep -qzx NODE_NAME=n1 /proc/$pid/environ && echo $pid; done; true`;

export class AgentProcesses {
  readonly #lab: Lab;
  /** The parent first. An agent that restarts meanwhile fails the benchmark. */
  readonly #pids: readonly string[];

  constructor(lab: Lab, pids: readonly string[]) {
    this.#lab = lab;
    this.#pids = pids;
  }

  static async find(lab: Lab): Promise<AgentProcesses> {
    const pids = (await lab.run("lab", ["sh", "-c", PROCESSES])).trim().split("\n");
    if (pids.length !== 2) throw new Error(`expected an agent and its parent, not ${pids}`);
    return new AgentProcesses(lab, pids);
  }

  /** Both have the pages of Node's program, which count once. */
  async memoryMb(): Promise<number> {
    const [parent = "", agent = ""] = await this.#read("smaps_rollup");
    const kb = (text: string, field: string) =>
      Number(new RegExp(`^${field}:\\s*(\\d+)`, "m").exec(text)?.[1]);
    const ofParent = kb(parent, "Private_Clean") + kb(parent, "Private_Dirty");
    return ((kb(agent, "Rss") + ofParent) * 1_024) / 1e6;
  }

  /** Of all threads, in the kernel and outside. */
  async cpuSeconds(): Promise<number> {
    const fields = (await this.#read("stat")).map((stat) => stat.replace(/^.*\) /, "").split(" "));
    return fields.reduce((sum, each) => sum + Number(each[11]) + Number(each[12]), 0) / TICKS_PER_S;
  }

  #read(file: string): Promise<string[]> {
    return Promise.all(
      this.#pids.map((pid) => this.#lab.run("lab", ["cat", `/proc/${pid}/${file}`])),
    );
  }
}
