/** SQL that writes a column's value as ../column-types.ts and the Jackson codec would write it. */
import { readExpression, type ColumnType } from '../column-types.ts'

/** A literal that no sql_mode or character set can alter. */
export function bytesLiteral(text: string): string {
  return `X'${Buffer.from(text).toString('hex')}'`
}

/**
 * Matches JSON that must not be stored: with a control character that was not escaped, a surrogate,
 * or the marker of an unreadable value.
 */
export const invalidJsonPattern: string = bytesLiteral(String.raw`[\x00-\x1f\xff]|\xed[\xa0-\xbf]`)

/** Undefined for an unsupported type. The SQL yields NULL for a value such as the zero date. */
export function valueJsonSql(type: ColumnType, sql: string): string | undefined {
  const json = /zerofill/i.test(type.typeSql) ? undefined : presentValueSql(type, sql)
  return json && `IF(${sql} IS NULL, 'null', ${json})`
}

const charType = 1
/** TO_SECONDS of 1970-01-01. */
const epochSeconds = 62_167_219_200

function presentValueSql(type: ColumnType, sql: string): string | undefined {
  const withClass = (json: string): string => `CONCAT('["${type.javaType}",', ${json}, ']')`
  const instant = (seconds: string): string => {
    const [ms, micros] = [`${seconds} * 1000`, `MICROSECOND(${sql})`]
    const pair = `CONCAT('[', ${ms} + ${micros} DIV 1000, ',', ${micros} * 1000, ']')`
    return withClass(`IF(${micros} = 0, ${ms}, ${pair})`)
  }
  switch (type.kind) {
    case 'integer':
    case 'decimal':
      if (type.javaType === 'java.lang.Boolean')
        return `CASE ${sql} WHEN 0 THEN 'false' WHEN 1 THEN 'true' ELSE ${sql} END`
      return type.javaType === 'java.lang.Integer' ? sql : withClass(sql)
    case 'text':
    case 'enum':
    case 'set': {
      let bytes = readExpression(type, sql)
      if (type.jdbcType === charType) bytes = `RTRIM(${bytes})`
      for (const one of '\\"\n\r\t')
        bytes = `REPLACE(${bytes}, ${bytesLiteral(one)}, ${bytesLiteral(JSON.stringify(one).slice(1, -1))})`
      return `CONCAT('"', ${bytes}, '"')`
    }
    case 'date':
    case 'datetime': {
      const isValid = `YEAR(${sql}) > 0 AND DAY(${sql}) BETWEEN 1 AND DAY(LAST_DAY(${sql}))`
      return `IF(${isValid}, ${instant(`(TO_SECONDS(${sql}) - ${epochSeconds})`)}, NULL)`
    }
    case 'timestamp':
      return instant(`NULLIF(FLOOR(UNIX_TIMESTAMP(${sql})), 0)`)
    default:
      return undefined
  }
}
