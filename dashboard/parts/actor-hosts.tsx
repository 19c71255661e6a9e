/** The processes that host an actor type, and how their store serves them. */
import type { ActorHostRow } from "../../observe/contract.ts";
import { formatDuration } from "../../observe/format.ts";
import { Panel, State } from "./basics.tsx";
import { numeric, Table } from "./table.tsx";

export function ActorHosts({ hosts }: { readonly hosts: readonly ActorHostRow[] }) {
  const isDurable = hosts.some(({ dueMs }) => dueMs !== null);
  const titles = isDurable ? ["Commit, p50", "Conflicts", "Oldest due message"] : [];
  return (
    <Panel title="Hosts" aside="in the last 30 s">
      <Table label="Hosts" columns={["Host", "State", ...numeric("Active", "Stuck", ...titles)]}>
        {hosts.map((host) => (
          <Host key={`${host.instance} ${host.agent}`} host={host} isDurable={isDurable} />
        ))}
      </Table>
    </Panel>
  );
}

function Host({ host, isDurable }: { readonly host: ActorHostRow; readonly isDurable: boolean }) {
  const { instance, agent, address, state, storeError, stuck, dueMs } = host;
  const level = state === "maintenance" ? "warning" : state === "passing" ? "ok" : "critical";
  return (
    <tr>
      <td>
        <b>{instance}</b> <span class="quiet">{[agent, address].filter(Boolean).join(" · ")}</span>
      </td>
      <td>
        <State level={storeError === "" ? level : "critical"} text={storeError || state} />
      </td>
      <td class="number">{host.activations ?? "–"}</td>
      <td class={stuck > 0 ? "number warning" : "number"}>{stuck}</td>
      {isDurable && (
        <>
          <td class="number">{formatDuration(host.commitMs)}</td>
          <td class="number">{host.conflicts}</td>
          <td class="number">{dueMs === 0 ? "none" : formatDuration(dueMs)}</td>
        </>
      )}
    </tr>
  );
}
