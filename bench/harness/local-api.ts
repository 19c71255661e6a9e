/** Calls an agent's local API, and throws if it refuses. */
import { type AgentProcess, request } from "../../test/support/fleet.ts";

export async function callApi(
  { socket }: AgentProcess,
  method: string,
  path: string,
  value?: object,
): Promise<unknown> {
  const body = value === undefined ? "" : JSON.stringify(value);
  // Node does not frame the body of a DELETE by itself.
  const headers = { "content-type": "application/json", "content-length": Buffer.byteLength(body) };
  const { status, text } = await request({ socketPath: socket, method, path, headers, body });
  if (status >= 400) throw new Error(`${method} ${path}: ${text.slice(0, 500)}`);
  return text === "" ? undefined : JSON.parse(text);
}
