/** Encodes the results of barriers and global transactions, so that a later attempt can get them. */
import { readValue, writeValue } from '@settee/bolt/internal'

type Fields = Readonly<Record<string, unknown>>

/** Throws SETTEE_BOLT_UNENCODABLE_VALUE. Undefined becomes the empty text. */
export function encodeResult(result: unknown): string {
  return writeValue(withoutDriverState(result)) ?? ''
}

export function decodeResult(text: string): unknown {
  return text === '' ? undefined : readValue(text)
}

/** Work often ends with `db.query(…)`, whose result also holds the driver's parsers and buffers. */
function withoutDriverState(result: unknown): unknown {
  if (typeof result !== 'object' || result === null) return result
  if (!Array.isArray(result)) return isPgResult(result) ? copyPgResult(result) : result
  if (result.length > 0 && result.every(isPgResult)) return result.map(copyPgResult)
  const [rows, columns] = result as unknown[]
  if (result.length !== 2 || !Array.isArray(columns) || !isMysqlColumn(columns[0])) return result
  return [rows, (columns as Fields[]).map(({ name, table, type }) => ({ name, table, type }))]
}

function isPgResult(value: unknown): value is Fields {
  return has(value, 'command', 'rowCount', 'rows', 'fields', 'parseRow')
}

function copyPgResult({ command, rowCount, oid, rows, fields }: Fields): Fields {
  return { command, rowCount, oid, rows, fields }
}

function isMysqlColumn(value: unknown): boolean {
  return has(value, 'columnType', 'characterSet', 'orgName', 'inspect')
}

function has(value: unknown, ...names: readonly string[]): boolean {
  return typeof value === 'object' && value !== null && names.every((name) => name in value)
}
