/**
 * An agent that captures what its tests ask for, as that of a Kubernetes node does. It is configured by variables.
 * At the socket in CONTROL, POST /set takes a WantedCapture, /survey a folder, and /clear nothing.
 */
import { createServer } from "node:http";
import { json } from "node:stream/consumers";
import { openCapture } from "../../../agent/capture/open-capture.ts";
import { runParent } from "../../../agent/capture/parent.ts";
import type { CaptureReport, WantedCapture } from "../../../agent/capture/wanted.ts";
import { loadConfig } from "../../../agent/config/load.ts";
import { hostFacts } from "../../../agent/config/paths.ts";
import { Agent } from "../../../agent/daemon/agent.ts";
import { Log } from "../../../agent/telemetry/log.ts";
import { parentLink } from "../../../transport/capture/parent-link.ts";

const flags = { dev: true, kubernetes: "node" };
const { config } = loadConfig({ flags, env: process.env, folder: "/", host: hostFacts() });
if (parentLink() === undefined) process.exit(await runParent(config));

let report = (): CaptureReport | undefined => undefined;
const idle = async () => {};
const platform = {
  start: idle,
  beforeLeave: idle,
  stop: idle,
  notReady: () => [],
  captureReport: () => report(),
};
const agent = await Agent.open(config, new Log({ level: "info" }), { platform });
await agent.join();
const capture = openCapture(agent.asHost(), { report: platform.captureReport });
report = () => ({ source: "kubernetes", problem: "", namespaces: capture.states() });
parentLink()?.onSignal(async () => {
  await capture.drain();
  await agent.leave();
  await agent.stop();
  process.exit();
});
createServer(async (request, response) => {
  const body = await json(request);
  if (request.url === "/set") await capture.set(body as WantedCapture);
  if (request.url === "/clear") await capture.clear();
  response.end(
    JSON.stringify(
      request.url === "/survey" ? await capture.survey(body as string) : capture.states(),
    ),
  );
}).listen(process.env["CONTROL"], () => process.stdout.write("ready\n"));
