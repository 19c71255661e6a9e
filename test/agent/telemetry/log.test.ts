import { spawn } from "node:child_process";
import { once } from "node:events";
import { describe, expect, it } from "vitest";
import { createAccessLog } from "../../../agent/telemetry/access-log.ts";
import type { LogThreshold } from "../../../agent/telemetry/log.ts";
import { Log } from "../../../agent/telemetry/log.ts";
import { readableLine } from "../../../agent/telemetry/log-line.ts";
import { VirtualClock } from "../../support/virtual-clock.ts";
import { decisionRecord } from "./record.ts";

function setUp(level: LogThreshold = "info", readable = false) {
  const written: string[] = [];
  const sink = { write: (text: string) => written.push(text), flush: async () => undefined };
  const clock = new VirtualClock();
  return { written, clock, log: new Log({ level, sink, readable, clock }) };
}

const messages = (lines: readonly string[]) => lines.map((line) => JSON.parse(line).msg);

describe("Log", () => {
  it("writes one JSON object per line, with time, level and component", () => {
    const { written, log } = setUp();
    log.component("api").info({ service: "default/web" }, "registered");
    log.root.debug("not shown");
    expect(written).toHaveLength(1);
    expect(written[0]?.endsWith("\n")).toBe(true);
    const { time, ...rest } = JSON.parse(written[0] ?? "");
    expect(time).toMatch(/^\d{4}-\d\d-\d\dT[\d:.]+Z$/);
    const service = "default/web";
    expect(rest).toEqual({ level: "info", component: "api", service, msg: "registered" });
  });

  it("uses member names in messages, and ids in fields", () => {
    const { written, log } = setUp();
    const [known, unknown] = ["b", "c"].map((end) => `12D3KooW${"x".repeat(43)}${end}`);
    log.nameMembers((id) => (id === known ? "berlin" : undefined));
    log.root.info({ peer: known }, `"msg":"${known} and ${unknown}`);
    expect(JSON.parse(written[0] ?? "")).toMatchObject({
      peer: known,
      msg: `"msg":"berlin and ${unknown}`,
    });
  });

  it("gives a subscriber more detail without affecting others", () => {
    const { written, log } = setUp("warn");
    const api = log.component("api");
    const debug: string[] = [];
    const errors: string[] = [];
    const unsubscribe = log.subscribe("debug", (line) => debug.push(line));
    log.subscribe("error", (line) => errors.push(line));
    api.trace("trace");
    api.debug("debug");
    log.component("later").debug("later");
    api.error("error");
    expect(messages(debug)).toEqual(["debug", "later", "error"]);
    expect(messages(errors)).toEqual(["error"]);
    expect(messages(written)).toEqual(["error"]);
    unsubscribe();
    expect(api.isLevelEnabled("debug")).toBe(false);
    expect(api.isLevelEnabled("warn")).toBe(true);
  });

  it("keeps recent lines, limited by number and length", () => {
    const { log } = setUp("silent");
    log.subscribe("debug", () => undefined);
    for (let at = 0; at < 3_000; at += 1) log.root.debug(`line ${at}`);
    expect(log.recent("debug", 5_000)).toHaveLength(2_000);
    expect(messages(log.recent("debug", 2))).toEqual(["line 2998", "line 2999"]);
    for (let at = 0; at < 20; at += 1) log.root.warn("x".repeat(100_000));
    expect(log.recent("warn", 100)).toHaveLength(10);
    expect(log.recent("error", 100)).toEqual([]);
  });

  it("can change the level of all components at runtime", () => {
    const { written, log } = setUp("info");
    const api = log.component("api");
    log.setLevel("debug");
    api.debug("seen");
    log.setLevel("silent");
    api.fatal("unseen");
    expect(messages(written)).toEqual(["seen"]);
    expect(log.level).toBe("silent");
  });

  it("limits each component and level to 20 lines per second, and reports the rest", async () => {
    const { written, clock, log } = setUp("debug");
    const links = log.component("links");
    for (let at = 0; at < 1_000; at += 1) links.warn(`refused ${at}`);
    links.error("broken");
    log.component("api").warn("another component");
    expect(messages(written).slice(19)).toEqual(["refused 19", "broken", "another component"]);
    await clock.pass(1_000);
    links.warn("the next second");
    expect(written.slice(22).map((line) => JSON.parse(line))).toMatchObject([
      { level: "warn", component: "links", suppressed: 980 },
      { msg: "the next second" },
    ]);
    written.length = 0;
    for (let at = 0; at < 30; at += 1) links.debug("wanted in full");
    expect(written).toHaveLength(30);
  });

  it("reports suppressed lines before exit", async () => {
    const { written, clock, log } = setUp();
    for (let at = 0; at < 25; at += 1) log.root.info("again");
    await log.flush();
    expect(JSON.parse(written.at(-1) ?? "")).toMatchObject({ suppressed: 5 });
    expect(clock.pending).toBe(0);
  });

  it("escapes every control character, on a terminal and in JSON", () => {
    for (const readable of [true, false]) {
      const { written, log } = setUp("info", readable);
      const evil = "\u0000\u001b[2J\u007f\u009b2J\r";
      log.component("links").warn({ remote: evil }, `refused ${evil}`);
      expect(written[0]?.trimEnd()).not.toMatch(/\p{Cc}/u);
      if (!readable) expect(JSON.parse(written[0] ?? "").remote).toBe(evil);
    }
  });

  it("is readable on a terminal", () => {
    const { written, log } = setUp("info", true);
    log.component("api").warn({ key: "a\u001b[31mb", count: 2 }, "odd\nthing");
    expect(written[0]).toMatch(
      /^[\d:.]{12} WARN {2}api: odd\\u000athing key=a\\u001b\[31mb count=2\n$/,
    );
    log.root.error({ err: new Error("broken") }, "failed");
    expect(written[1]).toMatch(/^[\d:.]{12} ERROR failed\n {2}Error: broken\n {4,}at /);
    expect(readableLine("not JSON \u0007")).toBe("not JSON \\u0007\n");
  });

  it.each(["stuck", "gone", "reading"])(
    "neither blocks nor dies when the reader of standard error is %s",
    { timeout: 20_000 },
    async (reader) => {
      const source = `
        import { Log } from "./agent/telemetry/log.ts";
        const log = new Log({ level: "debug" });
        const text = "x".repeat(10_000);
        for (let round = 0; round < 20; round += 1) {
          for (let at = 0; at < 100; at += 1) log.root.debug(text);
          await new Promise((resolve) => setTimeout(resolve, 1));
        }
        log.root.info("last");
        const patience = ${reader === "reading" ? 20 : 1};
        for (let round = 0; round < patience; round += 1) await log.flush();
        process.stdout.write("done");
        process.exit(0);
      `;
      const args = ["--input-type=module", "-e", source];
      const child = spawn(process.execPath, args, { stdio: ["ignore", "pipe", "pipe"] });
      let text = "";
      if (reader === "gone") child.stderr.destroy();
      else if (reader === "reading") child.stderr.on("data", (chunk) => (text += chunk));
      const exited = once(child, "close");
      expect(String(await once(child.stdout, "data"))).toBe("done");
      expect(await exited).toEqual([0, null]);
      if (reader !== "reading") return;
      const lines = text
        .trimEnd()
        .split("\n")
        .map((line) => JSON.parse(line));
      const dropped = lines.reduce((sum, line) => sum + (line.dropped ?? 0), 0);
      const written = lines.filter((line) => line.dropped === undefined);
      expect(written.length + dropped).toBe(2_001);
    },
  );
});

describe("the access log", () => {
  it("writes one line per request", () => {
    const { written, log } = setUp("info");
    const access = createAccessLog(log.component("access"), "info");
    access(decisionRecord({ path: `/${"x".repeat(2_000)}` }));
    const error = "no_instance";
    access(decisionRecord({ status: 503, outcome: "failed", error, executed: "no", attempts: [] }));
    const [first, second] = written.map((line) => JSON.parse(line));
    expect(first).toMatchObject({
      msg: expect.stringMatching(/^GET \/x{500,}… 200$/),
      request: "00112233445566aa",
      service: "default/web",
      instance: "two",
      agent: "b",
      attempts: 2,
      status: 200,
      durationMs: 12,
    });
    expect(second).toMatchObject({ msg: "GET / 503", error, executed: "no", attempts: 0 });
  });

  it("writes nothing if its level is disabled", () => {
    const { written, log } = setUp("info");
    createAccessLog(log.component("access"))(decisionRecord({}));
    expect(written).toEqual([]);
  });
});
