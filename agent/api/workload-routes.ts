/** Routes of the local API for workloads, the identities of programs on this host. */

import type { Workloads } from "../identity/workloads.ts";
import { type Route, readServiceKey, route } from "./route.ts";

/** `proxyAddress` returns HOST:PORT, or "off". */
export function workloadRoutes(workloads: Workloads, proxyAddress: () => string): Route[] {
  const list = () => workloads.list().map((workload) => ({ workload }));
  return [
    route("GET /v1/workloads", list, { isPrivate: true }),
    route("PUT /v1/workloads/*/*", async ({ params }) => {
      const workload = readServiceKey(params);
      const { user, password } = await workloads.add(workload);
      const proxy = proxyAddress();
      return { workload, proxy: proxy === "off" ? null : `http://${user}:${password}@${proxy}` };
    }),
    route("DELETE /v1/workloads/*/*", async ({ params }) => {
      const workload = readServiceKey(params);
      await workloads.remove(workload);
      return { workload };
    }),
  ];
}
