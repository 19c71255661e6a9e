/**
 * `grapevine agent`: starts an agent, prints one line when it is ready, and runs until it has left
 * the mesh. SIGTERM, SIGINT and `grapevine leave` are equivalent; a second signal exits
 * immediately. SIGHUP reloads the configuration, SIGUSR1 reopens the access log, and SIGUSR2 is
 * ignored.
 */
import { flushCompileCache } from "node:module";
import { parentLink } from "../transport/capture/parent-link.ts";
import type { AgentConfig } from "./config/config.ts";
import { Agent } from "./daemon/agent.ts";
import { openPlatform } from "./daemon/open-platform.ts";
import { reload } from "./daemon/reload.ts";
import { saveMemoryOfAgent } from "./save-memory.ts";
import { notifySystemd } from "./systemd.ts";
import { Log } from "./telemetry/log.ts";
import { tuneV8 } from "./v8-flags.ts";

/** Lets the response to `grapevine leave` be sent before the socket closes. */
const ANSWER_MS = 50;

/** Exits the process once the agent has left; throws if the agent cannot start. */
export async function runAgent(config: AgentConfig): Promise<never> {
  tuneV8();
  if (config.kubernetes !== "off") saveMemoryOfAgent();
  const log = new Log({ level: config.logLevel });
  guardProcess(log);
  const platform = await openPlatform(config, log);
  const agent = await Agent.open(platform?.config ?? config, log, { platform });
  listenToSignals(agent, log);
  const cutOff = await serve(agent).catch(async (error: unknown) => {
    await agent.stop();
    await log.flush();
    throw error;
  });
  await new Promise((done) => setTimeout(done, ANSWER_MS));
  if (cutOff > 0) log.root.warn({ cutOff }, `${cutOff} requests did not finish in time`);
  await agent.stop();
  log.root.info("left the mesh");
  await log.flush();
  // Timers left behind by libraries would delay the exit, and thus a restart, by a second.
  process.exit();
}

/** Resolves once the agent has left, with the number of requests that were cut off. */
async function serve(agent: Agent): Promise<number> {
  const { config, events, failure } = agent.parts;
  const over = Promise.race([agent.left, failure.promise]);
  await Promise.race([agent.join(), over]);
  if (!agent.isLeaving) await Promise.race([agent.platform?.start(agent.asHost()), over]);
  if (!agent.isLeaving) {
    process.stdout.write(`${readyLine(agent, config.json)}\n`);
    events.publish("agent.ready", {});
    announceReady(agent);
    // Node writes the cache on exit, which an agent that is killed never reaches.
    flushCompileCache();
  }
  return await over;
}

function readyLine(agent: Agent, json: boolean): string {
  const { name, id } = agent.parts.trust.identity;
  const fields = { pid: process.pid, name, id, ...agent.addresses() };
  if (json) return JSON.stringify({ ready: true, ...fields });
  const words = Object.entries(fields).map(([key, value]) => `${key}=${value}`);
  return `grapevine agent ready ${words.join(" ")}`;
}

function announceReady({ parts }: Agent): void {
  const status = `--status=member ${parts.trust.identity.name}`;
  notifySystemd(process.env, "--ready", status).catch((error: unknown) =>
    parts.log.root.error(
      `cannot notify systemd that the agent is ready: ${(error as Error).message}`,
    ),
  );
}

function listenToSignals(agent: Agent, log: Log): void {
  const parent = parentLink();
  const leave = (signal: NodeJS.Signals, isSecond: boolean) => {
    if (isSecond) {
      log.root.warn(`second ${signal}: exiting immediately`);
      void log.flush().then(() => process.exit(130));
      return;
    }
    if (!agent.isLeaving) log.root.info(`${signal}: leaving`);
    void agent.leave();
  };
  const onHangUp = () => {
    reload(agent.parts).then(
      ({ changed, ignored }) => log.root.info({ changed, ignored }, "reloaded the configuration"),
      (error: unknown) =>
        log.root.error(`cannot reload the configuration: ${(error as Error).message}`),
    );
  };
  const reopenLog = () => {
    const { observation, liveConfig } = agent.parts;
    const config = liveConfig.current;
    try {
      observation.accessLog.open(config.accessLog);
      if (config.accessLog !== undefined) log.root.info("SIGUSR1: reopened the access log");
    } catch (error) {
      log.root.error(`cannot reopen the access log: ${(error as Error).message}`);
    }
  };
  // By default, it would end the process without draining.
  const ignore = () => log.root.warn("SIGUSR2 has no effect; SIGHUP reloads, and SIGTERM leaves");
  // A service manager may signal both the agent and its parent, so only the parent's signals are counted.
  for (const signal of ["SIGTERM", "SIGINT"] as const) {
    process.on(signal, () => leave(signal, parent === undefined && agent.isLeaving));
  }
  process.on("SIGHUP", onHangUp);
  process.on("SIGUSR1", reopenLog);
  process.on("SIGUSR2", ignore);
  let passedOn = 0;
  parent?.onSignal((signal) => {
    if (signal === "SIGHUP") return onHangUp();
    if (signal === "SIGUSR1") return reopenLog();
    if (signal === "SIGUSR2") return ignore();
    passedOn += 1;
    leave(signal, passedOn > 1);
  });
}

/**
 * A bug in the handling of one request or connection must not stop the agent: it is logged with its
 * stack. libp2p has had bugs of this kind that a remote peer could trigger.
 */
function guardProcess(log: Log): void {
  process.on("uncaughtException", (error) => log.root.error({ err: error }, "uncaught exception"));
  process.on("unhandledRejection", (error) =>
    log.root.error({ err: error }, "unhandled rejection"),
  );
}
