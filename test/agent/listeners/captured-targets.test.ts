import { expect, it } from "vitest";
import { CapturedTargets, type CaptureTarget } from "../../../agent/listeners/captured-targets.ts";
import { destinationOf } from "../../../core/outbound/destination.ts";
import type { ServiceKey } from "../../../core/types.ts";
import type { MeshView } from "../../../core/view.ts";
import type { CapturedCall } from "../../../transport/http/listener.ts";
import { instanceView, memberView, meshView } from "../views.ts";

function target(address: string, name: string): CaptureTarget {
  return { address, port: 80, service: `shop/${name}` as ServiceKey, isHttp: true };
}

it("adds, changes and forgets targets, and leaves the others as they are", () => {
  const known = new CapturedTargets();
  const learn = (...targets: CaptureTarget[]) => known.learn({ kind: "captureTargets", targets });
  const find = (host: string) => known.find({ host, port: 80 }, {} as MeshView, false);
  learn(target("FD00:0::1", "stays"), target("10.0.0.2", "old"), target("10.0.0.3", "leaves"));
  const kept = find("fd00::1");
  learn(target("FD00:0::1", "stays"), target("10.0.0.2", "new"), target("10.0.0.4", "comes"));
  expect(find("fd00::1")).toBe(kept);
  expect(
    ["fd00::1", "10.0.0.2", "10.0.0.3", "10.0.0.4"].map((host) => find(host)?.mode.service),
  ).toEqual(["shop/stays", "shop/new", undefined, "shop/comes"]);
});

it("lets open connections follow their address, and tells them when it leads nowhere", () => {
  const known = new CapturedTargets();
  const learn = (...targets: CaptureTarget[]) => known.learn({ kind: "captureTargets", targets });
  const pod = (instance: string) => ({ ...target("10.0.0.2", "db"), instance });
  learn(pod("db-0a"));
  const call = known.find({ host: "10.0.0.2", port: 80 }, {} as MeshView, false) as CapturedCall;
  const seen: unknown[] = [];
  known.watchers.add(() => seen.push(call.isOver ? "over" : "open"));
  const request = () => seen.push(Reflect.get(destinationOf({} as never, call.mode), "instance"));
  request();
  learn(pod("db-0b"));
  request();
  learn();
  expect(seen).toEqual(["db-0a", "db-0b", "over"]);
});

it("gives all connections to a name one call, until its protocol changes", () => {
  const known = new CapturedTargets();
  const service = "default/db" as ServiceKey;
  known.learn({ kind: "captureNames", names: [["198.18.0.2", { service, instance: undefined }]] });
  const find = (protocol: "http" | "tcp") => {
    const instances = [instanceView("db", "db-1", "a", { protocol })];
    return known.find(
      { host: "198.18.0.2", port: 80 },
      meshView({ members: [memberView("a")], instances }),
      false,
    );
  };
  const first = find("http");
  expect(first).toMatchObject({ isHttp: true, mode: { service } });
  expect(find("http")).toBe(first);
  expect(find("tcp")).toMatchObject({ isHttp: false, mode: { service } });
});
