/** The query that reads the rows for `readUniqueKeys` from PostgreSQL's catalog. */

/**
 * A type's hash function gives equal values, such as 1.3 and 1.30, the same hash. An enum is hashed
 * by an OID, which differs between shards, so it is compared by text, like types without a hash.
 */
const kind = `CASE WHEN b.typname IN ('int2', 'int4', 'int8') THEN 'integer' WHEN b.typname = 'uuid' THEN 'uuid'
  WHEN b.typname IN ('text', 'varchar') AND collisdeterministic THEN 'string'
  WHEN e.typcategory IN ('E', 'C', 'V') OR e.typname IN ('money', 'tsvector', 'tsquery')
    OR e.typtype = 'b' AND e.typnamespace <> 'pg_catalog'::regnamespace AND NOT EXISTS (
      SELECT FROM pg_catalog.pg_opclass o JOIN pg_catalog.pg_am m ON m.oid = opcmethod
      WHERE amname = 'hash' AND opcdefault AND opcintype = e.oid) THEN 'printed'
  ELSE 'hashed' END`

/** @param table an SQL literal with the lower-case table name. */
export function uniqueKeysSql(table: string): string {
  return `SELECT i.relname,
      concat_ws(' ', CASE WHEN indisprimary THEN 'primary' END, CASE WHEN indisexclusion THEN 'exclusion' END,
        CASE WHEN NOT indimmediate THEN 'deferrable' END,
        CASE WHEN to_jsonb(x) ->> 'indnullsnotdistinct' = 'true' THEN 'nulls' END,
        CASE WHEN EXISTS (SELECT FROM pg_catalog.pg_attribute g WHERE g.attrelid = indrelid AND g.attgenerated <> ''
          AND (g.attnum = ANY (indkey::int2[]) OR indexprs IS NOT NULL OR indpred IS NOT NULL)) THEN 'computed' END),
      '(' || pg_catalog.pg_get_expr(indpred, indrelid) || ')',
      CASE WHEN k.coll = a.attcollation THEN a.attname WHEN collisdeterministic THEN a.attname END,
      '(' || CASE WHEN number = 0 THEN pg_catalog.pg_get_indexdef(indexrelid, place::int, true) ELSE quote_ident(a.attname) END
        || CASE WHEN k.coll IN (0, coalesce(a.attcollation, 100)) THEN '' ELSE ' COLLATE ' || k.coll::pg_catalog.regcollation END || ')',
      CASE WHEN k.coll <> a.attcollation AND b.typname IN ('text', 'varchar') AND collisdeterministic THEN 'printed' ELSE ${kind} END,
      pg_catalog.format_type(b.oid, -1), NULL,
      CASE WHEN oprname <> '=' THEN 'inexact' ELSE '' END,
      c.relnamespace::regnamespace || '.' || quote_ident(c.relname)
    FROM pg_catalog.pg_index x JOIN pg_catalog.pg_class c ON c.oid = indrelid JOIN pg_catalog.pg_class i ON i.oid = indexrelid
      CROSS JOIN unnest(indkey::int2[], indcollation::oid[]) WITH ORDINALITY k (number, coll, place)
      LEFT JOIN pg_catalog.pg_attribute a ON a.attrelid = indrelid AND a.attnum = number
      JOIN pg_catalog.pg_attribute ia ON ia.attrelid = indexrelid AND ia.attnum = place
      JOIN pg_catalog.pg_type t ON t.oid = coalesce(a.atttypid, ia.atttypid)
      JOIN pg_catalog.pg_type b ON b.oid = coalesce(nullif(t.typbasetype, 0), t.oid)
      JOIN pg_catalog.pg_type e ON e.oid = CASE WHEN b.typcategory = 'A' THEN b.typelem ELSE b.oid END
      LEFT JOIN pg_catalog.pg_collation l ON l.oid = k.coll
      LEFT JOIN pg_catalog.pg_constraint n ON conindid = indexrelid AND conrelid = indrelid AND indisexclusion
      LEFT JOIN pg_catalog.pg_operator o ON o.oid = conexclop[place]
    WHERE (indisunique OR indisexclusion) AND indisready AND place <= indnkeyatts
      AND c.oid = (SELECT oid FROM pg_catalog.pg_class WHERE lower(relname) = ${table} AND relkind IN ('r', 'p')
        ORDER BY pg_table_is_visible(oid) DESC, oid LIMIT 1)
    ORDER BY indexrelid, place`
}
