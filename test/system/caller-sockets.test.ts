/** The agent's call from within a pod must arrive as one from the network does. */
import { describe, expect, it } from "vitest";
import { isMissing } from "../programs/programs.ts";
import { isolated } from "../transport/capture/isolated.ts";

const DIAL = `${process.execPath} test/transport/capture/caller/main.ts`;
/** Like the table of an agent of 1f3ea542, which runs beside its successor during an upgrade. */
const REDIRECTING =
  "add table inet other; add chain inet other output { type nat hook output priority -110; }; " +
  "add rule inet other output meta l4proto tcp redirect to :15006";

describe.skipIf(isMissing("nft") || isolated("true").status !== 0)("a caller's socket", () => {
  it.each([
    ["10.0.0.1", "10.0.1.1"],
    ["fd00::1", "fd00:1::1"],
  ])("reaches %s although the pod redirects its own calls", (server, caller) => {
    const pod = [
      "ip link add eth0 type veth peer node",
      "for link in lo eth0 node; do ip link set $link up; done",
      `ip address add ${server} dev eth0 nodad 2>/dev/null`,
      `ip route add ${caller} dev eth0`,
      `nft '${REDIRECTING}'`,
    ].join("; ");
    expect(isolated(`${pod}; ${DIAL} ${server} ${caller}`)).toEqual({
      status: 0,
      stdout: `${caller}\n`,
      stderr: "",
    });
  });
});
