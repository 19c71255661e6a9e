/** The methods of a gRPC service or an actor type, with the statuses of the calls that did not succeed. */
import type { MethodRow } from "../../observe/contract.ts";
import { formatShare } from "../../observe/format.ts";
import { Panel, Scroll, SignalCells } from "./basics.tsx";

export function Methods({ methods }: { readonly methods: readonly MethodRow[] }) {
  return (
    <Panel title="Methods">
      <Scroll label="Methods">
        <table>
          <thead>
            <tr>
              <th>Method</th>
              {["Rate", "Errors", "p50", "p99"].map((title) => (
                <th key={title} class="number">
                  {title}
                </th>
              ))}
              <th>Other than OK</th>
            </tr>
          </thead>
          <tbody>
            {methods.map(({ method, signals, endings }) => (
              <tr key={method}>
                <td>{method}</td>
                <SignalCells signals={signals} />
                <td>
                  {endings.map(({ ending, share }) => `${ending} ${formatShare(share)}`).join(", ")}
                </td>
              </tr>
            ))}
          </tbody>
        </table>
      </Scroll>
    </Panel>
  );
}
