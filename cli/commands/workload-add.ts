/** `grapevine workload add`: creates credentials for the programs of a workload. */
import { chownSync } from "node:fs";
import { GrapevineError } from "../../core/errors.ts";
import { type Definition, pathFlag, switchFlag, usageError, valueFlag } from "../command.ts";
import { print } from "../output.ts";
import { outputFile, writing } from "../output-file.ts";
import { httpsVariables, proxyVariables } from "../proxy-variables.ts";
import { readServiceName } from "../service-names.ts";
import { addWorkload } from "../workloads.ts";

const UID = /^\d{1,10}$/;

export const command: Definition = {
  summary: "let programs call services as a workload",
  details:
    "Writes the environment variables that make programs use the agent's proxy as this workload. " +
    "They contain a password: anyone who knows it can call as this workload. Access policies and " +
    "the called services then see the workload instead of the host.",
  positionals: [{ name: "[NAMESPACE/]NAME", required: true, complete: "services" }],
  flags: [
    pathFlag(
      "output",
      "FILE",
      "file to write (mode 0600) instead of standard output, for EnvironmentFile= of systemd",
      { short: "o" },
    ),
    valueFlag("uid", "UID", "make this user the owner of the file; requires root"),
    switchFlag(
      "https-proxy",
      "also set https_proxy, which grpc-go needs; --egress then applies to HTTPS",
    ),
  ],
  examples: [
    "grapevine workload add shop/orders",
    "sudo grapevine workload add shop/orders --uid 1001 -o /etc/orders.env",
  ],
  async run(call) {
    const { values, terminal, positionals } = call;
    const service = readServiceName(positionals[0] ?? "");
    const output = values.one("output");
    const uid = values.one("uid");
    if (uid !== undefined && output === undefined) throw usageError("--uid needs --output FILE");
    if (uid !== undefined && !UID.test(uid)) throw usageError(`--uid: "${uid}" is not a number`);
    const path = output && outputFile("environment", output, terminal.folder);
    const added = await addWorkload(call.agent(), service);
    if (added.proxy === null) {
      const message =
        "the agent has no proxy (--http-proxy off), which programs need to identify themselves";
      throw new GrapevineError("invalid_argument", message);
    }
    const variables = Object.entries({
      ...proxyVariables(terminal.env, added.proxy),
      ...(values.has("https-proxy") ? httpsVariables(added.proxy) : {}),
    });
    const text = variables.map(([name, value]) => `${name}=${value}\n`).join("");
    if (path === undefined) return print(call, added, () => text);
    const { writeSecretFile } = await import("../../transport/identity/files.ts");
    writing("environment", path, () => {
      writeSecretFile(path, text, false);
      if (uid !== undefined) chownSync(path, Number(uid), -1);
    });
    return print(call, { workload: added.workload, path }, () => {
      return `wrote the environment of ${added.workload} to ${path}\n`;
    });
  },
};
