/** Nodes that are gone, do not answer, cannot be reached, disagree, or are about to fail. */
import type { Finding } from "./contract.ts";
import { eventTime, type Facts, type FindingsOf, isSilent } from "./facts.ts";
import { formatDuration, instanceName, listNames, plural } from "./format.ts";
import type { Part } from "./part.ts";
import { isDetoured } from "./reach-rules.ts";
import type { KnownNode } from "./surroundings.ts";

/** Suspicions refuted sooner than this are routine. */
const LASTING_SUSPICION_MS = 3_000;
/** Views take a moment to converge after a change. */
const SETTLING_MS = 10_000;
/** Of half a minute. */
const LATE_MS_MAX = 5_000;
const DESCRIPTORS_SHARE_MAX = 0.9;
/** What is left of a certificate when it becomes urgent. */
const LAST_SHARE = 1 / 4;

export const nodeFindings: FindingsOf = (facts) => {
  const { nodes } = facts.surroundings;
  const found = nodes.flatMap((node) => {
    const part = facts.parts.get(node.name);
    const down = gone(node, facts) ?? silent(node, part, facts);
    return causesOf(down, expiring(node, facts));
  });
  for (const part of facts.parts.values()) found.push(starved(part, facts), exhausted(part, facts));
  for (const part of facts.parts.values()) found.push(unready(part, facts));
  return [...found.filter((finding) => finding !== undefined), ...divided(facts)];
};

/** A node is refused once its certificate has expired; for one that was dead before, that changes nothing. */
function causesOf(down: Finding | undefined, certificate: Finding | undefined) {
  if (down === undefined || certificate?.level !== "critical") return [down, certificate];
  return [down.since < certificate.since ? down : certificate];
}

function aboutNode(rule: Finding["rule"], name: string) {
  return { id: `${rule} ${name}`, rule, node: name, service: null };
}

function gone(node: KnownNode, facts: Facts): Finding | undefined {
  const { name, state, since } = node;
  if (state === "suspect") {
    if (facts.at - since < LASTING_SUSPICION_MS || isSilent(node, facts.parts.get(name))) {
      return undefined;
    }
    return {
      ...aboutNode("suspect_node", name),
      level: "warning",
      since,
      title: `${name} is suspected to be down`,
      brief: `${name}: suspected`,
      reason: "It is missing probes, and new requests avoid it.",
      remedy: "Wait: it will answer, or be declared dead",
    };
  }
  if (state !== "dead") return undefined;
  const lost = facts.services.flatMap(({ key, instances }) =>
    instances.filter(({ agent }) => agent === name).map(({ id }) => instanceName(key, id)),
  );
  const loss = lost.length === 0 ? "" : `${listNames([...new Set(lost)])} went down with it. `;
  if (node.revoked) {
    const isPartial = [...facts.parts.values()].some(
      ({ condition, missed }) => missed === 0 && condition?.trust?.olderAgents?.length,
    );
    const refusal = isPartial
      ? "Agents of an earlier release may still accept it."
      : "The other nodes refuse its certificate.";
    return {
      ...aboutNode("revoked_node", name),
      level: "warning",
      since,
      title: `Node ${name} is revoked`,
      brief: `${name}: revoked`,
      reason: loss + refusal,
      remedy: `Start it with a new identity; if the host is gone for good: grapevine forget ${name}`,
    };
  }
  const isAlone = facts.surroundings.nodes.every((each) => each.self || isGone(each));
  const restart = `its agent again; if the host is gone for good: grapevine forget ${name}`;
  return {
    ...aboutNode("dead_node", name),
    level: "warning",
    since,
    title: `Node ${name} is dead`,
    brief: `${name}: dead`,
    reason: `${loss}${isAlone ? ALONE : agreement(name, facts)}`,
    remedy: isAlone ? `Check this host's network first. Then start ${restart}` : `Start ${restart}`,
  };
}

const ALONE = "This agent reaches no other node, so it may be the one that is cut off.";

function isGone({ state }: KnownNode): boolean {
  return state === "dead" || state === "left";
}

function agreement(name: string, { parts }: Facts): string {
  const answering = [...parts.values()].filter(
    ({ condition, missed }) => condition && missed === 0,
  );
  const others = answering.filter(
    ({ condition }) => !condition?.doubts.some((doubt) => doubt.name === name),
  );
  if (others.length === 0) return "All other nodes agree.";
  return `${listNames(others.map((part) => part.name))} still ${others.length === 1 ? "considers" : "consider"} it alive.`;
}

/** Frozen, starved or cut off: the failure detector may take longer to notice, or never do. */
function silent(node: KnownNode, part: Part | undefined, facts: Facts): Finding | undefined {
  const { name } = node;
  if (part === undefined || !isSilent(node, part) || isDetoured(name, facts)) return undefined;
  let waiting = 0;
  for (const { condition } of facts.parts.values()) {
    for (const { agent, count } of condition?.waiting ?? []) if (agent === name) waiting += count;
  }
  const hang =
    waiting === 0
      ? "No requests are waiting for it."
      : `${plural(waiting, "request")} ${waiting === 1 ? "is" : "are"} waiting for it.`;
  const doubt =
    node.state === "suspect"
      ? "It is suspected, so it gets no new ones."
      : "The other nodes still consider it alive.";
  return {
    ...aboutNode("silent_node", name),
    level: waiting > 0 ? "critical" : "warning",
    since: part.silentSince ?? facts.at,
    title: `${name} does not answer`,
    brief: `${name}: no answer`,
    reason: `${hang} ${doubt}`,
    remedy: `Check ${name}: its agent may be frozen, starved of CPU or cut off`,
  };
}

function expiring(
  { name, state, revoked }: KnownNode,
  { certificates, at }: Facts,
): Finding | undefined {
  const validity = certificates.get(name);
  if (validity === undefined || state === "left" || revoked) return undefined;
  const { notBefore, notAfter } = validity;
  const leftMs = notAfter - at;
  const urgentAt = notAfter - (notAfter - notBefore) * LAST_SHARE;
  if (at < urgentAt) return undefined;
  const isOver = leftMs <= 0;
  return {
    ...aboutNode("certificate", name),
    level: isOver ? "critical" : "warning",
    since: isOver ? notAfter : urgentAt,
    title: isOver
      ? `The certificate of ${name} has expired`
      : `The certificate of ${name} expires in ${formatDuration(leftMs)}`,
    brief: isOver ? `${name}: certificate expired` : `${name}: certificate expires`,
    reason: isOver ? "All other nodes refuse it." : "After that all other nodes refuse it.",
    remedy:
      validity.delegation === undefined
        ? `grapevine ca renew --name ${name} -o ${name}.crt, then on any agent: grapevine identity install ${name}.crt`
        : `Start an issuer; once it has expired, ${name} also needs a valid --invite`,
  };
}

function starved({ name, condition, missed }: Part, { at }: Facts): Finding | undefined {
  if (condition === undefined || missed > 0 || condition.delayMs < LATE_MS_MAX) return undefined;
  return {
    ...aboutNode("starved_node", name),
    level: "warning",
    since: at,
    title: `${name} is short of CPU time`,
    brief: `${name}: starved`,
    reason: `Its agent was starved of CPU for ${formatDuration(condition.delayMs)} of the last 30 s. Requests through it are slow, and it may be declared dead.`,
    remedy: `On ${name}: find out what is using the CPU, or reserve CPU for the agent`,
  };
}

function exhausted({ name, condition, missed }: Part, { at }: Facts): Finding | undefined {
  if (condition === undefined || missed > 0) return undefined;
  const { descriptors, descriptorsMax } = condition;
  if (descriptorsMax === 0 || descriptors < DESCRIPTORS_SHARE_MAX * descriptorsMax)
    return undefined;
  return {
    ...aboutNode("limit", name),
    level: "critical",
    since: at,
    title: `${name} runs out of file descriptors`,
    brief: `${name}: descriptors`,
    reason: `Its agent uses ${descriptors} of ${descriptorsMax}. Beyond the limit, new connections are closed immediately.`,
    remedy: `On ${name}: raise LimitNOFILE= or ulimit -n, or look for clients that open too many connections`,
  };
}

function unready({ name, condition, missed }: Part, { at }: Facts): Finding | undefined {
  if (condition === undefined || missed > 0 || condition.unready === "") return undefined;
  return {
    ...aboutNode("unready_node", name),
    level: "warning",
    since: at,
    title: `${name} is not ready`,
    brief: `${name}: not ready`,
    reason: `${condition.unready}.`,
    remedy: `On ${name}: grapevine check`,
  };
}

/** Agents disagree about which members are dead, although nothing has changed for a while. */
function divided(facts: Facts): Finding[] {
  const changedAt = facts.events.findLast(({ type }) => type.startsWith("member."))?.at ?? 0;
  if (facts.at - changedAt < SETTLING_MS) return [];
  const byView = new Map<string, string[]>();
  for (const { name, condition, missed } of facts.parts.values()) {
    if (condition === undefined || missed > 0) continue;
    const dead = condition.doubts
      .filter(({ state }) => state === "dead")
      .map((doubt) => doubt.name);
    const view = dead.sort().join(", ");
    byView.set(view, [...(byView.get(view) ?? []), name]);
  }
  if (byView.size < 2) return [];
  const groups = [...byView].sort(([, one], [, other]) => other.length - one.length);
  const said = groups.map(([dead, agents]) => {
    const verb = agents.length === 1 ? "considers" : "consider";
    return `${listNames(agents)} ${verb} ${dead === "" ? "all alive" : `${dead} dead`}`;
  });
  return [
    {
      id: "views_differ",
      rule: "views_differ",
      node: null,
      service: null,
      level: "critical",
      since: eventTime(facts, "member.dead", groups[0]?.[0] ?? ""),
      title: "Nodes disagree about who is alive",
      brief: "views differ",
      reason: `${said.join("; ")}. The network between them is divided, or one of them receives no messages.`,
      remedy: "Check that all nodes reach each other on both ports: grapevine check",
    },
  ];
}
