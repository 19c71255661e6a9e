/** Removes peers from libp2p's store once they have disconnected; libp2p would keep them forever. */
import type { Libp2p, PeerId } from "@libp2p/interface";

/** libp2p reads the entry after the disconnection, to find out which protocols it must notify. */
const KEPT_MS = 10_000;

type Node = Pick<Libp2p, "addEventListener" | "getConnections" | "peerStore">;

export function forgetDepartedPeers(node: Node): void {
  const timers = new Map<string, NodeJS.Timeout>();
  const forget = (peer: PeerId) => {
    timers.delete(peer.toString());
    if (node.getConnections(peer).length > 0) return;
    // A failure leaves one entry behind, and there is nobody to tell.
    node.peerStore.delete(peer).catch(() => {});
  };
  node.addEventListener("peer:disconnect", ({ detail: peer }) => {
    clearTimeout(timers.get(peer.toString()));
    timers.set(peer.toString(), setTimeout(forget, KEPT_MS, peer).unref());
  });
  node.addEventListener("stop", () => {
    for (const timer of timers.values()) clearTimeout(timer);
  });
}
