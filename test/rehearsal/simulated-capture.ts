/** Captures a simulated mesh with the agents' own code. */
import { ServedRequests } from "../../agent/telemetry/served-requests.ts";
import { decode, encode } from "../../core/codec.ts";
import { CLIENTS } from "../../observe/history.ts";
import { type Profile, readProfile } from "../../observe/profile/contract.ts";
import type { Sent } from "../../observe/profile/join.ts";
import { layoutOf } from "../../observe/profile/summarize.ts";
import { capture } from "../../rehearsal/capture/capture.ts";
import { readMeshText } from "../../rehearsal/files/mesh-file.ts";
import type { ScenarioSpec } from "../../rehearsal/files/scenario-file.ts";
import { inForce } from "../../rehearsal/model/policies.ts";
import type { SimAgent } from "../../sim/node/agent.ts";
import { profileOf } from "../observe/profile/profile-of.ts";
import { play } from "./fixture.ts";

export function captureOf(text: string, scenario: ScenarioSpec = { for: "60s" }) {
  const hosts = new Map<SimAgent, { served: ServedRequests; sent: Sent[] }>();
  const real = play(text, scenario, {
    onJoined(agent) {
      const served = new ServedRequests(() => undefined);
      hosts.set(agent, { served, sent: [] });
      agent.node.gate.watch({ onEnd: (row) => served.add(row, agent.clock.now() - row.startedAt) });
    },
    onRecord(agent, record) {
      hosts.get(agent)?.sent.push({ record, from: record.claimedCaller ?? CLIENTS });
    },
  });
  const profiles = [...hosts].map(([{ clock, host }, { served, sent }]) => {
    const visits = served.visits(clock.wall() - clock.now());
    const own = profileOf(visits, { items: sent, isFull: false }, clock.wall(), 3_600_000);
    const received = readProfile(decode(encode({ ...own, roundTrips: [] }))) as Profile;
    return { ...received, agent: host.name };
  });
  const [first] = hosts.keys();
  const profile = {
    ...layoutOf((first as SimAgent).node.view()),
    profiles,
    silent: [],
    notAsked: [],
  };
  const { policies, spec } = readMeshText(text, "mesh.yaml");
  const captured = capture(profile, inForce(policies, spec.namespace ?? "default"), "key");
  return { ...captured, ...readMeshText(captured.text, "captured.yaml"), profile, real };
}
