/** The profile `wire`: the production ends on simulated sockets. */
import { describe, expect, it } from "vitest";
import { SeededRandom } from "../../core/random.ts";
import { runPlan } from "../../lab/run-plan.ts";
import { CALMER } from "../../sim/plans/calmer.ts";
import { type Plan, parsePlan } from "../../sim/plans/plan.ts";
import { drawPlan } from "../../sim/plans/profiles.ts";
import { QUIRKS } from "../../sim/wire/applications.ts";
import { SimSocket } from "../../sim/wire/socket.ts";
import { World } from "../core/link/world.ts";

const BUFFER_BYTES = 1_000;

/** `heard` is what the reader learns. */
function connect() {
  const world = new World();
  const kernel = { random: new SeededRandom(1), bufferBytes: BUFFER_BYTES };
  const [writer, reader] = SimSocket.pair(kernel, world, world);
  const heard = { pieces: [] as string[], ends: [] as string[] };
  reader.onData = (piece) => heard.pieces.push(piece.toString());
  reader.onEnd = (error) => heard.ends.push(`end ${error?.code ?? ""}`.trim());
  reader.onReset = ({ syscall, code }) => heard.ends.push(`${syscall} ${code}`);
  return { world, writer, reader, heard };
}

describe("a simulated socket", () => {
  it("delivers all bytes in order, but not as they were written", () => {
    const { world, writer, heard } = connect();
    const written = Array.from({ length: 2_000 }, (_, at) => `<${at}>`);
    for (const text of written) writer.write(text);
    writer.end();
    world.run(1);
    expect(heard.pieces.join("")).toBe(written.join(""));
    expect(new Set(heard.pieces.map(({ length }) => length)).size).toBeGreaterThan(2);
    expect(heard.ends).toEqual(["end"]);
  });

  it("makes a writer wait until its peer reads", () => {
    const { world, writer, reader } = connect();
    let drains = 0;
    writer.onDrain = () => (drains += 1);
    reader.pause();
    writer.write(Buffer.alloc(BUFFER_BYTES + 7));
    world.run(1);
    expect([writer.queuedBytes, drains]).toEqual([7, 0]);
    // A later write may find room before the writer is notified.
    reader.onData = () => {
      if (writer.queuedBytes > 0) writer.write("x");
    };
    reader.resume();
    world.run(1);
    expect([writer.queuedBytes, drains]).toEqual([0, 1]);
  });

  it("loses what its kernel has not sent if it is closed with unread input", () => {
    const { world, writer, reader, heard } = connect();
    reader.write("unread");
    writer.write(Buffer.alloc(BUFFER_BYTES));
    writer.close();
    world.run(1);
    expect(heard.pieces.join("")).toHaveLength(BUFFER_BYTES / 2);
    expect(heard.ends).toEqual(["read ECONNRESET"]);
  });

  it("fails the second write to a closed peer, and still delivers what that has sent", () => {
    const { world, writer, reader, heard } = connect();
    writer.write("last");
    writer.close();
    reader.write("one");
    reader.write("two");
    world.run(1);
    expect(heard.pieces.join("")).toBe("last");
    expect(heard.ends).toEqual(["end EPIPE", "write EPIPE"]);
  });
});

describe("a run on sockets", () => {
  const drawn = drawPlan({ profile: "wire", seed: 1, nodes: 3, minutes: 0.25 });
  const plan: Plan = {
    ...drawn,
    broken: [],
    workload: { services: 4, instancesPerNode: 4, requestsPerSecond: 30, keyed: 0.5, unsafe: 0.3 },
    wire: {
      protocols: ["http", "h2c", "grpc", "tcp"],
      http2: 0.5,
      quirks: 0.2,
      bufferBytes: 8_192,
    },
    events: [
      { atMs: 1_000, kind: "sockets", node: 0, forMs: 8_000, mode: "drops" },
      { atMs: 2_000, kind: "pause", node: 2, forMs: 2_000, resume: "io" },
      { atMs: 9_000, kind: "sockets", node: 1, forMs: 3_000, mode: "refuses" },
    ],
  };

  it("meets every quirk and fault without harm, and is repeatable", () => {
    const { report, judged } = runPlan(plan);
    expect(report.violations).toEqual([]);
    const marks = [...QUIRKS, "request upstream_reset", "a request was retried"];
    expect(marks.filter((mark) => !(mark in report.marks))).toEqual([]);
    expect(report.faults).toEqual({ pause: 1, "sockets drops": 1, "sockets refuses": 1 });
    expect(report.metrics["answered"]).toBeGreaterThan(400);
    expect(judged["S-R9"]).toBe(plan.nodes);
    expect(runPlan(plan).report.hash).toBe(report.hash);
  });

  it("stays a valid plan while it is shrunk", () => {
    const steps = CALMER.map(([, step]) => parsePlan(JSON.stringify(step(plan)), "plan"));
    expect(steps.some(({ wire }) => wire === undefined)).toBe(true);
    expect(steps.some(({ wire }) => wire?.protocols.join() === "tcp")).toBe(true);
  });
});
