/**
 * The query that reads the rows for `readConstraints` from PostgreSQL's catalog. It waits for no
 * table lock.
 */

const actionOf = (type: string): string =>
  `CASE ${type} WHEN 'c' THEN 'cascade' WHEN 'n' THEN 'set null' WHEN 'd' THEN 'set default' ELSE 'restrict' END`

export function constraintsSql(): string {
  return `SELECT 'cascade', c.relname,
      json_build_array(a.attname, p.relname, b.attname, ${actionOf('confupdtype')}, ${actionOf('confdeltype')})::text
    FROM pg_catalog.pg_constraint JOIN pg_catalog.pg_class c ON c.oid = conrelid JOIN pg_catalog.pg_class p ON p.oid = confrelid
      CROSS JOIN unnest(conkey, confkey) k (own, other)
      JOIN pg_catalog.pg_attribute a ON a.attrelid = conrelid AND a.attnum = own
      JOIN pg_catalog.pg_attribute b ON b.attrelid = confrelid AND b.attnum = other
    WHERE contype = 'f' AND NOT (confupdtype IN ('a', 'r') AND confdeltype IN ('a', 'r'))`
}
