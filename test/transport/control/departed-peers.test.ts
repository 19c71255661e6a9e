import { noise } from "@libp2p/noise";
import { tcp } from "@libp2p/tcp";
import { yamux } from "@libp2p/yamux";
import { createLibp2p } from "libp2p";
import { expect, it, onTestFinished, vi } from "vitest";
import { forgetDepartedPeers } from "../../../transport/control/departed-peers.ts";

async function start() {
  const node = await createLibp2p({
    addresses: { listen: ["/ip4/127.0.0.1/tcp/0"] },
    transports: [tcp()],
    connectionEncrypters: [noise()],
    streamMuxers: [yamux()],
  });
  onTestFinished(async () => await node.stop());
  return node;
}

it("forgets a peer that has disconnected, but not one that has come back", async () => {
  const [node, gone, back] = await Promise.all([start(), start(), start()]);
  forgetDepartedPeers(node);
  for (const peer of [gone, back]) await node.dial(peer.getMultiaddrs());
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"], shouldAdvanceTime: true });
  onTestFinished(() => void vi.useRealTimers());
  for (const peer of [gone, back]) await node.hangUp(peer.peerId);
  await node.dial(back.getMultiaddrs());
  expect(await node.peerStore.has(gone.peerId)).toBe(true);
  await vi.advanceTimersByTimeAsync(10_000);
  await expect.poll(() => node.peerStore.has(gone.peerId)).toBe(false);
  expect(await node.peerStore.has(back.peerId)).toBe(true);
});
