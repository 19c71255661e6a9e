/** One machine. Its addresses, clock and disk outlive the processes that run on it. */
import type { MachineClock } from "../engine/local-clock.ts";
import type { SimAgent } from "./agent.ts";
import { Disk } from "./disk.ts";

export class Host {
  readonly index: number;
  readonly name: string;
  readonly zone: number;
  bind: string;
  link: string;
  readonly machine: MachineClock;
  readonly disk = new Disk();
  agent: SimAgent | undefined;
  /** Number of processes started here so far. */
  starts = 0;
  isPowered = true;
  /** True if the machine stays broken permanently; the others must converge without it. */
  isBroken = false;
  /** The version of Grapevine on this machine; a rolling upgrade changes it. */
  version = "0.1.0";

  constructor(index: number, zone: number, machine: MachineClock, name = `n${index}`) {
    this.index = index;
    this.name = name;
    this.zone = zone;
    const address = `10.${zone}.${index >> 8}.${index & 255}`;
    this.bind = `${address}:7946`;
    this.link = `${address}:7947`;
    this.machine = machine;
  }

  get isRunning(): boolean {
    return this.agent !== undefined;
  }
}
