/**
 * Queries that find a damaged key. A lookup trusts the index, so one changed byte there hides a row, or
 * gives it to another key. A binary search that such an entry misleads ends right beside it; comparing
 * the entries on both sides with their rows is therefore enough, at any size of the table.
 */
const KEYS = {
  actors: ["type", "key"],
  entries: ["type", "key", "collection", "id"],
  receipts: ["type", "key", "id"],
} as const;

export type KeyedTable = keyof typeof KEYS;

/** Each takes the parts of a key as parameters, and returns a row if an entry near it is damaged. */
export const DAMAGE_NEAR: Readonly<Record<KeyedTable, string>> = {
  actors: damageNear("actors"),
  entries: damageNear("entries"),
  receipts: damageNear("receipts"),
};

function damageNear(table: KeyedTable): string {
  const columns: readonly string[] = KEYS[table];
  const list = (write: (column: string, index: number) => string) => columns.map(write).join(", ");
  const key = columns.join(", ");
  const side = (comparison: string, order: string, limit: number) =>
    `SELECT 1 FROM (
      SELECT rowid AS place, ${key} FROM ${table}
      WHERE (${key}) ${comparison} (${list((_, index) => `?${index + 1}`)})
      ORDER BY ${list((column) => `${column} ${order}`)} LIMIT ${limit}
    ) AS entry LEFT JOIN ${table} AS stored ON stored.rowid = entry.place
    WHERE (${list((column) => `entry.${column}`)}) IS NOT (${list((column) => `stored.${column}`)})`;
  return `${side("<", "DESC", 1)} UNION ALL ${side(">=", "ASC", 2)}`;
}
