/** `explain --host`: shows how the routes in force would handle a request, without sending it. */
import type { SupposedDecision } from "../agent/policies/preview.ts";
import { type Call, type Flag, repeatedFlag, usageError, valueFlag } from "./command.ts";
import { print } from "./output.ts";
import { printable } from "./text-table.ts";

export const SUPPOSED_FLAGS: readonly Flag[] = [
  valueFlag("host", "HOST", "suppose a request to this service, such as web.shop.mesh"),
  valueFlag("path", "PATH", "with this path", { fallback: "/" }),
  valueFlag("method", "METHOD", "method", { fallback: "GET" }),
  repeatedFlag("header", "NAME:VALUE", "with this header"),
  valueFlag("from", "NAMESPACE", "namespace of the caller; the agent's by default"),
];

export async function explainSupposed(call: Call): Promise<number> {
  const { values } = call;
  const headers: Record<string, string> = {};
  for (const text of values.many("header")) {
    const colon = text.indexOf(":");
    if (colon < 1) throw usageError(`--header: expects NAME:VALUE, not "${text}"`);
    headers[text.slice(0, colon).trim()] = text.slice(colon + 1).trim();
  }
  const body = {
    host: values.one("host"),
    path: values.one("path"),
    method: values.one("method"),
    from: values.one("from"),
    headers,
  };
  const decision = await call.agent().request("POST", "/v1/explain", {
    body,
  });
  return print(call, decision, () => describe(decision));
}

function describe({ service, port, route, nearMiss, missing }: SupposedDecision): string {
  const failures = missing.map((each) => `fails at ${each}: no agent offers it`);
  if (route === null) {
    return `${failures[0] ?? `goes to ${service} port ${port}: no route applies`}\n`;
  }
  const { rule, outcome, nextBest, why } = route;
  const lines = [
    rule === null ? outcome : `${outcome}, by ${rule}`,
    ...failures,
    ...(nextBest === null ? [] : [`before ${nextBest}: ${why}`]),
    ...(nearMiss ? [`not ${nearMiss.rule}: ${nearMiss.why}`] : []),
  ];
  return lines.map((line) => `${printable(line)}\n`).join("");
}
