import { execFileSync } from "node:child_process";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { TOOLS_IMAGE } from "./images.ts";
import { Lab, until } from "./lab.ts";
import { east, HAS_NO_LAB, IS_LONG, lab } from "./shared-lab.ts";

/** What kubelets, kube-proxy and container runtimes change on a machine that does not stop them. */
const MACHINE = `cd /proc/sys; grep -r . vm/overcommit_memory vm/panic_on_oom kernel/panic kernel/panic_on_oops \
  kernel/keys net/ipv4/ip_forward net/ipv6/conf/all/forwarding net/netfilter/nf_conntrack_max 2>&1
  find /sys/fs/cgroup -maxdepth 2 -name 'kube*' -o -name k8s.io
  cat /etc/resolv.conf; PATH=$PATH:/usr/sbin nft --stateless list ruleset; ls /sys/class/net`;
const machine = () => execFileSync("sh", ["-c", MACHINE], { encoding: "utf8" });

describe.skipIf(HAS_NO_LAB)("a lab", () => {
  it("cannot change the machine's sysctls or cgroups, and has no route out", async () => {
    const paths = ["/proc/sys/vm", "/proc/sys/kernel", "/proc/sys/fs", "/sys/fs/cgroup"];
    for (const path of paths) {
      const options = await lab.run(east.nodes[0] ?? "n1", [
        "findmnt",
        "-no",
        "VFS-OPTIONS",
        "-T",
        path,
      ]);
      expect(options.trim().split("\n").at(-1)).toMatch(/^ro\b/);
    }
    expect(await lab.run("lab", ["ip", "route", "show", "default"])).toBe("");
  });

  it.runIf(IS_LONG)(
    "runs pods and leaves the machine as it was, ten times",
    async () => {
      const before = machine();
      for (let round = 0; round < 10; round++) {
        const own = new Lab(join(tmpdir(), `gv-lab-${process.pid}-${round}`));
        try {
          await own.up();
          await own.cluster().kubectl("run", "one", "--image", TOOLS_IMAGE);
          const ask = "nslookup -type=a kubernetes.default.svc.cluster.local";
          expect(await until(() => own.cluster().exec("default/one", ask))).toContain("10.96.0.1");
          expect(machine()).toBe(before);
        } finally {
          await own.down();
        }
      }
      expect(machine()).toBe(before);
    },
    1_800_000,
  );
});
