/** Runs the commands of docs/guides/containers.md, and compares what they print. */
import { readFileSync } from "node:fs";
import { expect, it } from "vitest";
import { ContainerHost, lacksContainers, ROOT } from "../containers/host.ts";
import { findProgram, isMissing } from "../programs/programs.ts";

/** "# " begins a command, "> " continues it, and other lines are its output. */
function readSteps(): { command: string; output: string }[] {
  const guide = readFileSync(`${ROOT}/docs/guides/containers.md`, "utf8");
  const sessions = [...guide.matchAll(/^```console\n(.*?)^```$/gms)]
    .map(([, text]) => text)
    .join("");
  return sessions
    .split(/^# /m)
    .slice(1)
    .map((step) => {
      const [first, ...rest] = step.trimEnd().split("\n");
      const continued = rest.filter((line) => line.startsWith("> ")).map((line) => line.slice(2));
      return {
        command: [first, ...continued].join("\n"),
        output: rest.slice(continued.length).join("\n").trim(),
      };
    });
}

it.skipIf(lacksContainers() || isMissing("busybox"))(
  "leads from nothing to a canary",
  async () => {
    await using host = await ContainerHost.start();
    await host.run(`mkdir -p /run/podman /run/image/bin /run/image/etc && cd /run/image
    cp ${findProgram("busybox")} bin && chroot . /bin/busybox --install /bin
    tar -c . | podman import --quiet --change 'ENV PATH=/bin' - docker.io/library/busybox`);
    const steps = readSteps();
    expect(steps.filter(({ output }) => output !== "")).toHaveLength(3);
    const running = [];
    for (const { command, output } of steps) {
      if (command.endsWith(" &")) {
        const ready = command.startsWith("grapevine") ? /agent ready/ : /^\d+\n/;
        running.push(await host.start(command.slice(0, -2), ready));
      } else if (output === "") await host.run(command);
      else await host.until(command, new RegExp(`^${output.replaceAll(/[^\w\s]/g, "\\$&")}$`));
      if (command === "grapevine leave") expect(await running.at(-1)?.exited).toBe(0);
    }
  },
  240_000,
);
