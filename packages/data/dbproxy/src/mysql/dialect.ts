/** The SQL dialect of MySQL and MariaDB. */
import { hasFixedDecimals, maxWeighedBytes } from '../core/fast-path-support.ts'
import { ambiguousTimeMarker } from '../core/local-time.ts'
import type { Comparable, Dialect, ExposedValue } from '../engine/dialect.ts'
import { refuse } from '../errors.ts'
import { constraintsSql } from './constraints-sql.ts'
import { readMysqlLogic } from './logic-sql.ts'
import { parseMysqlText } from './outline.ts'
import { transferMysql } from './transfer.ts'
import { uniqueKeysSql } from './unique-keys-sql.ts'

/** Column type codes of the protocol. */
const exactTypes = new Set([0, 1, 2, 3, 8, 9, 13, 246])
const floatingTypes = new Set([4, 5])
const temporalTypes: Readonly<Record<number, string>> = {
  7: 'DATETIME',
  10: 'DATE',
  11: 'TIME',
  12: 'DATETIME',
  14: 'DATE',
}
const timeType = 11
const datetimeType = 12
const decimalTypes = new Set([0, 246])
const unsignedFlag = 32

const aggregates = `avg bit_and bit_or bit_xor count group_concat json_arrayagg json_objectagg max min
  st_collect std stddev stddev_pop stddev_samp sum var_pop var_samp variance`
const volatile =
  'now|sysdate|rand|random_bytes|sys_guid|uuid|uuid_short|uuid_v[47]|curdate|curtime|current_[a-z]+|localtime[a-z]*|utc_[a-z]+|unix_timestamp|database'

/** SQL for the largest unsigned value of a column's integer type, or NULL for other types. */
const maxUnsignedSql = `(~0 >> ELT(FIELD(DATA_TYPE, 'tinyint', 'smallint', 'mediumint', 'int', 'bigint'), 56, 48, 40, 32, 0))`

/** SQL for the digits of the largest integer that a DECIMAL column stores. */
const ninesSql = "REPEAT('9', NUMERIC_PRECISION - NUMERIC_SCALE)"

/** A hex literal, which does not depend on NO_BACKSLASH_ESCAPES. */
function literal(text: string): string {
  return `CONVERT(x'${Buffer.from(text).toString('hex')}' USING utf8mb4)`
}

function checkInstant({ cells, column }: ExposedValue): void {
  if (cells[2] !== ambiguousTimeMarker || column.type === datetimeType) return
  const reason =
    'the statement sorts or groups a TIMESTAMP in the hour that repeats at the end of daylight saving time'
  throw refuse(0, reason, 'set time_zone to an offset, such as +00:00')
}

function textOf({ cells }: ExposedValue): string {
  return Buffer.from(cells[1]!, 'hex').toString('latin1')
}

function literalOf(value: ExposedValue): string {
  checkInstant(value)
  const [, hex, collation] = value.cells
  const { type, decimals = 0, flags = 0 } = value.column
  if (typeof hex !== 'string') return 'NULL'
  // A UNION of signed and unsigned integers would produce decimals.
  const isUnsigned = exactTypes.has(type) && !decimalTypes.has(type) && (flags & unsignedFlag) !== 0
  if (isUnsigned) return `CAST(${textOf(value)} AS UNSIGNED)`
  if (exactTypes.has(type)) return textOf(value)
  // With an exponent, the column of the UNION would lose its fixed decimals.
  if (hasFixedDecimals(value.column)) return textOf(value)
  if (floatingTypes.has(type)) return textOf(value).replace(/^[^e]*$/, '$&e0')
  const kind = temporalTypes[type]
  if (kind !== undefined) {
    return `CAST('${textOf(value)}' AS ${kind}${kind === 'DATE' ? '' : `(${Math.min(decimals, 6)})`})`
  }
  if (collation === 'binary') return `x'${hex}'`
  return `_${collation!.split('_')[0]} x'${hex}' COLLATE ${collation}`
}

export const mysqlDialect: Dialect = {
  name: 'mysql',
  aggregates: new Set(aggregates.split(/\s+/)),
  volatile: new RegExp(`^(?:${volatile})$`),
  stateful:
    /^(?:last_insert_id|row_count|found_rows|connection_id|\w+_locks?|nextval|lastval|setval)$/,
  quote: (name) => `\`${name.replaceAll('`', '``')}\``,
  expose: [
    ['', ''],
    // Hex digits are unaffected by character sets and by the driver's typeCast.
    ['HEX(CONCAT(', '))'],
    ['COLLATION(', ')'],
    ['HEX(WEIGHT_STRING(LEFT(', `,${maxWeighedBytes})))`],
  ],
  totalCount: (column) => `CAST(COALESCE(SUM(${column}), 0) AS SIGNED)`,
  totalSum: (column) => `SUM(${column})`,

  loadParser: async () => parseMysqlText,
  mode: { sql: 'SELECT @@SESSION.sql_mode', matters: /["\\|]/ },
  definitionsSql: `
    SELECT 'database', DATABASE(), '' UNION ALL
    SELECT 'view', TABLE_NAME, VIEW_DEFINITION FROM information_schema.VIEWS WHERE TABLE_SCHEMA = DATABASE() UNION ALL
    SELECT 'volatile', ROUTINE_NAME, ROUTINE_DEFINITION FROM information_schema.ROUTINES WHERE ROUTINE_SCHEMA = DATABASE()
    UNION ALL SELECT 'scalar', ROUTINE_NAME, '' FROM information_schema.ROUTINES
      WHERE ROUTINE_SCHEMA = DATABASE() AND ROUTINE_TYPE = 'FUNCTION' AND IS_DETERMINISTIC = 'YES'
    UNION ALL SELECT 'relations', '', TABLE_NAME FROM information_schema.TABLES WHERE TABLE_SCHEMA = DATABASE()`,
  readLogic: readMysqlLogic,
  columnsSql: (table) => `
    SELECT COLUMN_NAME, CASE WHEN DATA_TYPE REGEXP '^(tiny|small|medium|big)?int$|^decimal$' THEN 'integer'
        WHEN DATA_TYPE IN ('date', 'datetime') THEN 'timestamp' WHEN DATA_TYPE = 'timestamp' THEN 'timestamptz'
        WHEN DATA_TYPE REGEXP 'char|text|enum|binary' THEN 'text' ELSE DATA_TYPE END,
      IF(DATA_TYPE = 'date', 86400e6, POW(10, 6 - DATETIME_PRECISION)), COALESCE(COLLATION_NAME NOT LIKE '%bin', 0),
      EXTRA LIKE '%auto_increment%' OR COALESCE(COLUMN_DEFAULT LIKE '%nextval(%', 0), CAST(COLUMN_DEFAULT AS CHAR), EXTRA LIKE '%on update%', 1,
      IF(COLUMN_TYPE LIKE '%int%' AND COLUMN_TYPE NOT LIKE '%unsigned%' AND NUMERIC_SCALE = 0, -1 - CAST(${maxUnsignedSql} >> 1 AS SIGNED),
        IF(DATA_TYPE = 'decimal' AND COLUMN_TYPE NOT LIKE '%unsigned%', CONCAT('-0', ${ninesSql}), 0)),
      COALESCE(IF(DATA_TYPE = 'decimal', CONCAT('0', ${ninesSql}), NULL), CHARACTER_MAXIMUM_LENGTH * IF(COLUMN_TYPE LIKE '%binary(16)' OR DATA_TYPE = 'binary', 2, 1), ${maxUnsignedSql} >> (COLUMN_TYPE NOT LIKE '%unsigned%')),
      COLUMN_TYPE LIKE '%binary(16)',
      CASE WHEN DATA_TYPE REGEXP '^(tiny|small|medium|big)?int$' THEN 'CAST(%s AS DECIMAL(65))'
        WHEN DATA_TYPE = 'decimal' THEN CONCAT('CAST(%s AS DECIMAL(', NUMERIC_PRECISION, ', ', NUMERIC_SCALE, '))')
        WHEN DATA_TYPE = 'float' AND NUMERIC_SCALE IS NULL THEN 'CAST(%s AS FLOAT)'
        WHEN DATA_TYPE = 'date' THEN 'CAST(CAST(%s AS DATETIME) AS DATE)'
        WHEN DATA_TYPE = 'time' THEN CONCAT('CAST(%s AS TIME(', DATETIME_PRECISION, '))')
        WHEN DATA_TYPE IN ('datetime', 'timestamp') THEN CONCAT('CAST(%s AS DATETIME(', DATETIME_PRECISION, '))')
        WHEN DATA_TYPE = 'char' THEN CONCAT('RTRIM(LEFT(%s, ', CHARACTER_MAXIMUM_LENGTH, '))')
        WHEN DATA_TYPE = 'varchar' THEN CONCAT('LEFT(%s, ', CHARACTER_MAXIMUM_LENGTH, ')') END,
      IS_NULLABLE = 'NO'
    FROM information_schema.COLUMNS
    WHERE TABLE_SCHEMA = DATABASE() AND LOWER(TABLE_NAME) = BINARY ${literal(table.toLowerCase())} AND EXTRA NOT LIKE '%INVISIBLE%'
    ORDER BY ORDINAL_POSITION`,
  constraintsSql,
  uniqueKeysSql: (table) => uniqueKeysSql(literal(table.toLowerCase())),
  existsSql: (name) => `SELECT TABLE_NAME FROM information_schema.TABLES
    WHERE TABLE_SCHEMA = DATABASE() AND LOWER(TABLE_NAME) = BINARY ${literal(name)}
    UNION ALL SELECT ${literal(name)} COLLATE utf8mb4_bin FROM information_schema.TRIGGERS
    WHERE TRIGGER_SCHEMA = DATABASE() AND LOWER(TRIGGER_NAME) = BINARY ${literal(name)}`,
  // Returns no row under NO_BACKSLASH_ESCAPES, because the catalog prints backslash escapes even in
  // that mode.
  viewSql: ({
    schema,
    name,
    spelled = name,
  }) => `SELECT VIEW_DEFINITION FROM information_schema.VIEWS
    WHERE TABLE_SCHEMA = DATABASE() AND TABLE_NAME = _utf8mb4 x'${Buffer.from(spelled).toString('hex')}'
      AND BINARY DATABASE() = BINARY ${schema === undefined ? 'DATABASE()' : literal(schema)}
      AND @@sql_mode NOT LIKE '%NO_BACKSLASH_ESCAPES%' LIMIT 1`,
  lockWait: (ms) => ({
    // The cast is needed because in MySQL, LEAST of a signed and an unsigned number is a decimal.
    sql: `SET innodb_lock_wait_timeout = CAST(LEAST(@@innodb_lock_wait_timeout, ${Math.ceil(ms / 1000)}) AS UNSIGNED)`,
    outlivesTransaction: true,
  }),

  literalOf,
  isNull: ({ cells }) => cells[1] === null,
  comparableOf,
  transfer: transferMysql,
  async rank(values, runQuery) {
    const unionBranches = values.map((value, index) => `SELECT ${index} i, ${literalOf(value)} v`)
    const rows = await runQuery(
      `SELECT DENSE_RANK() OVER (ORDER BY v) FROM (${unionBranches.join(' UNION ALL ')}) t ORDER BY i`,
    )
    return rows.map(([rank]) => Number(rank))
  },
}

function comparableOf(value: ExposedValue): Comparable | undefined {
  checkInstant(value)
  const { type } = value.column
  if (floatingTypes.has(type)) return Number(textOf(value))
  if (exactTypes.has(type)) {
    const text = textOf(value)
    // A double distinguishes all decimals of up to 15 digits.
    return text.length <= 15 ? Number(text) : text.includes('.') ? undefined : BigInt(text)
  }
  // A TIME has at most 13 digits, and all its fields but the first have a fixed width.
  if (type === timeType) return Number(textOf(value).replaceAll(':', ''))
  if (type in temporalTypes) return value.cells[1]!
  return value.cells[2] === 'binary' ? value.cells[1]! : undefined
}
