/** The query that reads the rows for `readConstraints` from the catalog of MySQL or MariaDB. */

/** The catalog's tables have several collations, which a UNION would refuse to mix. */
const asUtf8 = (text: string): string => `CONVERT(${text} USING utf8mb4) COLLATE utf8mb4_bin`

const triggersSql = `
  SELECT 'trigger', ${asUtf8('EVENT_OBJECT_TABLE')}, ${asUtf8("''")}
  FROM information_schema.TRIGGERS WHERE EVENT_OBJECT_SCHEMA = DATABASE() AND TRIGGER_NAME NOT LIKE 'settee_move_%'`

const cascade =
  'JSON_ARRAY(COLUMN_NAME, r.REFERENCED_TABLE_NAME, REFERENCED_COLUMN_NAME, UPDATE_RULE, DELETE_RULE)'

export function constraintsSql(): string {
  return `${triggersSql}
    UNION ALL SELECT 'cascade', ${asUtf8('r.TABLE_NAME')}, ${asUtf8(cascade)}
    FROM information_schema.REFERENTIAL_CONSTRAINTS r JOIN information_schema.KEY_COLUMN_USAGE k
      ON k.CONSTRAINT_NAME = r.CONSTRAINT_NAME AND k.TABLE_NAME = r.TABLE_NAME AND REFERENCED_COLUMN_NAME IS NOT NULL
    WHERE r.CONSTRAINT_SCHEMA = DATABASE() AND k.TABLE_SCHEMA = DATABASE()
      AND NOT (UPDATE_RULE IN ('RESTRICT', 'NO ACTION') AND DELETE_RULE IN ('RESTRICT', 'NO ACTION'))`
}
