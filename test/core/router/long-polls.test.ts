import { expect, it } from "vitest";
import { ORDERS, route, routing, to } from "../../policies/routes/fixture.ts";
import { front, instance, meshView } from "./fakes.ts";
import { RouterFixture } from "./router-fixture.ts";

const destination = { kind: "mesh", service: ORDERS, instance: undefined, port: 80 } as const;

it.each([
  [{ request: "0s" }, []],
  [{ backendRequest: "0s" }, []],
  [{ request: "0s", backendRequest: "90s" }, ["error deadline_exceeded"]],
  [{ request: "90s", backendRequest: "0s" }, ["error deadline_exceeded"]],
  [{}, ["error idle_timeout"]],
])("an hour of silence under the timeouts %j gives %j", (timeouts, lines) => {
  const mesh = new RouterFixture(meshView([instance("a", "on-a", { service: ORDERS })]));
  mesh.routing = routing(route([{ ...to("orders"), timeouts }]));
  const { observer } = mesh.open(front({ method: "POST" }, { destination }));
  mesh.clock.advance(3_600_000);
  expect(observer.lines).toEqual(lines);
});

it("stops hedging a service whose polls are cut off before any is answered", () => {
  const mesh = new RouterFixture(meshView(["a", "b"].map((id) => instance(id, `on-${id}`))));
  const attemptsOfOnePoll = () => {
    const before = mesh.backends.attempts.length;
    const { observer } = mesh.open(front());
    mesh.clock.advance(70_000);
    expect(observer.lines).toEqual(["error idle_timeout"]);
    return mesh.backends.attempts.length - before;
  };
  expect(attemptsOfOnePoll()).toBe(2);
  for (let poll = 0; poll < 5; poll += 1) attemptsOfOnePoll();
  expect(attemptsOfOnePoll()).toBe(1);
});
