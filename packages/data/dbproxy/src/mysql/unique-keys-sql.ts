/** The query that reads the rows for `readUniqueKeys` from the catalog of MySQL or MariaDB. */

/** MariaDB has no indexes on expressions, and skips a comment with this version. */
const expression = "COALESCE(/*!80013 CONVERT(EXPRESSION USING utf8mb4), */ '')"

const quoted = (name: string): string =>
  `CONCAT('\`', REPLACE(CONVERT(${name} USING utf8mb4), '\`', '\`\`'), '\`')`

/** @param table an SQL literal with the lower-case table name. */
export function uniqueKeysSql(table: string): string {
  const isInTable = (alias: string): string =>
    `${alias}.TABLE_SCHEMA = DATABASE() AND LOWER(${alias}.TABLE_NAME) = BINARY ${table}`
  const isComputed = (alias: string): string => `COALESCE(${alias}.GENERATION_EXPRESSION, '') <> ''`
  return `SELECT INDEX_NAME, IF(INDEX_NAME = 'PRIMARY', 'primary', ''), NULL, s.COLUMN_NAME,
      IF(s.COLUMN_NAME IS NULL, CONCAT('(', ${expression}, ')'), ${quoted('s.COLUMN_NAME')}),
      CASE WHEN s.COLUMN_NAME IS NULL THEN 'unknown' WHEN DATA_TYPE LIKE '%int' AND DATA_TYPE NOT LIKE '%point' THEN 'integer'
        WHEN DATA_TYPE IN ('decimal', 'float', 'double', 'bit', 'year') THEN 'number'
        WHEN DATA_TYPE = 'timestamp' THEN 'instant' WHEN DATA_TYPE REGEXP 'binary|blob|point' THEN 'bytes'
        WHEN DATA_TYPE REGEXP 'char|text' THEN 'collated' ELSE 'printed' END,
      COLLATION_NAME, SUB_PART,
      CONCAT_WS(' ', IF(SUB_PART IS NULL, '', 'inexact'), IF(${isComputed('c')}, 'computed', ''),
        IF(${expression} LIKE 'cast(% array)', 'multi-valued', '')),
      ${quoted('s.TABLE_NAME')}
    FROM information_schema.STATISTICS s
      LEFT JOIN information_schema.COLUMNS c ON ${isInTable('c')} AND BINARY c.COLUMN_NAME = BINARY s.COLUMN_NAME
    WHERE ${isInTable('s')} AND NON_UNIQUE = 0
    ORDER BY INDEX_NAME <> 'PRIMARY', INDEX_NAME, SEQ_IN_INDEX`
}
