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

export const STANDBY_SETUP = `SELECT current_setting('synchronous_standby_names') <> '' AS has_standby,
  bool_and(has_function_privilege(oid, 'execute')) AS may_emit
  FROM pg_proc WHERE proname = 'pg_logical_emit_message'`;

/** Once a standby is set, this is the id of no store, so a function refuses the call before it reads. */
export const STORE_ID_WITHOUT_STANDBY = "$1::text || current_setting('synchronous_standby_names')";

/** As an argument, a true `expression` is evaluated even if the function returns no rows. */
export function storeIdAfter(expression: string): string {
  return `CASE WHEN ${expression} THEN $1::text END`;
}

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
