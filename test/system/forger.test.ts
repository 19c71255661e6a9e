/** A member that floods a real agent with announcements whose signatures are wrong. */
import { setTimeout as sleep } from "node:timers/promises";
import { expect, it } from "vitest";
import type { NodeId } from "../../core/types.ts";
import { encodeMemberPacket } from "../../membership/detector/packets.ts";
import { signAnnouncement } from "../../membership/detector/records.ts";
import { createControlTransport } from "../../transport/control/control-transport.ts";
import { loadIdentity } from "../../transport/identity/node-identity.ts";
import { OPERATOR, TrustedHosts, until } from "./trusted-hosts.ts";

const MEMBERSHIP_PACKET = 1;
const FLOOD = 20_000;

it("is slowed down and named in the verdict, and requests go on", {
  timeout: 600_000,
}, async () => {
  await using hosts = new TrustedHosts();
  await hosts.run(OPERATOR, "ca init ./ca --trust-domain example.org");
  await hosts.run(OPERATOR, "ca issue --ca ./ca --name mallory --services none -o mallory.id");
  await hosts.certify("victim", "--services shop/web");
  await hosts.serve("victim");
  const victim = (await hosts.status("victim")).id as NodeId;
  const { identity } = loadIdentity(hosts.pathOf("mallory.id"));
  const transport = await createControlTransport({
    identity,
    bind: "127.0.0.1:0",
    check: () => ({ ok: true, expiresWallMs: Number.MAX_SAFE_INTEGER }),
    topics: [],
    report: () => {},
  });
  await using _ = { [Symbol.asyncDispose]: () => transport.stop() };
  const dial = () => transport.dial(hosts.addressOf("victim"), victim);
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
  const stopLoad = hosts.load("victim");
  for (let sent = 0; sent < FLOOD; await sleep(5)) {
    for (let burst = 0; burst < 500 && transport.isConnected(victim); burst += 1, sent += 1)
      transport.send(victim, packet);
  }
  const findings = await until(
    "it is named",
    () => hosts.findings("victim"),
    (text) => text.includes("sends bad signatures"),
  );
  // It publishes no document, so its name comes from its handshake.
  expect(findings).toContain("mallory sends bad signatures");
  expect(Number(/victim got (\d+) bad/.exec(findings)?.[1])).toBeLessThan(FLOOD / 20);
  expect(Object.keys(await stopLoad())).toEqual(["200 victim"]);
});
