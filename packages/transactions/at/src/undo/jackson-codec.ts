/**
 * The undo log as JSON in the form that Seata's `jackson` parser reads and writes: an ObjectMapper
 * with default typing NON_FINAL, so that every object carries its class and every value whose class
 * JSON does not imply is a pair `[class, value]`. Seata's equivalent:
 * org.apache.seata.rm.datasource.undo.parser.JacksonUndoLogParser.
 *
 * ```
 * {"@class":"…undo.BranchUndoLog","xid":"…","branchId":2,"sqlUndoLogs":["java.util.ArrayList",[
 *   {"@class":"…undo.SQLUndoLog","sqlType":"UPDATE","tableName":"account",
 *    "beforeImage":{"@class":"…struct.TableRecords","tableName":"account","rows":[…]},
 *    "afterImage":{…}}]]}
 * ```
 *
 * Values: see jackson-values.ts. The field of a JSON column of MySQL has one extra property,
 * `"setteeJsonTypes":"1;2:DECIMAL"`: a version and the types of the scalars. Seata's parser and
 * earlier releases of Settee skip properties that they do not know.
 */
import { messageOf, refuseNewerVersion } from '@settee/kit/internal'
import type { Long } from '@settee/wire/internal'
import { txError } from '@settee/tx/internal/resource'
import { decodeJacksonValue, encodeJacksonValue, NumberToken } from './jackson-values.ts'
import type {
  BranchUndoLog,
  Field,
  Row,
  StatementUndoLog,
  TableRecords,
  UndoValue,
} from './undo-log.ts'

/**
 * The Java package prefix of Seata: releases before 2.1 read only `io.seata`, later releases only
 * `org.apache.seata`.
 */
export type SeataNamespace = 'io.seata' | 'org.apache.seata'

/**
 * Writes an undo log as JSON.
 * @param namespace the package prefix of the Java peers that may have to roll the branch back.
 * @throws SETTEE_TX_BAD_UNDO_LOG when a value's text is not valid for its Java class.
 */
export function encodeUndoLog(
  log: BranchUndoLog,
  namespace: SeataNamespace = 'org.apache.seata',
): string {
  const statements = log.statements
    .map((statement) => encodeStatement(statement, `${namespace}.rm.datasource`))
    .join(',')
  return (
    `{"@class":"${namespace}.rm.datasource.undo.BranchUndoLog","xid":${JSON.stringify(log.xid)},` +
    `"branchId":${log.branchId},"sqlUndoLogs":["java.util.ArrayList",[${statements}]]}`
  )
}

function encodeStatement(statement: StatementUndoLog, javaPackage: string): string {
  return (
    `{"@class":"${javaPackage}.undo.SQLUndoLog","sqlType":"${statement.sqlType}",` +
    `"tableName":${JSON.stringify(statement.tableName)},` +
    `"beforeImage":${encodeRecords(statement.beforeImage, javaPackage)},` +
    `"afterImage":${encodeRecords(statement.afterImage, javaPackage)}` +
    `${encodeExtension(statement.extension)}}`
  )
}

function encodeExtension(extension: object | undefined): string {
  if (extension === undefined) return ''
  return `,"setteeExtension":${JSON.stringify(JSON.stringify(extension))}`
}

function encodeRecords(records: TableRecords, javaPackage: string): string {
  const suffix = records.rows.length === 0 ? '$EmptyTableRecords' : ''
  const rows = records.rows.map((row) => encodeRow(row, javaPackage)).join(',')
  return (
    `{"@class":"${javaPackage}.sql.struct.TableRecords${suffix}",` +
    `"tableName":${JSON.stringify(records.tableName)},` +
    `"rows":["java.util.ArrayList",[${rows}]]}`
  )
}

function encodeRow(row: Row, javaPackage: string): string {
  const fields = row.fields.map((field) => encodeField(field, javaPackage)).join(',')
  return `{"@class":"${javaPackage}.sql.struct.Row","fields":["java.util.ArrayList",[${fields}]]}`
}

function encodeField(field: Field, javaPackage: string): string {
  return (
    `{"@class":"${javaPackage}.sql.struct.Field","name":${JSON.stringify(field.name)},` +
    `"keyType":"${field.isPrimaryKey ? 'PRIMARY_KEY' : 'NULL'}","type":${field.jdbcType},` +
    `"value":${encodeValue(field, javaPackage)}${encodeJsonTypes(field.value?.jsonTypes)}}`
  )
}

const jsonTypesVersion = 1

function encodeJsonTypes(types: string | undefined): string {
  if (types === undefined) return ''
  return `,"setteeJsonTypes":${JSON.stringify(`${jsonTypesVersion};${types}`)}`
}

function encodeValue({ name, value, jdbcType }: Field, javaPackage: string): string {
  if (value === null) return 'null'
  const json = encodeJacksonValue(value, jdbcType, javaPackage)
  if (json !== undefined) return json
  throw badUndoLogError(
    `column "${name}" is ${JSON.stringify(value.text.slice(0, 100))}, which is not a valid ${value.javaType}`,
  )
}

// ------------------------------------------------------------------------------------ decoding

export interface UndoLogLimits {
  /** Longest log in UTF-16 units. Default 64 MiB. */
  readonly maxLength?: number
}

/** Maximum nesting of objects and arrays; Seata's own format needs 13. */
const maxDepth = 32

type JsonObject = Readonly<Record<string, unknown>>

/**
 * Reads an undo log that Settee or a Java Seata of any 1.x or 2.x version wrote.
 * @throws SETTEE_TX_BAD_UNDO_LOG on anything that is not such a log.
 */
export function decodeUndoLog(text: string, limits: UndoLogLimits = {}): BranchUndoLog {
  const maxLength = limits.maxLength ?? 64 * 2 ** 20
  if (text.length > maxLength) {
    throw badUndoLogError(`it has ${text.length} characters, but the limit is ${maxLength}`)
  }
  checkDepth(text)
  const log = objectOf(parseJson(text), `BranchUndoLog`)
  return {
    xid: stringOf(log, 'xid'),
    branchId: longOf(log, 'branchId'),
    statements: listOf(log, 'sqlUndoLogs').map(decodeStatement),
  }
}

type SourceReviver = (key: string, value: unknown, context: { source?: string }) => unknown

function parseJson(text: string): unknown {
  const keepDigits: SourceReviver = (_key, value, { source }) =>
    typeof value === 'number' ? new NumberToken(source!) : value
  try {
    return JSON.parse(text, keepDigits as (key: string, value: unknown) => unknown)
  } catch (error) {
    throw badUndoLogError(`it is not valid JSON: ${messageOf(error)}`)
  }
}

/** JSON.parse with a reviver is recursive, so the depth is checked before parsing. */
function checkDepth(text: string): void {
  let depth = 0
  let inString = false
  for (let i = 0; i < text.length; i++) {
    const unit = text.charCodeAt(i)
    if (inString) {
      if (unit === 0x5c) i++
      else if (unit === 0x22) inString = false
    } else if (unit === 0x22) inString = true
    else if (unit === 0x5b || unit === 0x7b) depth++
    else if (unit === 0x5d || unit === 0x7d) depth--
    if (depth > maxDepth)
      throw badUndoLogError(`it nests deeper than ${maxDepth} levels at character ${i}`)
  }
}

function decodeStatement(json: unknown): StatementUndoLog {
  const statement = objectOf(json, 'SQLUndoLog')
  const sqlType = stringOf(statement, 'sqlType')
  if (sqlType !== 'INSERT' && sqlType !== 'UPDATE' && sqlType !== 'DELETE') {
    throw badUndoLogError(
      `statements of type ${JSON.stringify(sqlType.slice(0, 50))} are not supported`,
    )
  }
  return {
    sqlType,
    tableName: stringOf(statement, 'tableName'),
    beforeImage: decodeRecords(getOwnProperty(statement, 'beforeImage')),
    afterImage: decodeRecords(getOwnProperty(statement, 'afterImage')),
    ...decodeExtension(statement),
  }
}

function decodeExtension(statement: JsonObject): Pick<StatementUndoLog, 'extension'> {
  if (getOwnProperty(statement, 'setteeExtension') === undefined) return {}
  const text = stringOf(statement, 'setteeExtension')
  try {
    return { extension: { ...(JSON.parse(text) as object) } }
  } catch (error) {
    throw badUndoLogError(`setteeExtension is not valid JSON: ${messageOf(error)}`)
  }
}

function decodeRecords(json: unknown): TableRecords {
  const records = objectOf(json, 'TableRecords', 'TableRecords$EmptyTableRecords')
  return {
    tableName: stringOf(records, 'tableName'),
    rows: listOf(records, 'rows').map((row) => ({
      fields: listOf(objectOf(row, 'Row'), 'fields').map(decodeField),
    })),
  }
}

function decodeField(json: unknown): Field {
  const field = objectOf(json, 'Field')
  const keyType = stringOf(field, 'keyType')
  if (keyType !== 'PRIMARY_KEY' && keyType !== 'NULL') {
    throw badUndoLogError(`keyType is ${JSON.stringify(keyType.slice(0, 50))}`)
  }
  return {
    name: stringOf(field, 'name'),
    isPrimaryKey: keyType === 'PRIMARY_KEY',
    jdbcType: Number(longOf(field, 'type')),
    value: withJsonTypes(decodeValue(getOwnProperty(field, 'value')), field),
  }
}

function withJsonTypes(value: UndoValue, field: JsonObject): UndoValue {
  if (value === null || getOwnProperty(field, 'setteeJsonTypes') === undefined) return value
  const storedTypes = stringOf(field, 'setteeJsonTypes')
  const version = /^(\d+);/.exec(storedTypes)
  if (version === null) throw badUndoLogError('setteeJsonTypes has no version')
  refuseNewerVersion(
    'a JSON value in undo_log',
    Number(version[1]),
    jsonTypesVersion,
    (text, options) => txError('SETTEE_TX_BAD_UNDO_LOG', text, options),
  )
  return { ...value, jsonTypes: storedTypes.slice(version[0].length) }
}

function decodeValue(json: unknown): UndoValue {
  const value = decodeJacksonValue(json)
  if (value !== undefined) return value
  throw badUndoLogError(`a value is ${String(JSON.stringify(json)).slice(0, 100)}`)
}

// ------------------------------------------------------------------------- checked access to JSON

/** Checks that `json` is an object of one of `classes`, in any Java package that Seata has used. */
function objectOf(json: unknown, ...classes: readonly string[]): JsonObject {
  if (typeof json !== 'object' || json === null || Array.isArray(json)) {
    throw badUndoLogError(`a ${classes[0]} is missing`)
  }
  const object = json as JsonObject
  const className = stringOf(object, '@class')
  const isKnown =
    /^(org\.apache|io)\.seata\./.test(className) &&
    classes.includes(className.slice(className.lastIndexOf('.') + 1))
  if (!isKnown) {
    throw badUndoLogError(
      `a ${classes[0]} has the class ${JSON.stringify(className.slice(0, 100))}`,
    )
  }
  return object
}

function getOwnProperty(object: JsonObject, key: string): unknown {
  return Object.hasOwn(object, key) ? object[key] : undefined
}

function stringOf(object: JsonObject, key: string): string {
  const value = getOwnProperty(object, key)
  if (typeof value !== 'string') throw badUndoLogError(`${key} is not a string`)
  return value
}

function longOf(object: JsonObject, key: string): Long {
  const value = getOwnProperty(object, key)
  if (!(value instanceof NumberToken) || !/^-?\d{1,19}$/.test(value.source)) {
    throw badUndoLogError(`${key} is not a 64-bit integer`)
  }
  const number = Number(value.source)
  return Number.isSafeInteger(number) ? number : BigInt(value.source)
}

/** A Java list: `["java.util.ArrayList", […]]`. */
function listOf(object: JsonObject, key: string): readonly unknown[] {
  const value = getOwnProperty(object, key)
  const isList =
    Array.isArray(value) &&
    value.length === 2 &&
    typeof value[0] === 'string' &&
    value[0].startsWith('java.util.') &&
    Array.isArray(value[1])
  if (!isList) throw badUndoLogError(`${key} is not a Java list`)
  return value[1] as readonly unknown[]
}

function badUndoLogError(reason: string): Error {
  return txError(
    'SETTEE_TX_BAD_UNDO_LOG',
    `the undo log cannot be used: ${reason}; inspect the row in undo_log and check which client ` +
      'wrote it',
  )
}
