/**
 * Operations on messages for which format 1 has no function. Each is one statement, which begins with
 * `grapevine.enter` like those functions.
 */
import { HEAR_WARNINGS } from "./postgres-standby.ts";

const enter = (isWriting: boolean) =>
  `WITH c AS MATERIALIZED (SELECT grapevine.enter($1, ${isWriting}) AS now_ms, ${HEAR_WARNINGS})`;

export const FIND_REMINDERS = `${enter(false)}
  SELECT w.ord, c.now_ms AS read_at_ms, m.* FROM c,
    unnest($2::text[], $3::bytea[], $4::bytea[]) WITH ORDINALITY w (type, key, name, ord)
  LEFT JOIN LATERAL (SELECT * FROM grapevine.messages t
    WHERE t.key = w.key AND t.type = w.type AND t.name = w.name LIMIT 1) m ON true`;

export const NOTE_TRIES = `${enter(true)}
  UPDATE grapevine.messages t SET tries = w.tries, error = w.error, due_at_ms = w.due_at_ms,
    wake_at_ms = CASE WHEN w.due_at_ms IS NOT NULL THEN greatest(t.wake_at_ms, w.due_at_ms) END
  FROM unnest($2::int8[], $3::int8[], $4::bytea[], $5::int8[], $6::bytea[], $7::int8[])
    WITH ORDINALITY w (id, former_tries, former_error, tries, error, due_at_ms, ord)
  WHERE (SELECT now_ms FROM c) > 0 AND t.id = ANY ($2) AND t.id = w.id
    AND ((t.tries = w.former_tries AND t.error IS NOT DISTINCT FROM w.former_error)
      OR (t.tries = w.tries AND t.error = w.error))
  RETURNING w.ord`;

/** The order keeps the planner on the index of wake-up times. */
export const DUE_ACTORS = `${enter(false)}
  SELECT w.type, d.key FROM c, unnest($2::text[]) w (type), LATERAL (
    SELECT DISTINCT key FROM (SELECT t.key FROM grapevine.messages t
      WHERE t.type = w.type AND t.wake_at_ms <= c.now_ms ORDER BY t.wake_at_ms OFFSET 0) due
    LIMIT $3) d`;
