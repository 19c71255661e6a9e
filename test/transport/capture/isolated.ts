import { spawnSync } from "node:child_process";

/** Runs a script in a network of its own, where no other process is visible. */
export function isolated(script: string) {
  const namespaces = ["--net", "--pid", "--fork", "--mount-proc"];
  const env = { PATH: `${process.env["PATH"]}:/usr/sbin` };
  const command = [...namespaces, "sh", "-ec", `ulimit -c 0; ${script}`];
  const { status, stdout, stderr } = spawnSync("unshare", command, { encoding: "utf8", env });
  return { status, stdout, stderr };
}
