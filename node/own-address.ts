/**
 * Chooses the address that this node advertises, and finds out whether its peers reach it there. The
 * host's interfaces only give candidates. Better evidence is the local end of each connection to a
 * peer, and the best is a dial-back: a few connected peers are asked to dial the candidates.
 */
import type { Clock, Random, Timer } from "../core/seams.ts";
import type { Millis, NodeId } from "../core/types.ts";
import type { Advertised } from "./contract.ts";

const TICK_MS = 1_000;
const TESTERS_MAX = 3;
const CANDIDATES_MAX = 4;
/** A dial-back costs each side a handshake per port, so a good address is rarely tested. */
const REACHED_INTERVAL_MS = 60_000;
const RETRY_MS = 2_000;
/** One failure may be a stall of either side. */
const FAILED_ROUNDS_MIN = 2;
/** An address that stays unreachable is tested at the slower pace after this many rounds. */
const HURRIED_ROUNDS_MAX = 4;
const UNREACHED_INTERVAL_MS = 10_000;

const PLANES = ["bind", "link"] as const;

export interface DialBack {
  readonly plane: keyof Advertised;
  readonly address: string;
}

/** An advertised address that peers have dialled in vain. */
export interface Unreached extends DialBack {
  readonly peers: readonly NodeId[];
  readonly why: string;
}

export interface OwnAddressParts {
  readonly clock: Clock;
  readonly random: Random;
  /** The host's addresses that this node may advertise, the most likely first. */
  readonly hosts: () => readonly string[];
  /** What this node advertises if it chooses `host`; configured addresses do not depend on it. */
  readonly advertisedAt: (host: string) => Advertised;
  /** The peers that can judge this node's address, and the local end of the connection to each. */
  readonly testers: () => readonly Tester[];
  /**
   * Calls `done` later, with the failure of each dial or "" where it reached this node; with
   * undefined if the peer does not answer, as earlier releases do not.
   */
  readonly ask: (
    peer: NodeId,
    dials: readonly DialBack[],
    done: (failures: readonly string[] | undefined) => void,
  ) => void;
  readonly onMove: (advertised: Advertised) => void;
}

export interface Tester {
  readonly peer: NodeId;
  readonly local: string;
}

interface Answer {
  readonly peer: NodeId;
  readonly failureAt: (dial: DialBack) => string;
}

export class OwnAddress {
  readonly #parts: OwnAddressParts;
  #host: string;
  #timer: Timer | undefined;
  /** Counts rounds and moves; answers from before the latest are void. */
  #round = 0;
  #roundAt = 0;
  /** The local ends at the last round: a peer on another network is a reason for the next. */
  #tested = new Set<string>();
  #isConfirmed = false;
  #failedRounds = 0;
  #unreached: readonly Unreached[] = [];

  /** `host` is what the node advertises at first. */
  constructor(parts: OwnAddressParts, host: string) {
    this.#parts = parts;
    this.#host = host;
  }

  get advertised(): Advertised {
    return this.#parts.advertisedAt(this.#host);
  }

  /** Empty unless all peers that were asked have failed repeatedly. */
  get unreached(): readonly Unreached[] {
    return this.#failedRounds >= FAILED_ROUNDS_MIN ? this.#unreached : [];
  }

  start(): void {
    const { clock } = this.#parts;
    this.#timer = clock.at((clock.now() + TICK_MS) as Millis, () => this.start());
    this.review();
  }

  stop(): void {
    this.#timer?.cancel();
    this.#round += 1;
  }

  /** Runs every second; call it sooner when a connection has opened. */
  review(): void {
    const hosts = this.#parts.hosts();
    const testers = this.#parts.testers();
    const used = hosts.filter((host) => testers.some(({ local }) => local === host));
    const isUnused = !this.#isConfirmed && used.length > 0 && !used.includes(this.#host);
    if (isUnused || !hosts.includes(this.#host)) this.#moveTo(used[0] ?? hosts[0] ?? this.#host);
    if (testers.length === 0 || this.#roundAt === Number.POSITIVE_INFINITY) return;
    const isNews = used.some((host) => !this.#tested.has(host));
    if (!isNews && this.#parts.clock.now() < this.#roundAt) return;
    this.#tested = new Set(used);
    // Addresses that no connection uses are worth a dial only once the others have failed.
    const all = new Set([this.#host, ...used, ...(this.#failedRounds > 0 ? hosts : [])]);
    this.#askAbout([...all].slice(0, CANDIDATES_MAX), this.#draw(testers));
  }

  #moveTo(host: string): void {
    const former = this.advertised;
    this.#host = host;
    const { advertised } = this;
    if (PLANES.every((plane) => advertised[plane] === former[plane])) return;
    this.#round += 1;
    this.#roundAt = 0;
    this.#isConfirmed = false;
    this.#failedRounds = 0;
    this.#parts.onMove(advertised);
  }

  /** Random peers, from as many networks as possible. After a success, one is enough. */
  #draw(testers: readonly Tester[]): NodeId[] {
    const left = [...testers];
    const drawn: Tester[] = [];
    const isRoutine = this.#isConfirmed && this.#failedRounds === 0 && this.#tested.size <= 1;
    while (left.length > 0 && drawn.length < (isRoutine ? 1 : TESTERS_MAX)) {
      const fresh = left.filter(({ local }) => !drawn.some((each) => each.local === local));
      const among = fresh.length > 0 ? fresh : left;
      const tester = among[this.#parts.random.below(among.length)] as Tester;
      drawn.push(...left.splice(left.indexOf(tester), 1));
    }
    return drawn.map(({ peer }) => peer);
  }

  #askAbout(hosts: readonly string[], peers: readonly NodeId[]): void {
    const all = hosts.flatMap((host) => this.#dialsOf(host));
    const dials = all.filter((dial, at) => indexIn(all, dial) === at);
    const answers: Answer[] = [];
    let waiting = peers.length;
    this.#round += 1;
    this.#roundAt = Number.POSITIVE_INFINITY;
    const round = this.#round;
    for (const peer of peers) {
      this.#parts.ask(peer, dials, (failures) => {
        if (round !== this.#round) return;
        if (failures?.length === dials.length) {
          answers.push({ peer, failureAt: (dial) => failures[indexIn(dials, dial)] ?? "" });
        }
        waiting -= 1;
        if (waiting === 0) this.#judge(hosts, answers);
      });
    }
  }

  /** `hosts` begins with the current one, which stays unless another is reached more often. */
  #judge(hosts: readonly string[], answers: readonly Answer[]): void {
    const reached = (dial: DialBack) => answers.filter(({ failureAt }) => failureAt(dial) === "");
    const scoreOf = (host: string) => this.#dialsOf(host).flatMap(reached).length;
    const best = hosts.reduce((one, other) => (scoreOf(other) > scoreOf(one) ? other : one));
    this.#moveTo(best);
    const failed = this.#dialsOf(best).filter((dial) => reached(dial).length === 0);
    const [first] = answers;
    if (first !== undefined) {
      const peers = answers.map(({ peer }) => peer);
      this.#unreached = failed.map((dial) => ({ ...dial, peers, why: first.failureAt(dial) }));
      this.#failedRounds = failed.length > 0 ? this.#failedRounds + 1 : 0;
      this.#isConfirmed ||= failed.length < PLANES.length;
    }
    this.#roundAt = this.#parts.clock.now() + this.#pauseMs(first !== undefined);
  }

  #pauseMs(isAnswered: boolean): number {
    if (!isAnswered || this.#failedRounds > HURRIED_ROUNDS_MAX) return UNREACHED_INTERVAL_MS;
    return this.#failedRounds > 0 ? RETRY_MS : REACHED_INTERVAL_MS;
  }

  #dialsOf(host: string): DialBack[] {
    const advertised = this.#parts.advertisedAt(host);
    return PLANES.map((plane) => ({ plane, address: advertised[plane] }));
  }
}

function indexIn(dials: readonly DialBack[], { plane, address }: DialBack): number {
  return dials.findIndex((dial) => dial.plane === plane && dial.address === address);
}
