/**
 * A member that lies about other members. Its signature and certificate are valid, so only the
 * rules of the failure detector protect the others.
 */

import { tagged } from "../../core/collections/byte-arrays.ts";
import type { Signer } from "../../core/seams.ts";
import type { NodeId } from "../../core/types.ts";
import type { MemberView } from "../../core/view.ts";
import {
  decodeMemberPacket,
  encodeMemberPacket,
  type RecordBytes,
} from "../../membership/detector/packets.ts";
import { type Life, signAccusation, signAnnouncement } from "../../membership/detector/records.ts";
import type { SimAgent } from "../node/agent.ts";
import type { Fleet } from "../node/fleet.ts";

/** First byte of a control packet for the failure detector. */
const MEMBERSHIP_PACKET = 1;
/** Faster than any refutation can spread. */
const BURY_US = 100_000;
const LIE_US = 500_000;
const PHANTOMS = 20;
/** The last life that a record can name. */
const LAST_EPOCH = 2 ** 52;
const LAST_INCARNATION = 2 ** 31;
/** One in this many accusations asks others to forget the victim instead of declaring it dead. */
const FORGOTTEN_ONE_IN = 4;

type Slander = "bury" | "impossible" | "phantom" | "split";

/** Creates the next lie; called once per neighbour. */
type Lie = () => RecordBytes;

/** Sends lies about one victim to every neighbour until the returned function is called. */
export function slandering(
  fleet: Fleet,
  agent: SimAgent,
  behaviour: Slander,
  draw: (bound: number) => number,
): () => void {
  let isOver = false;
  let victim: NodeId | undefined;
  const makePhantoms = phantoms(fleet, agent);
  const prepare = (about: MemberView): Lie => {
    switch (behaviour) {
      case "split":
        return () => [ownAddress(agent, draw)];
      case "phantom":
        return always(makePhantoms(about.bind));
      case "bury":
        return always([accusation(agent, about.id, about, draw)]);
      case "impossible": {
        const life = { epoch: LAST_EPOCH - draw(2), incarnation: LAST_INCARNATION };
        return always([accusation(agent, about.id, life, draw)]);
      }
    }
  };
  const send = () => {
    if (isOver) return;
    const others = [...agent.node.view().members.values()].filter((member) => !member.self);
    victim ??= others[draw(Math.max(1, others.length))]?.id;
    const about = others.find(({ id }) => id === victim);
    const lie = about === undefined ? always([]) : prepare(about);
    for (const peer of agent.control.neighbours()) push(agent, peer, lie());
    const pauseUs = behaviour === "bury" ? BURY_US : LIE_US;
    fleet.world.plan(fleet.world.now + pauseUs, agent.lane, "fault", send);
  };
  send();
  return () => {
    isOver = true;
  };
}

function always(records: RecordBytes): Lie {
  return () => records;
}

function accusation(
  agent: SimAgent,
  subject: NodeId,
  { epoch, incarnation }: Life,
  draw: (bound: number) => number,
): Uint8Array {
  const verdict = draw(FORGOTTEN_ONE_IN) === 0 ? "forgotten" : "dead";
  const content = { subject, epoch, incarnation, verdict, basis: "refused" } as const;
  return signAccusation(agent.signer, content).bytes;
}

/**
 * Filters the packets of a member that is silent towards half of the mesh and answers no indirect
 * probes.
 */
export function selective(packet: Uint8Array, to: number): readonly Uint8Array[] {
  if (packet[0] !== MEMBERSHIP_PACKET) return [packet];
  if (to % 2 === 1) return [];
  const content = decodeMemberPacket(packet.subarray(1));
  if (content?.kind !== "answer") return [packet];
  return [tagged(MEMBERSHIP_PACKET, encodeMemberPacket({ ...content, answered: false }))];
}

/** Creates announcements of ever new identities, none of which has a certificate. */
function phantoms(fleet: Fleet, agent: SimAgent): (bind: string) => RecordBytes {
  let made = 0;
  return (bind) =>
    Array.from({ length: PHANTOMS }, () => {
      made += 1;
      const label = `${fleet.plan.seed} phantom ${agent.host.index} ${made}`;
      return isHere(
        fleet.signatures.signer(label, () => {}),
        agent.epoch,
        1,
        bind,
      );
    });
}

function ownAddress(agent: SimAgent, draw: (bound: number) => number): Uint8Array {
  const bind = `10.99.${draw(200)}.${draw(200)}:7946`;
  return isHere(agent.signer, agent.epoch, draw(2 ** 30), bind);
}

/** An announcement in which the signer is a member at this address. */
function isHere(signer: Signer, epoch: number, nonce: number, bind: string): Uint8Array {
  return signAnnouncement(signer, {
    epoch,
    incarnation: 0,
    leaving: false,
    left: false,
    nonce,
    bind,
  }).bytes;
}

function push(agent: SimAgent, to: NodeId, records: RecordBytes): void {
  agent.control.send(
    to,
    tagged(MEMBERSHIP_PACKET, encodeMemberPacket({ kind: "push", records, doubts: [] })),
  );
}
