/** Faults in words, for people who do not know the simulator. Nodes are given by name. */

export type StoreTrouble = "down" | "loses answers" | "late";

export type NamedFault = { readonly nodes: readonly string[]; readonly forMs: number } & (
  | { readonly kind: "crash"; readonly how: "kill" | "power" }
  | { readonly kind: "restart" }
  | { readonly kind: "freeze" }
  /** Between `nodes` and all others. */
  | { readonly kind: "partition"; readonly oneWay: boolean }
  /** Without nodes, it affects all. */
  | { readonly kind: "store"; readonly how: StoreTrouble }
);

/** "n1 is killed, and starts again after 2.5 s". */
export function describeFault(fault: NamedFault): string {
  const who = listed(fault.nodes);
  const time = describeDuration(fault.forMs);
  const verb = (one: string, several: string) => (fault.nodes.length === 1 ? one : several);
  const again = `and ${verb("starts", "start")} again after ${time}`;
  switch (fault.kind) {
    case "crash":
      return fault.how === "kill"
        ? `${who} ${verb("is", "are")} killed, ${again}`
        : `${who} ${verb("loses", "lose")} power, ${again}`;
    case "restart":
      return `${who} ${verb("leaves", "leave")} gracefully, ${again}`;
    case "freeze":
      return `${who} ${verb("freezes", "freeze")} for ${time}`;
    case "partition":
      return fault.oneWay
        ? `packets from ${who} to the other nodes are lost for ${time}`
        : `${who} ${verb("is", "are")} cut off from the other nodes for ${time}`;
    case "store":
      return `${storePhrase(fault.how, who || "all nodes")} for ${time}`;
  }
}

/** "250 ms" or "2.5 s". */
export function describeDuration(ms: number): string {
  return ms < 1_000 ? `${Math.round(ms)} ms` : `${Math.round(ms / 100) / 10} s`;
}

function storePhrase(how: StoreTrouble, who: string): string {
  if (how === "down") return `the store refuses connections from ${who}`;
  if (how === "late") return `some requests from ${who} reach the store seconds late`;
  return `some answers of the store to ${who} are lost`;
}

function listed(names: readonly string[]): string {
  return names.length < 2 ? names.join("") : `${names.slice(0, -1).join(", ")} and ${names.at(-1)}`;
}
