/** `grapevine status`: shows whether the mesh is healthy, and the state of the agent. */
import type { NodeStatus } from "../../agent/api/status.ts";
import { type Definition, usageError, valueFlag } from "../command.ts";
import { formatAge } from "../format.ts";
import { print, warnOfUnheard } from "../output.ts";
import { columns, printable } from "../text-table.ts";
import { formatVerdict } from "../verdict.ts";

/** Earlier releases omit these. */
type Newer = "encryption" | "dataLoop" | "tlsLoop" | "dataThreads";
type StatusShape = Omit<NodeStatus, Newer> & Partial<Pick<NodeStatus, Newer>>;

/** Shown only if there are such members. */
const RARE_STANDINGS = ["revoked", "replaced"];
/** By severity. */
const LEVELS = ["warning", "critical"];

export const command: Definition = {
  summary: "show whether the mesh is healthy, and the state of the agent",
  details:
    "Queries all agents, which takes a second at most. Each finding shows what is wrong, since " +
    "when (UTC), and what to do. With --fail-on, the exit code is 1 if the verdict has " +
    "that level or above: through a finding, or through the errors that clients see.",
  flags: [
    valueFlag("fail-on", "LEVEL", `exit with 1 on findings of this level: ${LEVELS.join(", ")}`, {
      complete: LEVELS,
    }),
  ],
  examples: ["grapevine status", "grapevine status --fail-on critical", "grapevine status --json"],
  async run(call) {
    const failOn = call.values.one("fail-on");
    if (failOn !== undefined && !LEVELS.includes(failOn)) {
      throw usageError(`--fail-on: expects ${LEVELS.join(" or ")}, not "${failOn}"`);
    }
    const agent = call.agent();
    const status: StatusShape = await agent.get("/v1/status");
    // An agent that has not been restarted since an upgrade may not know the path.
    const asked = agent.get("/v1/mesh/verdict").catch(() => undefined);
    const mesh = await asked;
    const { terminal } = call;
    warnOfUnheard(call, mesh?.unheard, "the verdict lacks their reports");
    print(call, mesh === undefined ? status : { ...status, mesh }, () => {
      const verdict = mesh === undefined ? "" : `${formatVerdict(mesh, terminal)}\n`;
      const own = rows(status).map((row) => row.map(printable));
      return `${verdict}${columns(own, terminal.columns)}\n`;
    });
    const isFailure =
      failOn !== undefined && LEVELS.indexOf(mesh?.level ?? "ok") >= LEVELS.indexOf(failOn);
    return isFailure ? 1 : 0;
  },
};

function rows(status: StatusShape): string[][] {
  // An agent that has not been restarted since an upgrade may omit newer fields.
  const { addresses, members, certificateExpiresAt, reasons = [], maintenance = [] } = status;
  const {
    vip = { block: "off", problems: [] },
    encryption,
    dataLoop,
    tlsLoop,
    dataThreads,
  } = status;
  const hasExpired = Date.parse(certificateExpiresAt) <= Date.now();
  const notReady = ["not ready", ...reasons].join(": ");
  const { advertised, unreached = [] } = status;
  const ready = unreached.length === 0 ? "ready" : "ready, but its peers cannot reach it";
  const state = status.draining ? "leaving" : status.ready ? ready : notReady;
  const counts = Object.entries(members)
    .filter(([word, count]) => count > 0 || !RARE_STANDINGS.includes(word))
    .map(([word, count]) => `${count} ${word}`);
  return [
    [
      "agent",
      `${status.name} (pid ${status.pid}, up ${formatAge(status.uptimeMs)}, version ${status.version})`,
    ],
    ["id", status.id],
    ["state", state],
    ...unreached.flatMap(({ address, from, why, remedy }) => [
      ["unreachable", `at ${address} from ${from}: ${why}`],
      ["", remedy],
    ]),
    ...maintenance.map(({ service, instance, reason }) => {
      const what = service === null ? "this host" : `${service}/${instance}`;
      return ["maintenance", reason === "" ? what : `${what}: ${reason}`];
    }),
    ["members", counts.join(", ")],
    ["services", String(status.services)],
    ["links", String(status.links)],
    ["certificate", `${hasExpired ? "expired at" : "valid until"} ${certificateExpiresAt}`],
    ...trustRows(status),
    ...(status.zone === "" ? [] : [["zone", status.zone]]),
    ...(status.region === "" ? [] : [["region", status.region]]),
    ...Object.entries(addresses),
    ...(advertised === undefined ||
    (advertised.bind === addresses.bind && advertised.link === addresses.link)
      ? []
      : [["advertised", `${advertised.bind}, link ${advertised.link}`]]),
    ["vip", vip.block],
    ...vip.problems.map((problem) => ["", problem]),
    ...(status.closedPorts ?? []).map(({ of, problem }) => ["not open", `${of}: ${problem}`]),
    ...(encryption?.library === "portable"
      ? [["encryption", `slower, because libsodium cannot be loaded: ${encryption.problem}`]]
      : []),
    ...(dataLoop === undefined || dataLoop.problem === ""
      ? []
      : [["data loop", `${dataLoop.loop}, because epoll cannot be used: ${dataLoop.problem}`]]),
    ...(tlsLoop === undefined || tlsLoop.problem === ""
      ? []
      : [["TLS", `slower, because OpenSSL cannot be called directly: ${tlsLoop.problem}`]]),
    ...(dataThreads === undefined || dataThreads.wanted === 0
      ? []
      : [["data threads", describeThreads(dataThreads)]]),
  ];
}

/** Only what goes beyond one root that signs everything. */
function trustRows({ trust }: StatusShape): string[][] {
  if (trust === undefined) return [];
  const { roots, signedBy, issuers, problem } = trust;
  const counted = roots.map(({ root, superseded, members }) => {
    return [
      superseded ? "old root" : "root",
      `${root}: ${members} ${members === 1 ? "member" : "members"}`,
    ];
  });
  return [
    ...(signedBy === null ? [] : [["", `signed by the issuer ${signedBy}`]]),
    ...(problem === "" ? [] : [["", `not renewed: ${problem}`]]),
    ...(signedBy === null && issuers.length === 0
      ? []
      : [["issuers", issuers.join(", ") || "none is up"]]),
    ...(roots.length > 1 ? counted : []),
  ];
}

function describeThreads({
  running,
  wanted,
  restarts,
  problem,
}: NodeStatus["dataThreads"]): string {
  return [
    running === wanted ? String(running) : `${running} of ${wanted} running`,
    ...(restarts === 0 ? [] : [`${restarts} have crashed and were replaced: see the log`]),
    ...(problem === "" ? [] : [`no more, because ${problem}`]),
  ].join("; ");
}
