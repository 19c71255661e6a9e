/**
 * Malicious members. They hold a valid key and certificate, so everything they send is
 * authenticated. The invariants about all other members must still hold.
 */

import { tagged } from "../../core/collections/byte-arrays.ts";
import type { NodeId } from "../../core/types.ts";
import { encodeMemberPacket } from "../../membership/detector/packets.ts";
import {
  type SignedRecord,
  signAccusation,
  signAnnouncement,
} from "../../membership/detector/records.ts";
import { topicOf } from "../../membership/directory/directory.ts";
import { HEAD_PART, signOwnerPart } from "../../membership/directory/document-codec.ts";
import { drawBelow, streamKey } from "../engine/draws.ts";
import type { SimAgent } from "../node/agent.ts";
import type { Fleet } from "../node/fleet.ts";
import type { ByzantineBehaviour } from "../plans/event.ts";
import { publishing, withFalseDigest } from "./byzantine-documents.ts";
import { selective, slandering } from "./byzantine-members.ts";

/** First byte of a control packet for the failure detector. */
const MEMBERSHIP_PACKET = 1;
const REPLAYED_MAX = 64;
const FLOOD = 20;
const ACCUSE_MS = 500;
const SIGNATURE_BYTES = 64;

/** Makes a process malicious until the returned function is called. */
export function corrupt(fleet: Fleet, agent: SimAgent, behaviour: ByzantineBehaviour): () => void {
  const key = streamKey(fleet.plan.seed, agent.lane.id, 0xb12a);
  let counter = 0;
  const draw = (bound: number) => {
    counter += 1;
    return drawBelow(key, counter, bound);
  };
  const end = () => {
    agent.control.tamper = undefined;
  };
  switch (behaviour) {
    case "withhold":
      agent.control.tamper = () => [];
      return end;
    case "garbage":
      agent.control.tamper = (packet) => [packet, damaged(packet, draw)];
      return end;
    case "flood":
      agent.control.tamper = (packet) => new Array<Uint8Array>(FLOOD).fill(packet);
      return end;
    case "replay":
      agent.control.tamper = replaying(draw);
      return end;
    case "suppress":
      agent.control.isSuppressing = true;
      return () => {
        agent.control.isSuppressing = false;
      };
    case "digest":
      agent.control.tamper = (packet) => [withFalseDigest(packet, draw)];
      return end;
    case "poison":
    case "huge":
    case "future":
      return publishing(fleet, agent, behaviour);
    case "accuse":
    case "forge":
    case "equivocate":
      return lying(fleet, agent, behaviour, draw);
    case "selective":
      agent.control.tamper = (packet, to) => selective(packet, fleet.indexOf(to));
      return end;
    case "bury":
    case "impossible":
    case "phantom":
    case "split":
      return slandering(fleet, agent, behaviour, draw);
  }
}

function damaged(packet: Uint8Array, draw: (bound: number) => number): Uint8Array {
  const copy = new Uint8Array(packet);
  for (let bits = 1 + draw(4); bits > 0; bits -= 1) {
    const at = draw(copy.length);
    copy[at] = (copy[at] as number) ^ (1 << draw(8));
  }
  return draw(4) === 0 ? copy.subarray(0, draw(copy.length) + 1) : copy;
}

function replaying(draw: (bound: number) => number) {
  const kept: Uint8Array[] = [];
  return (packet: Uint8Array): readonly Uint8Array[] => {
    const copy = new Uint8Array(packet);
    if (kept.length < REPLAYED_MAX) kept.push(copy);
    else if (draw(8) === 0) kept[draw(REPLAYED_MAX)] = copy;
    return [copy, kept[draw(kept.length)] as Uint8Array];
  };
}

/** Sends a signed lie about a random member to every neighbour, every half second. */
function lying(
  fleet: Fleet,
  agent: SimAgent,
  behaviour: "accuse" | "forge" | "equivocate",
  draw: (bound: number) => number,
): () => void {
  let isOver = false;
  const send = () => {
    if (isOver) return;
    const members = [...agent.node.view().members.values()].filter((member) => !member.self);
    const victim = members[draw(Math.max(1, members.length))];
    const record = victim === undefined ? undefined : lie(agent, behaviour, victim, draw);
    if (record !== undefined) {
      const packet = encodeMemberPacket({ kind: "push", records: [record.bytes], doubts: [] });
      const whole = tagged(MEMBERSHIP_PACKET, packet);
      for (const peer of agent.control.neighbours()) agent.control.send(peer, whole);
    }
    if (behaviour === "forge" && victim !== undefined) forgeDocument(agent, victim.id);
    fleet.world.plan(fleet.world.now + ACCUSE_MS * 1_000, agent.lane, "fault", send);
  };
  send();
  return () => {
    isOver = true;
  };
}

/** Publishes, with a forged signature, that the victim no longer offers anything. */
function forgeDocument(agent: SimAgent, victim: NodeId): void {
  const document = agent.node.directory.get(victim);
  if (document === undefined) return;
  const { epoch, seq, nonce, notAfter, region } = document;
  const order = { owner: victim, epoch, seq: seq + 1, nonce, notAfter };
  const forger = { id: victim, sign: () => new Uint8Array(SIGNATURE_BYTES).fill(1) };
  const empty = { ...document, instances: [] };
  const message = signOwnerPart(HEAD_PART, order, empty, [], new Set(), forger);
  agent.control.publish(topicOf(region), message);
}

function lie(
  agent: SimAgent,
  behaviour: "accuse" | "forge" | "equivocate",
  victim: { readonly id: NodeId; readonly epoch: number; readonly incarnation: number },
  draw: (bound: number) => number,
): SignedRecord {
  const { id, epoch, incarnation } = victim;
  if (behaviour === "equivocate") {
    const bind = `10.99.0.${draw(200)}:7946`;
    const own = { epoch: agent.epoch, incarnation: draw(3), leaving: false, left: false };
    return signAnnouncement(agent.signer, { ...own, nonce: draw(1_000), bind });
  }
  const content = {
    subject: id,
    epoch,
    incarnation,
    verdict: "suspect",
    basis: "silence",
  } as const;
  if (behaviour === "accuse") return signAccusation(agent.signer, content);
  // Signed by the liar in the victim's name, so no receiver may accept it.
  const forger = { id, sign: (bytes: Uint8Array) => agent.signer.sign(bytes) };
  const next = { epoch, incarnation: incarnation + 1, leaving: true, left: true };
  return signAnnouncement(forger, { ...next, nonce: draw(1_000), bind: "10.99.0.1:7946" });
}
