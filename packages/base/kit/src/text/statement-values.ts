/** Removes a statement and its values from the error messages of databases, drivers and ORMs. */

export type ErrorFields = Readonly<Record<string, unknown>>

/** Replaces a statement whose error has no cause. The message catalog of `tx` has the same text. */
export const queryFailedText = 'a query has failed'

/** A database's message is cut here, which bounds the time that the patterns need. */
const maxMessageLength = 2000
/** A statement is looked for only in this part of a text, which is more than any log or incident shows. */
const maxSearchedLength = 16_384

const statementStart =
  /^[\s(]*(?:\/\*|--|(?:select|insert|update|delete|replace|merge|with|call|do|set|create|alter)\s)/i
const statementInText =
  /\b(?:(?:insert|replace|merge) (?:ignore )?into \S+ ?(?:\(|values)|update \S+ set |delete from \S+ where |select [^]{1,999}? from \S+ (?:where|as|\w+ join) )/i
/** Prose that merely has the words of a statement lacks these. */
const valueSign = /[\d=<>('"`?]/
const sqlString = /'[^'\\]*(?:\\.[^'\\]*)*'?/gs
/** Distinguishes a message from the rest of a subtraction. */
const proseStart = /^[a-z_]+:? (?!(?:where|from|as|and|or)\b)[a-z'"]/i
/** What Prisma puts before the message of a driver's error: a title, and the caller's source. */
const prismaCall = /^.* in\n[^]*?\n\S*→.*|^.*/
/** Identifies a database's message in a text that has lost the fields of its error. */
const knownMessage =
  /Duplicate entry '|invalid input (?:syntax|value) for |ncorrect \w+ value: '|SQLState: \w{5}\)/
/**
 * Group 1 matches a quoted name. Any other quote starts a value. Databases do not escape values, so
 * it ends at the last possible quote.
 */
const nameOrValue =
  /((?:\b(?:column|constraint|database|domain|field|file|function|host|identifier|index|key|parameter|policy|reference|relation|role|schema|sequence|table|trigger|type|user|variable|view) |@)(['"])[^'"]*\2| in '[\w ]+')|(?<!\w)['"«»](?:.*['"](?=[^'"]* for (?:key|column) )|.*['"«»]|.*)/gis

/** Whether a database, its driver or Prisma has written the message of `error`. */
export function isDatabaseError(error: ErrorFields): boolean {
  const { code, name, severity, sqlState, sqlMessage, originalCode } = error
  if (typeof (sqlState ?? sqlMessage ?? originalCode) === 'string') return true
  if (typeof name === 'string' && name.startsWith('PrismaClient')) return true
  const codes = severity === undefined ? /^(?:2[23]|42)\w{3}$|^ER_/ : /^[\dFHPX][\dA-Z]{4}$/
  return typeof code === 'string' && codes.test(code)
}

/** Whether the properties of `error` may contain a statement's values. */
export function hasStatement(error: ErrorFields): boolean {
  const { sql, query, params, parameters, bindings, criteria } = error
  const values = query === undefined ? criteria : (params ?? parameters ?? bindings)
  return (
    isDatabaseError(error) || (sql ?? values) !== undefined || isQuoted(query, error['message'])
  )
}

/** @param causeText replaces a message that consists only of the statement. */
export function hideValues(
  message: string,
  error: ErrorFields,
  causeText = queryFailedText,
): string {
  const { sqlMessage, query, sql, code, sqlState, originalCode } = error
  let isOfDatabase = isDatabaseError(error)
  let text = typeof sqlMessage === 'string' && message.includes(sqlMessage) ? sqlMessage : message
  // Drizzle
  const queryStart = text.indexOf('Failed query: ')
  if (queryStart >= 0 && text.includes('params: ', queryStart))
    return text.slice(0, queryStart) + causeText
  const callStart = text.search(/Invalid \S+ invocation/)
  if (callStart >= 0) {
    // Prisma also wraps Settee's own errors, whose messages have no statement's values.
    const isOwn = String(code).startsWith('SETTEE_')
    text = text.slice(0, callStart).trimStart() + readPrismaReason(text.slice(callStart), isOwn)
    if (isOwn) return text
    isOfDatabase = true
  }
  text = removeKnexStatement(text, isOfDatabase)
  if (isQuoted(query, text) || isQuoted(sql, text)) return causeText
  // TypeORM's EntityNotFoundError, and PostgreSQL's details.
  const detail = /entity of type "\w+" matching: |Key \(.{1,200}?\)=|Failing row contains /s.exec(
    text.slice(0, maxSearchedLength),
  )
  if (detail !== null) text = `${text.slice(0, detail.index)}${detail[0]}***`
  const start = isOfDatabase ? 0 : text.search(knownMessage)
  if (start < 0) return text
  const masked = text
    .slice(start, start + maxMessageLength)
    .replace(/\ssql: .*/s, '')
    .replaceAll(nameOrValue, (_, name?: string) => name ?? '***')
  // Data exceptions, and errors that a trigger raises, also have values without quotes.
  const hasBareValues = /^(?:22|45|P0|1644)/.test(String(sqlState ?? originalCode ?? code))
  const bareValue = /(?<!\S)[^\s'"`(]*(?:\d{4}|@)\S*/g
  return text.slice(0, start) + (hasBareValues ? masked.replaceAll(bareValue, '***') : masked)
}

/** Prisma prints the call with its arguments, and then the reason. A database's reason has one line. */
function readPrismaReason(text: string, isOwn: boolean): string {
  if (isOwn) return text.replace(prismaCall, '').trim()
  const reason = text.trimEnd().split('\n').at(-1)!
  return /, message: "((?:\\.|[^"\\])*)"/.exec(reason)?.[1]?.replaceAll('\\"', '"') ?? reason
}

function isQuoted(statement: unknown, text: unknown): boolean {
  const isStatement = typeof statement === 'string' && statementStart.test(statement)
  return isStatement && String(text).includes(statement)
}

/** Knex writes `STATEMENT - MESSAGE`. Both parts may contain the separator too. */
function removeKnexStatement(text: string, isOfDatabase: boolean): string {
  if (!text.includes(' - ')) return text
  const isCertain = isOfDatabase && statementStart.test(text)
  const start = isCertain ? 0 : text.slice(0, maxSearchedLength).search(statementInText)
  if (start < 0) return text
  const code = text.slice(start).replaceAll(sqlString, (value) => '?'.repeat(value.length))
  // The message has its values after a colon, or after these words.
  const separator = code.split(/: |Duplicate entry/, 1)[0]!.lastIndexOf(' - ')
  const rest = text.slice((separator < 0 ? text.lastIndexOf(' - ') : start + separator) + 3)
  const isStatement = proseStart.test(rest) && valueSign.test(text.slice(start, -rest.length))
  return isCertain || isStatement ? text.slice(0, start) + rest : text
}
