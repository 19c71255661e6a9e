/** Plans and traces of the first release use other words for some things. They are read as the present ones. */
import { isRecord } from "../../core/trust/fields.ts";

const EVENT_KINDS = new Map<unknown, string>([
  ["road", "path"],
  ["said", "announced"],
]);
const MEMBERSHIP_SETTINGS = new Map([
  ["gossipFanout", "rumourFanout"],
  ["gossipIntervalMs", "rumourIntervalMs"],
]);

/** Takes an event of a plan or of a trace; leaves anything else as it is. */
export function upgradeEvent<Event>(event: Event): Event {
  const kind = isRecord(event) ? EVENT_KINDS.get(event["kind"]) : undefined;
  return kind === undefined ? event : { ...event, kind };
}

/** Leaves what is not a plan as it is, for `validatePlan` to explain. */
export function upgradePlan(plan: unknown): unknown {
  if (!isRecord(plan)) return plan;
  const { events, membership } = plan;
  if (!Array.isArray(events) || !isRecord(membership)) return plan;
  const settings = Object.entries(membership).map(([name, value]) => {
    return [MEMBERSHIP_SETTINGS.get(name) ?? name, value];
  });
  return { ...plan, events: events.map(upgradeEvent), membership: Object.fromEntries(settings) };
}
