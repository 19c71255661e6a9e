import { spawn } from "node:child_process";
import { once } from "node:events";
import {
  chownSync,
  linkSync,
  lstatSync,
  mkdirSync,
  mkdtempSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { describe, expect, it, onTestFinished } from "vitest";
import { handOverFolders } from "../../../agent/capture/user.ts";

const [OLD, NEW] = [4_242, 4_243];

/** The paths belong to OLD, and so do their folders. */
function hostWith(...paths: string[]) {
  const root = mkdtempSync(join(tmpdir(), "grapevine-user-"));
  onTestFinished(() => rmSync(root, { recursive: true }));
  const at = (path: string) => join(root, path);
  for (const path of paths) {
    mkdirSync(dirname(at(path)), { recursive: true, mode: 0o700 });
    writeFileSync(at(path), "");
    for (let each = path; each !== "."; each = dirname(each)) chownSync(at(each), OLD, OLD);
  }
  return {
    at,
    owners: (...some: string[]) => some.map((path) => lstatSync(at(path)).uid),
    handOver: () =>
      handOverFolders(
        { dataDir: at("data"), socket: at("run/agent.sock") },
        { uid: NEW, gid: NEW },
      ),
  };
}

/** Stands for an agent of OLD. The result ends it. */
function runIn(dataDir: string) {
  const child = spawn("sleep", ["600"], { uid: OLD, gid: OLD, cwd: "/" });
  onTestFinished(() => void child.kill());
  writeFileSync(join(dataDir, "agent.lock.pid"), `${child.pid}\n`);
  return () => child.kill() && once(child, "exit");
}

describe.runIf(process.platform === "linux" && process.geteuid?.() === 0)("a new user", () => {
  it("gets the data and the socket of the earlier one", () => {
    const paths = ["data/key.json", "data/audit/1", "run/agent.sock"];
    const { owners, handOver } = hostWith(...paths);
    handOver();
    expect(new Set(owners(...paths, "data", "data/audit", "run"))).toEqual(new Set([NEW]));
  });

  it("gets nothing that links lead to", () => {
    const { at, owners, handOver } = hostWith("data/key.json", "other/file");
    symlinkSync(at("other"), at("data/soft"));
    linkSync(at("other/file"), at("data/hard"));
    handOver();
    expect(owners("data", "other", "other/file")).toEqual([NEW, OLD, OLD]);
  });

  it("gets no folder that is not an agent's, and none that is in use", () => {
    expect(hostWith("data/letter").handOver).toThrow(
      "belongs to user 4242 and holds files of others",
    );
    const { at, owners, handOver } = hostWith("data/key.json", "run/agent.sock");
    runIn(at("data"));
    expect(handOver).toThrow("is in use by an agent of user 4242");
    expect(owners("data", "data/key.json", "run")).toEqual([OLD, OLD, OLD]);
  });

  it("leaves a node's running agent its slot, and gets that at a later start", async () => {
    const paths = ["data/pods.json", "data/slot-0/key.json", "data/slot-1/key.json"];
    const { at, owners, handOver } = hostWith(...paths);
    const mode = () => lstatSync(at("data")).mode & 0o777;
    const end = runIn(at("data/slot-0"));
    handOver();
    expect([...owners(...paths), mode()]).toEqual([NEW, OLD, NEW, 0o711]);
    await end();
    handOver();
    expect([...owners(...paths), mode()]).toEqual([NEW, NEW, NEW, 0o700]);
  });
});
