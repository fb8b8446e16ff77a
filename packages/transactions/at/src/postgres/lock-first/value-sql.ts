/** SQL that gives a column's value as the JSON that ../column-values.ts and the codec would write. */
import { encodeJacksonValue } from '../../undo/jackson-values.ts'
import type { Column } from '../catalog/table.ts'
import { toUndoValue } from '../column-values.ts'
import { quoteLiteral } from '../internal-query.ts'

/**
 * An expression of type text that fails with SQLSTATE 42704 when it is evaluated. Plain SQL cannot
 * raise an error, and the planner would evaluate an invalid cast of a constant too early.
 */
export function failSql(reason: string): string {
  return `pg_catalog.current_setting('Settee repeats this statement, because ${reason}')`
}

export function hasValueSql({ typeName }: Column): boolean {
  return !typeName.startsWith('_')
}

/** Their text is their JSON. */
const bareTypes: ReadonlySet<string> = new Set(['bool', 'int2', 'int4'])

export function valueSql(column: Column, value: string): string {
  if (bareTypes.has(column.typeName)) return `COALESCE(${value}::pg_catalog.text, 'null')`
  // IS NULL would also match a composite value whose fields are all NULL.
  return `CASE WHEN ${value} IS NOT DISTINCT FROM NULL THEN 'null' ELSE ${presentSql(column, value)} END`
}

function presentSql({ typeName, jdbcType }: Column, value: string): string {
  switch (typeName) {
    case 'int8':
    case 'oid':
      return pairSql('java.lang.Long', value)
    case 'numeric':
      return numberSql(value, 'java.lang.Double', pairSql('java.math.BigDecimal', value))
    case 'float4':
      return numberSql(value, 'java.lang.Float', pairSql('java.lang.Float', floatSql(value)))
    case 'float8':
      return numberSql(value, 'java.lang.Double', floatSql(value))
    case 'bytea': {
      const base64 = `pg_catalog.replace(pg_catalog.encode(${value}, 'base64'), pg_catalog.chr(10), '')`
      return pairSql('[B', `'"', ${base64}, '"'`)
    }
    case 'date':
      return timeSql(value, 'java.sql.Date', `(${value} - DATE '1970-01-01') * 86400000::int8`)
    case 'timestamp':
      return timestampSql(value)
    case 'timestamptz':
      return timestampSql(`(${value} AT TIME ZONE INTERVAL '0')`)
    default: {
      const sample = encodeJacksonValue(toUndoValue(typeName, '\0')!, jdbcType, '')!
      const [before, after] = sample.split(JSON.stringify('\0')).map(quoteLiteral)
      return `pg_catalog.concat(${before}, ${stringSql(value)}, ${after})`
    }
  }
}

/** Unlike a cast, `concat` prints a value as a result does. */
function stringSql(value: string): string {
  return `pg_catalog.to_json(pg_catalog.concat(${value}))`
}

function pairSql(javaClass: string, parts: string): string {
  return `pg_catalog.concat('["${javaClass}",', ${parts}, ']')`
}

function numberSql(value: string, nonFiniteClass: string, finite: string): string {
  return (
    `CASE WHEN ${value}::pg_catalog.text IN ('NaN', 'Infinity', '-Infinity') ` +
    `THEN ${pairSql(nonFiniteClass, stringSql(value))} ELSE ${finite} END`
  )
}

function floatSql(value: string): string {
  return `pg_catalog.concat(${value}, CASE WHEN ${value}::pg_catalog.text !~ '[.e]' THEN '.0' END)`
}

/** In the first year, the form depends on the session's time zone. */
function timeSql(value: string, javaClass: string, json: string): string {
  return (
    `CASE WHEN ${value} BETWEEN '0002-01-01' AND '10000-01-02' THEN ${pairSql(javaClass, json)} ` +
    `WHEN pg_catalog.isfinite(${value}) THEN ${failSql('a date is out of range')} ` +
    `ELSE pg_catalog.concat('"', ${value}, '"') END`
  )
}

/** A float8 holds whole seconds exactly, so the fraction is read separately. */
function timestampSql(value: string): string {
  const ms = `pg_catalog.date_part('epoch', pg_catalog.date_trunc('second', ${value}))::int8 * 1000`
  const micros = `pg_catalog.date_part('microseconds', ${value})::int4 % 1000000`
  return timeSql(
    value,
    'java.sql.Timestamp',
    `CASE WHEN ${micros} = 0 THEN pg_catalog.concat(${ms}) ` +
      `ELSE pg_catalog.concat('[', ${ms} + ${micros} / 1000, ',', ${micros} * 1000, ']') END`,
  )
}
