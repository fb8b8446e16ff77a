/**
 * One statement of the application on `mariadb`, intercepted before the driver's method is called.
 */
import { findPlaceholders, type QuotingMode } from '@settee/sql/internal/text'
import { readResultOf, type ReadResult } from '../read-result.ts'
import { encodeGeometry, isGeoJson } from './geometry.ts'
import type { MariadbConnection, MariadbParameters, MariadbPrepared } from './mariadb-driver.ts'
import { isOk, type MariadbSession } from './mariadb-session.ts'
import { restoreText } from './restore-text.ts'
import { isScalar } from './sql-literals.ts'
import {
  ServerStatus,
  type RunOptions,
  type StatementCall,
  type StatementResult,
  type StatementText,
} from './session.ts'

export interface MariadbCallOptions {
  readonly xid: string | undefined
  readonly text: StatementText
  readonly isPrepared: boolean
  /** The statement, if the application has prepared it before. */
  readonly prepared?: MariadbPrepared
  readonly batch?: readonly (readonly unknown[])[] | undefined
  /** Calls the driver's method, with a replacement text if one is given. */
  readonly perform: (replacement: StatementText | undefined) => Promise<unknown>
  /** The receiver of the rows, if they are streamed. */
  readonly stream?: { buffer(): void; restart(): void }
  /** Combines the results of several runs. Default: the format of a multi-statement result. */
  readonly combine?: (outcomes: readonly unknown[]) => unknown
}

export class MariadbCall implements StatementCall {
  readonly xid: string | undefined
  readonly sql: string
  readonly values: readonly unknown[]
  readonly isPrepared: boolean
  readonly batch: readonly (readonly unknown[])[] | undefined
  readonly #session: MariadbSession
  readonly #options: MariadbCallOptions
  #outcomes: unknown[] = []

  constructor(session: MariadbSession, options: MariadbCallOptions) {
    this.#session = session
    this.#options = options
    this.xid = options.xid
    this.sql = options.text.sql
    this.values = options.text.values
    this.isPrepared = options.isPrepared
    this.batch = options.batch
  }

  get readResult(): ReadResult | undefined {
    const outcome = this.#options.stream === undefined ? this.outcome : undefined
    const [rows, columns] = hasMeta(outcome) ? outcome : [outcome, Object(outcome).meta as unknown]
    const names =
      Array.isArray(columns) && columns.map((one: { name?: () => unknown }) => one.name?.())
    return readResultOf(rows, names)
  }

  buffer(): void {
    this.#options.stream?.buffer()
  }

  async run(
    replacement?: StatementText,
    { isAppended = false }: RunOptions = {},
  ): Promise<StatementResult> {
    if (this.#session.isClosed) throw closedError()
    if (!isAppended) {
      this.#outcomes = []
      this.#options.stream?.restart()
    }
    let outcome: unknown
    try {
      outcome = await this.#options.perform(replacement)
    } catch (error) {
      this.#session.forgetState()
      if (replacement !== undefined) restoreText(error, replacement.sql, this.sql)
      throw error
    }
    this.#session.noteStatement(replacement?.sql ?? this.sql)
    this.#outcomes.push(outcome)
    return this.#session.readResult(outcome)
  }

  /** The result for the application. */
  get outcome(): unknown {
    if (this.#outcomes.length < 2) return this.#outcomes[0]
    return (this.#options.combine ?? combineStatements)(this.#outcomes)
  }
}

/** Builds a multi-statement result. With `metaAsArray`, rows and columns are separate lists. */
function combineStatements(outcomes: readonly unknown[]): unknown {
  if (!outcomes.every(hasMeta)) return outcomes
  return [
    outcomes.map(([rows]) => rows),
    outcomes.map(([rows, meta]) => (isOk(rows) ? null : meta)),
  ]
}

/** Whether `outcome` is a `[rows, meta]` pair from `metaAsArray`, rather than a list of rows. */
function hasMeta(outcome: unknown): outcome is readonly [rows: unknown, meta: unknown] {
  if (!Array.isArray(outcome) || outcome.length !== 2 || 'meta' in outcome) return false
  return isOk(outcome[0]) || Array.isArray(outcome[0])
}

/** Builds the result of a batch from the results of its individual rows. */
function combineBatch(outcomes: readonly unknown[], keepsEachResult: boolean): unknown {
  const [first] = outcomes
  const isRowsMetaPair = Array.isArray(first) && isOk(first[0])
  const results = isRowsMetaPair ? outcomes.map((one) => (one as unknown[])[0]) : outcomes
  if (!results.every(isOk)) return outcomes.flat()
  const total = {
    affectedRows: results.reduce((rows, one) => rows + one.affectedRows, 0),
    insertId: results[0]!.insertId,
    warningStatus: results.at(-1)!.warningStatus,
  }
  const combined = keepsEachResult ? results : total
  return isRowsMetaPair ? [combined, undefined] : combined
}

/**
 * The error for a connection that is already closed. It is thrown early, because the driver's
 * streams cannot handle a connection that is lost before they start.
 */
function closedError(): Error {
  return Object.assign(new Error('The connection was closed while a statement was under way.'), {
    code: 'ER_CMD_CONNECTION_CLOSED',
    fatal: true,
  })
}

/** A batch as AT mode sees it: one text, and the values of each of its rows. */
export function describeBatch(
  { opts, sql, values }: MariadbParameters,
  connection: MariadbConnection,
): Omit<MariadbCallOptions, 'xid' | 'perform'> {
  const rowStatements = batchRows(sql, values, modeOf(connection)).map((set) =>
    readStatement({ sql, values: set }, connection, true),
  )
  return {
    text: { sql: rowStatements[0]?.sql ?? sql, values: [] },
    isPrepared: true,
    batch: rowStatements.map((set) => set.values),
    combine: (outcomes) =>
      combineBatch(outcomes, hasFullResult({ ...connection.opts, ...opts }, connection)),
  }
}

/**
 * Whether a batch returns a result for each row. That is the driver's default when MariaDB's bulk
 * command is not used, as on MySQL.
 */
function hasFullResult(
  { bulk, fullResult }: Readonly<Record<string, unknown>>,
  { info }: MariadbConnection,
): boolean {
  return typeof fullResult === 'boolean'
    ? fullResult
    : bulk === false || info.serverVersion?.mariaDb === false
}

/**
 * The driver treats a flat list as one row, unless the statement has a single placeholder or named
 * placeholders.
 */
function batchRows(sql: string, values: unknown, mode: QuotingMode): readonly unknown[] {
  if (!Array.isArray(values)) return [values]
  const isFlat = values.length > 0 && !Array.isArray(values[0])
  return isFlat && findPlaceholders(sql, mode, false).length > 1 ? [values] : values
}

/**
 * Normalises a call to a text with one value for each `?`. Named placeholders become `?`. If a
 * value is not a scalar (a list, in the text protocol), all values are written into the text.
 */
export function readStatement(
  { sql, values }: Pick<MariadbParameters, 'sql' | 'values'>,
  connection: MariadbConnection,
  isPrepared: boolean,
): StatementText {
  const positional = readPositional(sql, values, modeOf(connection))
  const sentValues = positional.values.map((value) => asSent(value, connection))
  if (isPrepared || positional.values.every(isScalar))
    return { sql: positional.sql, values: sentValues }
  return { sql: inlineValues(positional, connection), values: [] }
}

/**
 * The quoting mode of the driver: it decides from the server's status whether backslashes escape,
 * and treats both single and double quotes as string delimiters.
 */
function modeOf({ info }: MariadbConnection): QuotingMode {
  const hasNoBackslashEscapes = ((info.status ?? 0) & ServerStatus.NO_BACKSLASH_ESCAPES) !== 0
  return { hasNoBackslashEscapes, hasAnsiQuotes: false }
}

function readPositional(sql: string, values: unknown, mode: QuotingMode): StatementText {
  if (values === undefined || values === null) return { sql, values: [] }
  if (Array.isArray(values)) return { sql, values }
  if (isScalar(values)) return { sql, values: [values] }
  const placeholders = findPlaceholders(sql, mode, true)
  if (placeholders.length === 0) return { sql, values: [values] }
  const namedValues = values as Record<string, unknown>
  let text = ''
  let offset = 0
  for (const placeholder of placeholders) {
    text += `${sql.slice(offset, placeholder.start)}?`
    offset = placeholder.end
  }
  return {
    sql: text + sql.slice(offset),
    values: placeholders.map(({ name }) => namedValues[name!]),
  }
}

function inlineValues({ sql, values }: StatementText, connection: MariadbConnection): string {
  let text = ''
  let offset = 0
  findPlaceholders(sql, modeOf(connection), false).forEach((placeholder, index) => {
    text += sql.slice(offset, placeholder.start) + connection.escape(values[index])
    offset = placeholder.end
  })
  return text + sql.slice(offset)
}

/**
 * Converts a value to the form that the server receives: geometries as bytes, other objects as
 * text.
 */
function asSent(value: unknown, connection: MariadbConnection): unknown {
  if (value === undefined) return null
  if (value instanceof Date) return connection.escape(value).slice(1, -1)
  if (isScalar(value)) return value
  if (isGeoJson(value)) return encodeGeometry(value)
  const formattable = value as { toSqlString?: () => unknown }
  return typeof formattable.toSqlString === 'function'
    ? String(formattable.toSqlString())
    : JSON.stringify(value)
}
