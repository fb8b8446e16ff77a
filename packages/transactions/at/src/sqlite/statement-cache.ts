/**
 * Compiled statements of one connection, by their text.
 *
 * A statement is compiled under the authorizer (see authorizer.ts), once for use inside and once
 * for use outside of global transactions, because the two are compiled differently.
 */
import type { DatabaseSync, SQLInputValue, StatementSync } from 'node:sqlite'
import { inDriver } from '@settee/drivers/internal'
import { createLruCache } from '@settee/kit/internal/lru-cache'
import { sqlite } from './node-sqlite.ts'
import { prepareExactArrays } from './exact-statements.ts'
import { txError } from '@settee/tx/internal/resource'
import { type Analysis, StatementAnalyzer } from './authorizer.ts'
import { findPlaceholders, hasStatement, type Placeholders } from './placeholders.ts'
import { fromJsValue, type SqliteValue, toJsValue } from './sqlite-value.ts'

/** The subset of `pg`'s QueryResult that the SQLite pool provides. */
export interface QueryResult<Row = Record<string, unknown>> {
  readonly rows: Row[]
  /** Rows changed or returned; null for statements that do neither. */
  readonly rowCount: number | null
  readonly fields: readonly { readonly name: string }[]
}

/** A compiled statement and what it does. */
export interface CompiledStatement extends Analysis {
  readonly text: string
  run(values: readonly unknown[]): QueryResult
}

export interface StatementCache {
  /**
   * Compiles a statement, or takes it from the cache.
   * @param isTracked whether it is to run in a global transaction.
   * @throws SETTEE_TX_UNSUPPORTED_SQL with the reason, SETTEE_TX_BAD_QUERY, or SQLite's own error.
   */
  compile(text: string, isTracked: boolean): CompiledStatement
  /** Clears the cache, after a schema change. */
  clear(): void
}

/**
 * @param limit the maximum number of cached statements, counted separately for use inside and
 *   outside of global transactions.
 */
export function createStatementCache(database: DatabaseSync, limit: number): StatementCache {
  const trackedStatements = createLruCache<string, CompiledStatement>(limit)
  const untrackedStatements = createLruCache<string, CompiledStatement>(limit)
  let analyzer: StatementAnalyzer | undefined
  database.setAuthorizer(
    (...request) => analyzer?.authorize(...request) ?? sqlite.constants.SQLITE_OK,
  )

  function compileUncached(text: string, isTracked: boolean): CompiledStatement {
    const statementAnalyzer = new StatementAnalyzer(isTracked)
    analyzer = statementAnalyzer
    let statement: StatementSync
    try {
      statement = prepareExactArrays(database, text)
    } catch (error) {
      const { refusal } = statementAnalyzer.result
      throw refusal === undefined || !isDenied(error)
        ? error
        : unsupportedError(text, refusal, error)
    } finally {
      analyzer = undefined
    }
    const analysis = statementAnalyzer.result
    if (analysis.refusal !== undefined) throw unsupportedError(text, analysis.refusal)
    if (hasStatement(text.slice(statement.sourceSQL.length))) {
      throw unsupportedError(text, 'it contains several statements, and only the first would run')
    }
    return createStatement(text, statement, analysis)
  }

  return {
    compile(text, isTracked) {
      const cache = isTracked ? trackedStatements : untrackedStatements
      const cached = cache.get(text)
      if (cached !== undefined) return cached
      const compiled = compileUncached(text, isTracked)
      cache.set(text, compiled)
      return compiled
    },
    clear() {
      trackedStatements.clear()
      untrackedStatements.clear()
    },
  }
}

/**
 * Adapts a statement of {@link prepareExactArrays} to the conventions of `pg`: parameters, rows,
 * counts.
 */
export function createStatement(
  text: string,
  statement: StatementSync,
  analysis: Analysis,
): CompiledStatement {
  const placeholders = findPlaceholders(text)
  const returnsRows = statement.columns().length > 0
  return {
    ...analysis,
    text,
    run(values) {
      const parameters = bind(placeholders, values) as SQLInputValue[]
      if (returnsRows) {
        const rows = inDriver(() => statement.all(...parameters)) as unknown as SqliteValue[][]
        // Read after each run, because SQLite recompiles a statement when its tables have changed.
        const fields = statement.columns().map(({ name }) => ({ name }))
        return { rows: rows.map((row) => toRow(fields, row)), rowCount: rows.length, fields }
      }
      const { changes } = inDriver(() => statement.run(...parameters))
      return {
        rows: [],
        rowCount: analysis.effect === 'write' ? Number(changes) : null,
        fields: [],
      }
    },
  }
}

function bind(placeholders: Placeholders, values: readonly unknown[]): readonly unknown[] {
  const { style, count } = placeholders
  if (values.length !== count) {
    throw txError(
      'SETTEE_TX_BAD_QUERY',
      `the statement has ${count} parameters, but ${values.length} values were given`,
    )
  }
  const boundValues = values.map(fromJsValue)
  if (style === 'positional') return boundValues
  return [Object.fromEntries(boundValues.map((value, index) => [`$${index + 1}`, value]))]
}

function toRow(
  fields: readonly { readonly name: string }[],
  values: readonly SqliteValue[],
): Record<string, unknown> {
  // fromEntries defines own properties, so a column named __proto__ cannot change the row's
  // prototype.
  return Object.fromEntries(fields.map(({ name }, i) => [name, toJsValue(values[i]!)]))
}

function isDenied(error: unknown): boolean {
  // SQLITE_AUTH
  return error instanceof Error && 'errcode' in error && error.errcode === 23
}

function unsupportedError(text: string, reason: string, cause?: unknown): Error {
  return txError(
    'SETTEE_TX_UNSUPPORTED_SQL',
    `refused before it ran: ${reason} (statement: ${text.trim().slice(0, 200)})`,
    { cause },
  )
}
