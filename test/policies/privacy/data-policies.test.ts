import { describe, expect, it, vi } from "vitest";
import type { DecisionRecord, Draft } from "../../../core/record.ts";
import { redactRecord } from "../../../core/redaction.ts";
import type { NodeId, ServiceKey } from "../../../core/types.ts";
import type { MeshView } from "../../../core/view.ts";
import type { Condition } from "../../../policies/documents/condition.ts";
import { PolicyIndex } from "../../../policies/documents/policy-index.ts";
import { problemsOf } from "../../../policies/kinds.ts";
import { Residency } from "../../../policies/privacy/residency.ts";
import { instancesShutOut } from "../../../policies/privacy/status.ts";
import { statusOf } from "../../../policies/status.ts";
import { storedFormatOf } from "../../../policies/stored-format.ts";
import { decisionRecord } from "../../agent/telemetry/record.ts";
import { instanceView, memberView, meshView } from "../../agent/views.ts";
import { Mesh } from "../../core/proxy-mesh.ts";
import { dataPolicies, dataPolicy } from "./fixture.ts";

const WEB = "default/web" as ServiceKey;
const EU = dataPolicy({ regions: ["eu-*"] });

function redacted(fields: Partial<DecisionRecord>, ...specs: object[]): DecisionRecord {
  const policies = dataPolicies(specs.map((spec, at) => dataPolicy(spec, `p${at}`)));
  const record: Draft<DecisionRecord> = decisionRecord(fields);
  redactRecord(record, policies.rulesOf(WEB) ?? expect.unreachable(), policies);
  return record;
}

describe("a record", () => {
  it.each([
    ["203.0.113.9:4000", "203.0.113.0/24"],
    ["[::ffff:203.0.113.9]:4000", "203.0.113.0/24"],
    ["[2001:db8:7:8::1]:4000", "2001:db8:7::/48"],
    ["[2001::7]:4000", "2001:0:0::/48"],
    ["[fe80::1%eth0]:4000", "fe80:0:0::/48"],
    ["127.0.0.1:4000", "127.0.0.1:4000"],
    ["anything else", "hidden"],
  ])("masks %s as %s", (remote, masked) => {
    expect(redacted({ remote }, {}).remote).toBe(masked);
  });

  it("follows the strictest of several policies, with the templates of all", () => {
    const fields = { remote: "203.0.113.9:4000", path: "/b/7" };
    const full = { clientAddresses: "Full", paths: ["/b/{id}"] };
    expect(redacted(fields, full).remote).toBe(fields.remote);
    expect(redacted(fields, { clientAddresses: "Hidden" }, full)).toMatchObject({
      remote: "hidden",
      path: "/b/{id}",
      dataPolicy: "default/p0, default/p1",
    });
  });

  it("keeps the method of a gRPC call only if a server has answered it", () => {
    const [attempt] = decisionRecord({}).attempts;
    const pathAfter = (grpcStatus: number, sent: number | null) => {
      const attempts = [{ ...attempt, grpcStatus: sent }] as DecisionRecord["attempts"];
      return redacted({ path: "/shop.Users/Get", grpcStatus, attempts }, {}).path;
    };
    expect([pathAfter(0, 0), pathAfter(12, 12), pathAfter(7, null)]).toEqual([
      "/shop.Users/Get",
      "/…",
      "/…",
    ]);
  });
});

it.each([
  { paths: ["users/{id}"] },
  { paths: ["/users/{id}.json"] },
  { paths: ["/*/orders"] },
  { paths: ["/a?b=1"] },
  { paths: ["/users/:id"] },
  { egress: { removeHeaders: ["x-user-*"] } },
  { regions: [] },
  { regions: null },
  { egress: { removeHeaders: ["Host"] } },
  { dryRun: true },
])("refuses %j", (spec) => {
  expect(problemsOf(dataPolicy(spec).object)).not.toEqual([]);
});

it("keeps releases that would ignore it from opening the data directory", () => {
  expect(storedFormatOf([EU]).format).toBe(3);
});

describe("regions", () => {
  /** `believed`: the regions in the caller's view. `certified`: those that the receiver finds. */
  function answerWith(believed: Record<string, string>, certified: Record<string, string>) {
    const privacy = dataPolicies([EU], () => mesh.view);
    const receiver = new Residency(privacy, "b" as NodeId, (agent) => certified[agent] ?? "");
    let reached = false;
    const mesh: Mesh = new Mesh(
      1,
      { [WEB]: "http" },
      (socket) => {
        reached = true;
        socket.onData = () =>
          socket.write(Buffer.from("HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n"));
      },
      [receiver],
    );
    mesh.keepRemoteInstances();
    const members = [...mesh.view.members].map(
      ([id, member]) =>
        [id, { ...member, region: "eu-1", certifiedRegion: believed[id] ?? "" }] as const,
    );
    mesh.view = { ...mesh.view, members: new Map(members) } as MeshView;
    Object.assign(mesh.requests.options, { privacy });
    mesh.http().write(Buffer.from("GET / HTTP/1.1\r\nHost: web.mesh\r\n\r\n"));
    mesh.run(5_000);
    const [record] = mesh.records;
    return [record?.error ?? record?.status, (record?.attempts.length ?? 0) > 0, reached];
  }
  const inside = { a: "eu-1", b: "eu-2" };

  it("are checked by the caller before anything is sent", () => {
    expect(answerWith(inside, inside)).toEqual([200, true, true]);
    expect(answerWith({ a: "eu-1", b: "us-1" }, inside)).toEqual(["no_instance", false, false]);
    expect(answerWith({ a: "eu-1" }, inside)).toEqual(["no_instance", false, false]);
    expect(answerWith({ b: "eu-1" }, inside)).toEqual(["access_denied", false, false]);
  });

  it("are checked again by the receiver", () => {
    expect(answerWith(inside, { a: "us-1", b: "eu-1" })).toEqual(["access_denied", true, false]);
    expect(answerWith(inside, { a: "eu-1" })).toEqual(["no_instance", true, false]);
  });

  it("do not include a host without one, even as *", () => {
    expect(
      dataPolicies([dataPolicy({ regions: ["*"] })])
        .rulesOf(WEB)
        ?.excluding(""),
    ).toBeDefined();
  });
});

it("names the agents that ignore it, and the instances that it shuts out", () => {
  const current = { kinds: "DataPolicy", certifiedRegion: "eu-1" };
  const members = [
    memberView("new", current),
    memberView("old"),
    memberView("gone", { state: "left" }),
    memberView("far", { ...current, certifiedRegion: "us-1" }),
  ];
  const instances = ["new", "far"].map((agent) => instanceView("web", `web-${agent}`, agent));
  const view = meshView({ members, instances });
  expect(instancesShutOut(EU, meshView({ members }), [])).toEqual([]);
  const facts = { view, ports: () => [80], hostsOf: vi.fn(), excludedFrom: () => [] };
  const conditions = statusOf(EU, [], new PolicyIndex([]), facts)["conditions"] as Condition[];
  expect(conditions.map(({ reason, message }) => `${reason}:${message.split(":").at(-1)}`)).toEqual(
    ["Accepted:", "UnknownToAgents: old", "InstancesOutside: default/web/web-far on far"],
  );
});
