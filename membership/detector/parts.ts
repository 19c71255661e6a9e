/** Creates the components of the failure detector and wires them together. */

import type { Random } from "../../core/seams.ts";
import type { Millis } from "../../core/types.ts";
import { Awareness } from "./awareness.ts";
import type { MembershipConfig } from "./config.ts";
import { Connections } from "./connections.ts";
import { Dissemination } from "./dissemination.ts";
import { Ledger } from "./ledger.ts";
import { MemberRows } from "./member-rows.ts";
import { MemberSync } from "./member-sync.ts";
import { Members } from "./members.ts";
import { Observers } from "./observers.ts";
import type { MembershipOptions } from "./options.ts";
import type { MemberEvent } from "./output.ts";
import { OwnAnnouncement } from "./own.ts";
import { Peers } from "./peers.ts";
import { Prober } from "./probe.ts";
import { Registry } from "./registry.ts";
import { Rumours } from "./rumours.ts";
import { Suspicions } from "./suspicion.ts";
import { Verdicts } from "./verdicts.ts";
import { WITNESS_ANSWERS_MIN } from "./witness.ts";

/** State shared by several components. */
export type SharedParts = Readonly<ReturnType<typeof createSharedParts>>;

/** What every component is given. */
export interface Shared extends SharedParts {
  readonly config: MembershipConfig;
  readonly random: Random;
  readonly members: Members;
  readonly observers: Observers;
}

export type Parts = Readonly<ReturnType<typeof createParts>>;

export function createSharedParts() {
  return {
    peers: new Peers(),
    awareness: new Awareness(),
    suspicions: new Suspicions(),
    rumours: new Rumours(),
    doubts: new Rumours(),
  };
}

export function createParts(options: MembershipOptions, common: SharedParts, now: Millis) {
  const { self, epoch, nonce, bind, config, random, signer, verifier } = options;
  const { peers, suspicions } = common;
  const members = new Members(options.registry ?? new Registry(), now);
  const selfSlot = members.registry.hold(self);
  const observers = new Observers(members, selfSlot, config.observers);
  const own = new OwnAnnouncement(signer, { epoch, nonce, bind });
  const shared: Shared = { ...common, config, random, members, observers };
  const connections = new Connections(
    { ...shared, self, selfSlot, ownBind: () => own.current.bind },
    now,
  );
  const ledger = new Ledger({
    ...shared,
    signer,
    verifier,
    own,
    isCertified: (peer) => peers.get(peer) !== undefined || options.isCertified(peer),
    hasWitness: (answers, at) => prober.witness.vouches(answers, at),
    healthySince: () => prober.healthySince,
    seek: (slot, at, output) => {
      const isConnected = peers.get(members.registry.idOf(slot)) !== undefined;
      if (!isConnected) connections.dialIfRoom(slot, at, output);
    },
    onEvent: (event, at) => follow(event, at),
  });
  const { beliefs } = ledger;
  const dissemination = new Dissemination({ ...shared, ledger });
  const verdicts: Verdicts = new Verdicts({
    ...shared,
    self: selfSlot,
    ledger,
    beliefs,
    hasWitness: (at) => prober.witness.vouches(WITNESS_ANSWERS_MIN, at),
  });
  const prober = new Prober(
    {
      ...shared,
      verdicts,
      send: (to, packet, output) => dissemination.send(to, packet, output),
      connect: (slot, at, output) => connections.dial(slot, at, output),
    },
    now,
  );
  const follow = (event: MemberEvent, at: Millis) => {
    const slot = members.slotOf(event.peer);
    if (slot === undefined) return;
    if (event.kind === "dead") connections.onDeath(at);
    else if (event.kind === "joined" || event.kind === "alive" || event.kind === "refuted") {
      prober.reset(slot);
      connections.onMemberChanged(event.peer, at);
    }
  };
  return {
    own,
    members,
    rows: new MemberRows(members, suspicions, selfSlot),
    observers,
    ledger,
    beliefs,
    dissemination,
    verdicts,
    prober,
    connections,
    sync: new MemberSync({ ...shared, ledger }, now),
  };
}
