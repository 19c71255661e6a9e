/** The dashboard as served by an agent, with the data of a simulated mesh. */
import { requestRoutes, watchRoutes } from "../../agent/api/mesh-routes.ts";
import { policyPageRoutes } from "../../agent/api/policy-routes.ts";
import { answerReadOnly } from "../../agent/api/read-only.ts";
import { type AdminListener, createAdminListener } from "../../agent/telemetry/admin.ts";
import { MetricsRegistry } from "../../agent/telemetry/metrics.ts";
import type { PolicyDetail } from "../../observe/contract.ts";
import { detailOf, rowsOf } from "../../observe/trace.ts";
import { failedRequest } from "../observe/sightings.ts";
import { SimulatedMesh, type SimulatedService } from "../observe/simulated-mesh.ts";

const SIGNATURE = {
  revision: 2,
  hash: "b".repeat(32),
  signer: "bob",
  signedAt: "2027-01-15T08:00:00Z",
  signerRevoked: true,
  acceptedBy: "fra-1",
  acceptedAt: "2027-01-15T08:00:00Z",
};
const POLICY: PolicyDetail = {
  kind: "HTTPRoute",
  namespace: "default",
  name: "cart",
  dryRun: false,
  problems: ["BackendNotFound: no agent offers default/cart-v2"],
  signature: SIGNATURE,
  services: ["default/cart"],
  rules: [
    {
      rule: "rule 1",
      text: "cart 100%",
      signals: { rate: 9, errors: 0.4, p50: 3, p99: 8 },
      today: null,
    },
  ],
  uncounted: [],
  versions: [
    { ...SIGNATURE, change: "changed", state: "current", replaces: "a".repeat(32) },
    {
      ...SIGNATURE,
      revision: 1,
      hash: "a".repeat(32),
      change: "created",
      state: "replaced",
      replaces: null,
    },
  ],
};

export function serveDashboard(mesh: SimulatedMesh): Promise<AdminListener> {
  const failed = failedRequest([0, 0, 0], [0, 0, 0], Date.now() - 20_000);
  const requests = {
    list: async () => ({
      rows: rowsOf(failed, 10),
      observed: ["shop/*"],
      silent: [],
      notAsked: [],
    }),
    detail: async () => ({ detail: detailOf(failed), silent: [], notAsked: [] }),
  };
  const routes = [
    ...requestRoutes(requests, () => mesh.nowMs),
    ...policyPageRoutes({ rows: () => [POLICY], detail: async () => POLICY }),
    ...watchRoutes({ answers: async (at) => mesh.answers(at) }),
  ];
  return createAdminListener({
    host: "127.0.0.1",
    port: 0,
    registry: new MetricsRegistry(),
    readiness: () => ({ ready: true, reasons: [] }),
    dashboard: {
      ask: (url) => answerReadOnly(routes, url, true),
      open: () => undefined,
    },
  });
}

const ZONES = ["fra", "ams", "lon", "nyc"];
const SHOP = ["web", "cart", "catalog", "search", "inventory", "payments"];

/** One shop per team on many nodes; all requests come from clients of the first team. */
export function largeMesh(nodes: number, services: number): SimulatedMesh {
  const names = Array.from({ length: nodes }, (_, at) => `${ZONES[at % ZONES.length]}-${at + 1}`);
  const all = Array.from({ length: services }, (_, at): SimulatedService => {
    const team = Math.floor(at / SHOP.length);
    const place = at % SHOP.length;
    const nameOf = (index: number) =>
      (team === 0 ? SHOP[index] : `${SHOP[index]}-${team}`) as string;
    const calls = [[1, 2], [4, 5], [3]][place] ?? [];
    const hosts = Array.from({ length: 3 }, (_, copy) => names[(at * 3 + copy) % nodes] as string);
    const hasAll = calls.every((index) => team * SHOP.length + index < services);
    return { name: nameOf(place), nodes: hosts, calls: hasAll ? calls.map(nameOf) : [] };
  });
  return new SimulatedMesh(names, all);
}
