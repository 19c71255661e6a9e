import { describe, expect, onTestFinished, test, vi } from "vitest";
import { type FollowOptions, follow, type Watched } from "../../../transport/kubernetes/follow.ts";
import { inCluster } from "../../../transport/kubernetes/server.ts";
import { until } from "../../support/polling.ts";
import { json, type Step, scriptedServer } from "./scripted-server.ts";

const PODS = "/api/v1/pods";
const pod = (name: string, resourceVersion = "1") => ({ metadata: { name, resourceVersion } });
const page = (resourceVersion: string, names: string[], next = "") =>
  json({ metadata: { resourceVersion, continue: next }, items: names.map((name) => pod(name)) });
const line = (type: string, object: object) => `${JSON.stringify({ type, object })}\n`;
const events =
  (...lines: string[]): Step =>
  (response) =>
    response.end(lines.join(""));
const hangs: Step = (response) => response.flushHeaders();

async function following(
  steps: Step[],
  options: Partial<FollowOptions<Watched>> = {},
  paths = [PODS],
) {
  const server = await scriptedServer(...steps);
  const [seen, problems] = [[] as string[], [] as string[]];
  const stop = new AbortController();
  const ended = follow<Watched>(server.api, paths, {
    signal: stop.signal,
    onChange: (items) => seen.push(items.map(({ metadata }) => metadata.name).join()),
    onProblem: (problem) => problems.push(problem),
    ...options,
  });
  onTestFinished(() => {
    stop.abort();
    return ended;
  });
  const whenAsked = () => until(() => expect(server.asked).toHaveLength(steps.length));
  return { ...server, seen, problems, whenAsked };
}

describe("requests", () => {
  test("need a pod's variables", () => {
    expect(() => inCluster({})).toThrow("run the agent in a pod");
  });

  test("fail with the server's status and message", async () => {
    const proxy: Step = (response) => response.writeHead(502).end("<h1>Bad Gateway</h1>");
    const { api } = await scriptedServer(json({ message: "no" }, 403), proxy, json({}, 404));
    await expect(api.get(PODS)).rejects.toThrow(`GET ${PODS}: 403 no`);
    await expect(api.get(PODS)).rejects.toMatchObject({ status: 502 });
    expect(await api.find(PODS)).toBeUndefined();
  });

  test("are repeated after 429, up to a limit", async () => {
    const busy = json({}, 429, { "retry-after": "0" });
    const last = json({}, 429, { "retry-after": "7" });
    const { api } = await scriptedServer(busy, json({ a: 1 }), busy, busy, busy, busy, last);
    expect(await api.create(PODS, {})).toEqual({ a: 1 });
    await expect(api.get(PODS)).rejects.toMatchObject({ status: 429, retryAfterMs: 7_000 });
  });

  test("use a rotated token and authority, and trust no other", async () => {
    const { api, asked, rotateServer, rotateAccount } = await scriptedServer(json({}), json({}));
    await api.get(PODS);
    rotateServer();
    await expect(api.get(PODS)).rejects.toMatchObject({ status: 0 });
    await expect(api.get(PODS)).rejects.toThrow("self-signed");
    rotateAccount();
    await api.get(PODS);
    expect(asked.map((each) => each["authorization"])).toEqual(["Bearer first", "Bearer second"]);
  });
});

describe("a followed collection", () => {
  test("appears only once all pages are read", async () => {
    const steps = [page("5", ["a"], "x&y"), page("5", [], "z"), page("5", ["b"]), hangs];
    const { asked, seen, whenAsked } = await following(steps, { labelSelector: "app=web" });
    await whenAsked();
    expect(seen).toEqual(["a,b"]);
    expect(asked.map((each) => each["continue"])).toEqual([undefined, "x&y", "z", undefined]);
    expect(asked[3]).toMatchObject({ resourceVersion: "5", labelSelector: "app=web" });
  });

  test("starts over, in one page, if the snapshot expires between pages", async () => {
    const steps = [page("5", ["stale"], "x"), json({}, 410), page("9", ["b"]), hangs];
    const { asked, seen, whenAsked } = await following(steps);
    await whenAsked();
    expect(seen).toEqual(["b"]);
    expect(asked[2]).not.toHaveProperty("limit");
  });

  test("resumes at the last bookmark, and ignores an event that was cut off", async () => {
    const changes = [line("ADDED", pod("b", "6")), line("DELETED", pod("a", "7"))];
    const watch = events(...changes, line("BOOKMARK", pod("", "40")), '{"type":"ADD');
    const { asked, seen, problems, whenAsked } = await following([page("5", ["a"]), watch, hangs]);
    await whenAsked();
    expect([seen.at(-1), problems]).toEqual(["b", []]);
    expect(asked[2]).toMatchObject({ resourceVersion: "40", allowWatchBookmarks: "true" });
  });

  test.each([
    ["410 as an event", events(line("ERROR", { code: 410 }))],
    ["410 as a status", json({}, 410)],
    ["a version that is too new", json({}, 504)],
    ["a malformed event", events("nonsense\n")],
  ])("is listed again after %s", async (_, failure) => {
    const { seen, whenAsked } = await following([
      page("5", ["a"]),
      failure,
      page("9", ["b"]),
      hangs,
    ]);
    await whenAsked();
    expect(seen).toEqual(["a", "b"]);
  });

  test("keeps its objects through an outage, and reports both ends of it", async () => {
    const steps = [
      page("5", ["a"]),
      json({ message: "slow down" }, 429, { "retry-after": "0" }),
      hangs,
    ];
    const { seen, problems } = await following(steps);
    await until(() => expect(problems).toEqual([`GET ${PODS}: 429 slow down`, ""]));
    expect(seen).toEqual(["a"]);
  });

  test("replaces a watch that has ended silently", async () => {
    const steps = [page("5", ["a"]), hangs, events(line("ADDED", pod("b", "6")))];
    const { seen } = await following(steps, { watchMs: 400 });
    await until(() => expect(seen).toEqual(["a", "a,b"]));
  });

  test("does not take a kind for absent when one of its versions is retired", async () => {
    const steps = [page("5", ["a"]), json({}, 404), json({}, 404), page("6", ["a"]), hangs];
    const onAbsent = vi.fn();
    const { seen, whenAsked } = await following(steps, { onAbsent }, ["/apis/x/v1", "/apis/x/v2"]);
    await whenAsked();
    expect([seen, onAbsent.mock.calls]).toEqual([["a", "a"], []]);
  });

  test("waits for a kind that is not installed", async () => {
    const steps = [json({}, 404), page("5", ["a"]), hangs];
    const onAbsent = vi.fn();
    const { seen, problems, whenAsked } = await following(steps, { onAbsent });
    await whenAsked();
    expect([seen, problems]).toEqual([["a"], []]);
    expect(onAbsent).toHaveBeenCalledOnce();
  });
});
