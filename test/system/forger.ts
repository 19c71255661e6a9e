/** A member that floods a real agent with announcements whose signatures are wrong. */
import { setTimeout as sleep } from "node:timers/promises";
import type { NodeId } from "../../core/types.ts";
import { encodeMemberPacket } from "../../membership/detector/packets.ts";
import { signAnnouncement } from "../../membership/detector/records.ts";
import { createControlTransport } from "../../transport/control/control-transport.ts";
import { loadIdentity } from "../transport/identity/load-identity.ts";
import { OPERATOR, type TrustedHosts } from "./trusted-hosts.ts";

const MEMBERSHIP_PACKET = 1;

/** Connects to the host as mallory, with a certificate of the authority in ./ca. */
export async function forgerOf(hosts: TrustedHosts, host: string) {
  await hosts.run(OPERATOR, "ca issue --ca ./ca --name mallory --services none -o mallory.id");
  const victim = (await hosts.status(host)).id as NodeId;
  const { identity } = loadIdentity(hosts.pathOf("mallory.id"));
  const transport = await createControlTransport({
    identity,
    bind: "127.0.0.1:0",
    check: () => ({ ok: true, expiresWallMs: Number.MAX_SAFE_INTEGER }),
    topics: [],
    report: () => {},
  });
  const dial = () => transport.dial(hosts.addressOf(host), victim);
  transport.start({
    onConnected: () => {},
    onDisconnected: () => void setTimeout(dial, 0),
    onDialFailed: () => void setTimeout(dial, 100),
    onPacket: () => {},
    onPublished: () => "ignore",
  });
  dial();
  const life = {
    epoch: 2 ** 50,
    incarnation: 0,
    leaving: false,
    left: true,
    nonce: 1,
    bind: "127.0.0.1:1",
  };
  const { bytes } = signAnnouncement(
    { id: victim, sign: (signed) => identity.signer.sign(signed) },
    life,
  );
  const packet = Buffer.concat([
    Buffer.of(MEMBERSHIP_PACKET),
    encodeMemberPacket({ kind: "push", records: [bytes], doubts: [] }),
  ]);
  return {
    async flood(count: number) {
      for (let sent = 0; sent < count; await sleep(5)) {
        for (let burst = 0; burst < 500 && transport.isConnected(victim); burst += 1, sent += 1)
          transport.send(victim, packet);
      }
    },
    [Symbol.asyncDispose]: () => transport.stop(),
  };
}
