/**
 * Failure detector settings and the reasoning behind them. There are three presets: `lan` for
 * machines in one data centre, `wan` for members tens to hundreds of milliseconds apart, and
 * `local` for many agents on one host (development, tests), where round trips are short but CPUs
 * are shared. Members with different presets interoperate; the slower ones just detect failures
 * later.
 */

export type MembershipConfig = Readonly<typeof LAN>;

export const LAN = {
  /** Number of fixed observers per member. Rapid and Orleans use 10, Pekko 9; 8 keeps 2K links. */
  observers: 8,
  /** Up to this many other members, the mesh is fully connected. */
  fullMeshMax: 16,
  /**
   * Connections to random members in addition to the overlay's, so that rumours also travel outside
   * it.
   */
  randomLinks: 4,
  /** Above this number, connections that this node does not need are closed. */
  connectionsMax: 48,
  /** Maximum number of concurrent dials. */
  dialsMax: 16,
  // memberlist's LAN profile probes every second with a timeout of 500 ms. Ours probes fixed peers
  // over open connections, so the same rate costs 8 small packets per second at any cluster size.
  /** Each subject is probed once per interval; local health stretches it up to nine times. */
  probeIntervalMs: 1_000,
  /** An answer later than this counts as a miss; three times the round trip if that is longer. */
  probeTimeoutMs: 500,
  /** Upper bound of the adaptive timeout, before local health stretches it. */
  probeTimeoutMsMax: 2_000,
  /** Members asked to probe a silent one indirectly (SWIM's k). */
  indirectProbes: 3,
  // With 10 members, a stopped process is dead for all nodes after 1.5 s (two misses) + 4 s +
  // dissemination.
  /** Suspicion lasts at least base + perDecade * log10(members) … */
  suspicionBaseMs: 3_000,
  suspicionPerDecadeMs: 1_000,
  /** … and at most this many times longer if no other member confirms it (Lifeguard's beta). */
  suspicionMaxFactor: 6,
  /** New rumours are pushed after this delay, so that those arriving together are sent together. */
  pushDelayMs: 20,
  /** Interval at which pending rumours are pushed again. */
  rumourIntervalMs: 200,
  rumourFanout: 4,
  /**
   * Each member sends a rumour mult * ceil(ln(members + 1)) times, minus the times it receives it
   * again.
   */
  retransmitMult: 3,
  /** After this time, every member knows a change, unless the network is disturbed. */
  newsMs: 250,
  /** Interval at which the whole table is compared with that of one random neighbour. */
  syncIntervalMs: 10_000,
  /** Dead members and seeds are retried forever; the backoff doubles up to these bounds. */
  deadRetryIntervalMsMax: 5_000,
  seedRetryIntervalMsMax: 30_000,
  /** A dial without any result counts as failed after this time. */
  dialTimeoutMs: 12_000,
};

const WAN: MembershipConfig = {
  ...LAN,
  // Round trips of 300 ms and routes that change at runtime; memberlist allows 3 s per answer.
  probeIntervalMs: 2_000,
  probeTimeoutMs: 1_500,
  probeTimeoutMsMax: 3_000,
  suspicionBaseMs: 8_000,
  suspicionPerDecadeMs: 2_000,
  pushDelayMs: 50,
  rumourIntervalMs: 500,
  newsMs: 1_000,
  syncIntervalMs: 20_000,
  deadRetryIntervalMsMax: 15_000,
  seedRetryIntervalMsMax: 60_000,
  dialTimeoutMs: 20_000,
};

const LOCAL: MembershipConfig = {
  ...LAN,
  // Twenty agents on two cores: setting up a connection costs each end 50 ms of CPU time, and late
  // scheduling is normal. Half the observers still leave two to agree.
  observers: 4,
  fullMeshMax: 6,
  randomLinks: 2,
  probeTimeoutMs: 600,
  rumourIntervalMs: 100,
  syncIntervalMs: 5_000,
  seedRetryIntervalMsMax: 10_000,
};

export const MEMBERSHIP_PRESETS = { lan: LAN, wan: WAN, local: LOCAL } as const;

/** The minimum and maximum duration of a suspicion in a cluster of `members`. */
export function suspicionBounds(
  config: MembershipConfig,
  members: number,
): { readonly minMs: number; readonly maxMs: number } {
  const decades = Math.log10(Math.max(1, members));
  const minMs = config.suspicionBaseMs + config.suspicionPerDecadeMs * decades;
  return { minMs, maxMs: minMs * config.suspicionMaxFactor };
}

/** How often each member sends a rumour: SWIM's lambda * log n, with lambda = 3 as in the paper. */
export function sendsMax(config: MembershipConfig, members: number): number {
  return config.retransmitMult * Math.ceil(Math.log(members + 1));
}
