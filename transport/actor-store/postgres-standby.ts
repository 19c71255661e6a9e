/**
 * Keeps answers from resting on commits that a synchronous standby may lack.
 *
 * PostgreSQL hides a commit while it waits for the standby. But if that wait is canceled, its process is
 * terminated or the server restarts, the commit becomes visible to everyone, and nothing marks it. So a
 * statement that reads such data also writes to the log. Its own commit then waits for the standby,
 * which receives the log in order.
 */

/** The fields of a notice from the server. */
export interface Notice {
  readonly message?: string | undefined;
  readonly routine?: string | undefined;
}

/** A warning is the only sign of it: the statement itself succeeds. Its message may be translated. */
export function isWaitCanceled({ routine, message = "" }: Notice): boolean {
  return routine === "SyncRepWaitForLSN" || message.includes("wait for synchronous replication");
}

/** True. A role or pool may have turned warnings off; this turns them on for the transaction. */
export const HEAR_WARNINGS = "set_config('client_min_messages', 'warning', true) IS NOT NULL";

export const MAY_EMIT_MESSAGES = `SELECT bool_and(has_function_privilege(oid, 'execute')) AS may
  FROM pg_proc WHERE proname = 'pg_logical_emit_message'`;

/**
 * An expression that is true, and makes its transaction wait for the standby. It runs once in a
 * statement, and does nothing on a server without synchronous standbys.
 */
export function barrierSql(mayEmitMessages: boolean): string {
  // A row lock is logged too, but concurrent ones leave multixacts to be vacuumed.
  const write = mayEmitMessages
    ? "pg_logical_emit_message(true, 'grapevine', '') IS NOT NULL"
    : "EXISTS (SELECT FROM grapevine.store FOR KEY SHARE)";
  return `(SELECT CASE
    WHEN current_setting('synchronous_standby_names') = '' OR pg_is_in_recovery() THEN true
    ELSE ${HEAR_WARNINGS} AND set_config('synchronous_commit', 'on', true) IS NOT NULL AND ${write} END)`;
}
