/** The checks of `grapevine check` on this host: each reports what it found and how to fix it. */
import { lookup } from "node:dns/promises";
import type { NodeStatus } from "../agent/api/status.ts";
import { MESH_DOMAIN } from "../core/names.ts";
import type { NodeRow } from "../observe/contract.ts";
import { formatDuration, plural } from "../observe/format.ts";
import { dial } from "./dial.ts";

export interface HostCheck {
  readonly ok: boolean;
  readonly name: string;
  readonly found: string;
  /** "" if there is nothing to do. */
  readonly fix: string;
}

const DAY_MS = 86_400_000;
const CERTIFICATE_DAYS_MIN = 7;
/** A larger offset breaks certificates and timestamps. */
const CLOCK_OFF_MS_MAX = 1_000;
const DELAY_MS_MAX = 1_500;
const DESCRIPTORS_SHARE_MAX = 0.8;

export async function checkHost(
  status: NodeStatus,
  nodes: readonly NodeRow[],
  services: readonly string[],
): Promise<HostCheck[]> {
  const own = nodes.find(({ name }) => name === status.name);
  const listeners = await checkListeners(status);
  const names = await checkNames(status, services);
  return [
    checkAgent(status, own),
    checkIdentity(status),
    checkClock(status, nodes),
    listeners,
    ...checkDescriptors(own),
    ...names,
  ];
}

function checkAgent({ version, ready, reasons }: NodeStatus, own: NodeRow | undefined): HostCheck {
  const name = "agent";
  if (!ready) {
    const found = `${version}, not ready: ${reasons.join(", ")}`;
    return { ok: false, name, found, fix: "`grapevine monitor` shows what it is waiting for" };
  }
  const delayMs = own?.delayMs ?? 0;
  const found = `${version}, ready, starved of CPU for ${formatDuration(delayMs)} of the last 30 s`;
  const fix = "find out what is using the CPU, or reserve CPU for the agent";
  return delayMs > DELAY_MS_MAX
    ? { ok: false, name, found, fix }
    : { ok: true, name, found, fix: "" };
}

function checkIdentity({ name, certificateExpiresAt, trust }: NodeStatus): HostCheck {
  const leftMs = Date.parse(certificateExpiresAt) - Date.now();
  const days = Math.floor(leftMs / DAY_MS);
  if (trust !== undefined && leftMs > 0 && (trust.signedBy !== null || trust.problem !== "")) {
    const problem =
      trust.issuers.length === 0 && trust.signedBy !== null ? "no issuer is up" : trust.problem;
    const found = `${name}, valid for ${formatDuration(leftMs)}; ${problem || "issuers renew it"}`;
    return { ok: problem === "", name: "identity", found, fix: problem && "grapevine status" };
  }
  const found =
    days < 0
      ? `${name}, expired on ${certificateExpiresAt}`
      : `${name}, valid for ${plural(days, "day")}`;
  const isValid = days >= CERTIFICATE_DAYS_MIN;
  const renewal = trust?.signedBy
    ? "start an issuer, and this agent with a valid --invite"
    : `grapevine ca renew --name ${name} -o ${name}.crt, then here: grapevine identity install ${name}.crt`;
  const fix = isValid ? "" : renewal;
  return { ok: isValid, name: "identity", found, fix };
}

/** Against the median of the others: most clocks are right. */
function checkClock({ name: own }: NodeStatus, nodes: readonly NodeRow[]): HostCheck {
  const name = "clock";
  const others = nodes
    .flatMap(({ name: other, aheadMs }) => (other === own || aheadMs === null ? [] : [aheadMs]))
    .sort((one, other) => one - other);
  const median = others[Math.floor(others.length / 2)];
  if (median === undefined) return { ok: true, name, found: "no other node to compare", fix: "" };
  const found = `${formatDuration(Math.abs(median))} from the median of ${plural(others.length, "node")}`;
  const isRight = Math.abs(median) <= CLOCK_OFF_MS_MAX;
  return { ok: isRight, name, found, fix: isRight ? "" : "synchronize this host's clock (NTP)" };
}

async function checkListeners({ addresses }: NodeStatus): Promise<HostCheck> {
  const { proxy, admin } = addresses;
  const asked = Object.entries({ proxy, admin }).filter(([, address]) => address !== "off");
  const dialed = await Promise.all(asked.map(([, address]) => dial(localOf(address))));
  const found = asked.map(([what, address], at) => {
    const why = dialed[at]?.why ?? "";
    return why === "" ? `${what} ${address}` : `${what} ${address} (${why})`;
  });
  const isGood = dialed.every(({ why }) => why === "");
  const fix = isGood ? "" : "look for a firewall rule on this host, then restart the agent";
  return { ok: isGood, name: "listeners", found: found.join(", ") || "none", fix };
}

function localOf(address: string): string {
  return address.replace(/^0\.0\.0\.0:/, "127.0.0.1:").replace(/^\[::\]:/, "[::1]:");
}

function checkDescriptors(own: NodeRow | undefined): HostCheck[] {
  const { descriptors = 0, descriptorsMax = 0 } = own ?? {};
  if (!descriptors || !descriptorsMax) return [];
  const found = `${descriptors} of ${descriptorsMax.toLocaleString("en")} in use`;
  const isEnough = descriptors < DESCRIPTORS_SHARE_MAX * descriptorsMax;
  const fix = isEnough ? "" : "raise LimitNOFILE of the agent's unit (ulimit -n)";
  return [{ ok: isEnough, name: "descriptors", found, fix }];
}

async function checkNames(
  { addresses, capture = "off" }: NodeStatus,
  services: readonly string[],
): Promise<HostCheck[]> {
  // Containers and pods do not use the resolver of their host.
  if (capture !== "off" && capture !== "host") return [];
  const [namespace, service] = services[0]?.split("/") ?? [];
  if (service === undefined) return [];
  const name = "name lookup";
  const host = [service, ...(namespace === "default" ? [] : [namespace]), MESH_DOMAIN].join(".");
  const address = await lookup(host).then(
    (found) => found.address,
    () => undefined,
  );
  if (address !== undefined) return [{ ok: true, name, found: `${host} is ${address}`, fix: "" }];
  const found = `${host} does not resolve: programs must use the proxy`;
  if (addresses.dns !== "off") return [{ ok: false, name, found, fix: "grapevine dns setup" }];
  const fix = `export http_proxy=http://${addresses.proxy}`;
  return [{ ok: true, name, found, fix: addresses.proxy === "off" ? "" : fix }];
}
