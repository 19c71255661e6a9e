/** `explain --host`: shows how the routes in force would handle a request, without sending it. */
import type { SupposedDecision } from "../agent/policies/preview.ts";
import { type Call, type Flag, usageError } from "./command.ts";
import { print } from "./output.ts";
import { printable } from "./text-table.ts";

export const SUPPOSED_FLAGS: readonly Flag[] = [
  {
    name: "host",
    kind: "one",
    placeholder: "HOST",
    summary: "suppose a request to this service, such as web.shop.mesh",
  },
  { name: "path", kind: "one", placeholder: "PATH", summary: "with this path", fallback: "/" },
  { name: "method", kind: "one", placeholder: "METHOD", summary: "method", fallback: "GET" },
  { name: "header", kind: "many", placeholder: "NAME:VALUE", summary: "with this header" },
  {
    name: "from",
    kind: "one",
    placeholder: "NAMESPACE",
    summary: "namespace of the caller; the agent's by default",
  },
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
