/** The methods of a gRPC service or an actor type, with the statuses of the calls that did not succeed. */
import type { MethodRow } from "../../observe/contract.ts";
import { formatShare } from "../../observe/format.ts";
import { Panel, SignalCells } from "./basics.tsx";
import { SIGNAL_COLUMNS, Table } from "./table.tsx";

export function Methods({ methods }: { readonly methods: readonly MethodRow[] }) {
  return (
    <Panel title="Methods">
      <Table label="Methods" columns={["Method", ...SIGNAL_COLUMNS, "Other than OK"]}>
        {methods.map(({ method, signals, endings }) => (
          <tr key={method}>
            <td>{method}</td>
            <SignalCells signals={signals} />
            <td>
              {endings.map(({ ending, share }) => `${ending} ${formatShare(share)}`).join(", ")}
            </td>
          </tr>
        ))}
      </Table>
    </Panel>
  );
}
