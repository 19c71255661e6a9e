import { beforeEach, describe, expect, it } from "vitest";
import { memory, READ, readText, SCRATCH } from "../../../core/bytes/arena.ts";
import { type Executed, GrapevineError, type RequestErrorCode } from "../../../core/errors.ts";
import { BODY_CHUNKED, BODY_SIZED, BodyReader } from "../../../core/http/body.ts";
import { head } from "../../../core/http/head.ts";
import { parseRequest } from "../../../core/http/parse.ts";
import { readParsedRequest } from "../../../core/http/parsed-request.ts";
import { SeededRandom } from "../../../core/random.ts";
import type { DecisionRecord } from "../../../core/record.ts";
import type { Caller } from "../../../core/router/caller.ts";
import { Requests } from "../../../core/router/requests.ts";
import { Services } from "../../../core/router/services.ts";
import { FLAG_END, FLAG_UNSIZED, REPLY } from "../../../core/stream/frames.ts";
import { Loopback } from "../../../core/stream/loopback.ts";
import { readOpening, requestStart } from "../../../core/stream/opening.ts";
import type { Stream, StreamEnd } from "../../../core/stream/stream.ts";
import type { NodeId, ServiceKey } from "../../../core/types.ts";
import type { MeshView } from "../../../core/view.ts";
import { createRoutingPolicies } from "../../../policies/routing.ts";
import { World } from "../link/world.ts";
import { NO_ROUTES } from "./fakes.ts";

const SELF = "self" as NodeId;
const WEB = "default/web" as ServiceKey;

/** An attempt as its instance sees it. */
class Attempt implements StreamEnd {
  readonly name: string;
  readonly stream: Stream;
  text = "";
  hasEnd: boolean;

  constructor(stream: Stream, word: number, at: number, end: number) {
    const start = requestStart(at, end);
    this.stream = stream;
    stream.end = this;
    this.name = readOpening(at, start).name;
    this.text = readText(start, end);
    this.hasEnd = (word & FLAG_END) !== 0;
  }

  onFrame(_stream: Stream, word: number, at: number, end: number): void {
    this.text += readText(at, end);
    this.hasEnd ||= (word & FLAG_END) !== 0;
  }
  onRoom(): void {}
  onLost(): void {}

  answer(status: number, word = FLAG_END): void {
    const text = `HTTP/1.1 ${status} Fine\r\nContent-Length: 0\r\n\r\n`;
    const at = this.stream.frame();
    memory.set(Buffer.from(text), at);
    this.stream.send(REPLY | word, at + text.length, 0);
  }

  fail(code: RequestErrorCode, executed: Executed): void {
    this.stream.reset(new GrapevineError(code, "it broke", { executed }));
  }
}

class Heard implements Caller {
  status = 0;
  error: GrapevineError | undefined;
  isOver = false;
  onInform(): void {}
  onReply(word: number): void {
    this.status = head.status;
    this.isOver = (word & FLAG_END) !== 0;
  }
  onBody(word: number): void {
    this.isOver = (word & FLAG_END) !== 0;
  }
  onFail(error: GrapevineError): void {
    this.error = error;
  }
  onRoom(): void {}
}

let world: World;
let attempts: Attempt[];
let records: DecisionRecord[];
let requests: Requests;
let isLinked: boolean;
let waiting: number;

beforeEach(() => {
  world = new World();
  attempts = [];
  records = [];
  isLinked = true;
  waiting = 0;
  const random = new SeededRandom(1);
  const policies = createRoutingPolicies(random);
  const loopback = new Loopback(
    SELF,
    (callback) => world.after(0, callback),
    (stream, word, at, end) => attempts.push(new Attempt(stream, word, at, end)),
  );
  requests = new Requests({
    self: SELF,
    clock: world,
    random,
    policies,
    services: new Services(policies),
    view: () => VIEW,
    routing: () => NO_ROUTES,
    namespace: "default",
    egress: () => "deny",
    sampledShare: 1,
    carrierTo: () => {
      if (isLinked) return loopback;
      waiting += 1;
      return undefined;
    },
    stopWaiting: () => {
      waiting -= 1;
    },
    onRecord: (record) => records.push(record),
  });
});

const VIEW = {
  version: 1,
  self: SELF,
  members: new Map(
    ["a", "b", "c"].map((id) => [id, { id, name: id, state: "alive", leaving: false }]),
  ),
  services: new Map([
    [
      WEB,
      {
        key: WEB,
        namespace: "default",
        name: "web",
        protocol: "http",
        instances: ["a", "b", "c"].map((agent) => ({
          id: agent,
          service: WEB,
          agent,
          agentName: agent,
          protocol: "http",
          ports: [80],
          weight: 1,
          health: "passing",
          conflict: false,
        })),
      },
    ],
  ]),
} as unknown as MeshView;

/** Sends `text` as a client's connection does: the head, and then the rest in one piece. */
function ask(text: string, destination: "mesh" | "outside" = "mesh") {
  const end = READ + text.length;
  const heard = new Heard();
  const body = new BodyReader();
  memory.set(Buffer.from(text, "latin1"), READ);
  const start = parseRequest(READ, end, SCRATCH);
  const judged = readParsedRequest(SCRATCH);
  if ("code" in judged) throw new Error(judged.message);
  body.begin(head.isChunked ? BODY_CHUNKED : BODY_SIZED, Math.max(0, head.length));
  const request = requests.create(
    {
      head: judged.request,
      destination:
        destination === "mesh"
          ? { kind: "mesh", service: WEB, instance: undefined, port: 80 }
          : { kind: "outside", host: "example.org", port: 80 },
      key: undefined,
      listener: "test",
      remote: "127.0.0.1:1",
    },
    body,
    heard,
  );
  let at = request.begin(start, end);
  while (at < end && !body.isDone) at = request.sendBody(at, end);
  world.run(5);
  return { heard, request };
}

const GET = "GET /x HTTP/1.1\r\nHost: web.mesh\r\n\r\n";
const POST = "POST /x HTTP/1.1\r\nHost: web.mesh\r\nContent-Length: 5\r\n\r\nhello";
const CHUNKED =
  "PUT /x HTTP/1.1\r\nHost: web.mesh\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nab\r\n1\r\nc\r\n0\r\nX-T: 1\r\n\r\n";

describe("a request", () => {
  it("reaches one instance whole, and leaves one record", () => {
    const { heard } = ask(POST);
    expect(attempts).toHaveLength(1);
    expect(attempts[0]?.text).toMatch(/^POST \/x HTTP\/1.1\r\n[\s\S]*\r\n\r\nhello$/);
    expect(attempts[0]?.text).toContain("traceparent: 00-");
    expect(attempts[0]?.hasEnd).toBe(true);
    attempts[0]?.answer(200);
    world.run(5);
    expect(heard).toMatchObject({ status: 200, isOver: true });
    expect(records).toMatchObject([{ outcome: "answered", status: 200, requestBytes: 5 }]);
    expect(requests.inFlight).toBe(0);
  });

  it("counts among those remaining if it began before, until it is over", () => {
    ask(POST);
    const remaining = requests.remaining();
    ask(POST);
    expect(remaining()).toBe(1);
    attempts[0]?.answer(200);
    world.run(5);
    expect([remaining(), requests.inFlight]).toEqual([0, 1]);
  });

  it.each([
    ["that surely did not run", POST],
    ["that may have run and does no harm twice", GET],
    ["with trailers", CHUNKED],
  ])("%s is retried elsewhere, with the same bytes", (_name, text) => {
    const { heard } = ask(text);
    const executed = text === GET ? "unknown" : "no";
    attempts[0]?.fail(text === GET ? "upstream_reset" : "upstream_refused", executed);
    world.run(200);
    const [first, second] = attempts;
    expect(second?.text).toBe(first?.text);
    expect(second?.hasEnd).toBe(true);
    expect(second?.name).not.toBe(first?.name);
    second?.answer(200);
    world.run(5);
    expect(heard.status).toBe(200);
    expect(records[0]?.attempts).toHaveLength(2);
  });

  it("that may have run and changes something is not retried", () => {
    const { heard } = ask(POST);
    attempts[0]?.fail("upstream_reset", "unknown");
    world.run(1_000);
    expect(attempts).toHaveLength(1);
    expect(heard.error).toMatchObject({ short: "upstream_reset", executed: "unknown" });
    expect(records).toMatchObject([{ outcome: "failed", error: "upstream_reset" }]);
  });

  it("that gets a 503 is retried at another instance if it is safe", () => {
    const { heard } = ask(GET);
    attempts[0]?.answer(503);
    world.run(5);
    attempts[1]?.answer(200);
    world.run(5);
    expect(heard.status).toBe(200);
    const other = ask(POST);
    attempts.at(-1)?.answer(503);
    world.run(5);
    expect(other.heard.status).toBe(503);
  });

  it("waits for a link, and stops waiting when it is canceled", () => {
    isLinked = false;
    const { request } = ask(GET);
    expect(waiting).toBe(1);
    request.cancel(new GrapevineError("canceled", "the client left"));
    expect(waiting).toBe(0);
    expect(records).toMatchObject([{ outcome: "canceled" }]);
  });

  it("fails after a minute of silence", () => {
    const { heard } = ask(POST);
    world.run(70_000);
    expect(heard.error?.short).toBe("idle_timeout");
    expect(attempts[0]?.stream.isClosed).toBe(true);
  });

  it("with a contradictory response fails, and the response is not forwarded", () => {
    const { heard } = ask(POST);
    attempts[0]?.answer(200, FLAG_UNSIZED);
    world.run(5);
    expect(heard).toMatchObject({ status: 0, error: { short: "upstream_invalid" } });
  });

  it("receives trailers as such", () => {
    const { heard } = ask(GET);
    const { stream } = attempts[0] as Attempt;
    const text = "HTTP/1.1 200 OK\r\n\r\n";
    const at = stream.frame();
    memory.set(Buffer.from(text), at);
    stream.send(REPLY | FLAG_UNSIZED, at + text.length, 0);
    stream.sendTrailers(Buffer.from("X-T: 1\r\n"));
    world.run(5);
    expect(heard.isOver).toBe(true);
    expect(records[0]?.responseBytes).toBe(0);
  });

  it("to an external server is refused if egress is denied", () => {
    const { heard } = ask(GET, "outside");
    expect(heard.error?.short).toBe("egress_denied");
  });
});
