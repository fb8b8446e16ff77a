/**
 * Statements outside of global transactions. Such a write may change a row that a global
 * transaction has changed too, which then could not roll back. So the write waits for the row.
 *
 * This file reads only the first words of a statement. Reads and schema changes go straight to the
 * driver, and the dialect analyses the rest (`outside-write.ts` in its folder).
 */
import { outsideXid, type OutsideWrites } from '@settee/drivers/internal'
import {
  currentContext,
  silentTracer,
  type Tracer,
  isSetteeError,
  type Logger,
} from '@settee/kit/internal'
import type { DatabaseSystem } from '@settee/sql/internal/text'
import { badOption } from '@settee/tx/internal/resource'
import { lockKeysOf, type LockableRecords } from './lock-keys.ts'
import type { Reach } from './open-branches.ts'
import { noteCommit } from './retry-on-lock-conflict.ts'

export interface OutsideOptions {
  /**
   * Whether a write or SELECT … FOR UPDATE outside of global transactions waits until no global
   * transaction holds its rows. Default true. With false, such a write can make a rollback fail, so
   * set it only if the two kinds of writes never share a row.
   */
  readonly respectGlobalLocks?: boolean
  /**
   * Tables that stay outside of global transactions, such as a framework's job queue or sessions,
   * as `table` or `schema.table`. A rollback does not undo their writes, and they have no global
   * locks. Give every process that writes them the same list. Default none.
   */
  readonly outsideTables?: readonly string[]
  readonly log?: Logger
}

const leadingTrivia = String.raw`^(?:[\s(]|--[^\n]*\n|#[^\n]*\n|/\*(?:[^*]|\*(?!/))*\*/)*`
const firstWord = new RegExp(`${leadingTrivia}([a-z]+)`, 'i')
const identifier = String.raw`"[^"]+"|\x60[^\x60]+\x60|[\w$\u0080-\uffff]+`
const writtenTable = new RegExp(
  String.raw`${leadingTrivia}(?:update|insert|delete|replace|merge)\s+` +
    String.raw`(?:(?:into|from|only|ignore|low_priority|quick)\s+)*((?:(?:${identifier})\.)?(?:${identifier}))`,
  'i',
)
/** First words of statements that may contain, or be followed by, a write or a locking read. */
const mayPrecedeWrite =
  /^(?:select|with|begin|start|set|savepoint|release|commit|rollback|explain)$/i
/**
 * ROW_COUNT() is included because it would report on an internal statement of the lock check
 * instead of the application's statement.
 */
const writesOrLocks =
  /\b(?:insert|update|delete|merge|replace\s+into|for\s+(?:key\s+)?share|row_count)\b/i
const opaqueStatement = /^(?:truncate|call|do|execute|load)$/i
const copyFrom = /^[^(]*(?:\([\w\s,"]*\))?\s*\bfrom\b|\bfrom\s+stdin\b/i
/** Keywords and built-in functions that ordinary reads put before a parenthesis. */
const readWords =
  'select|from|join|lateral|on|using|where|and|or|not|in|any|all|exists|as|by|having|when|then|else|' +
  'values|array|row|over|filter|union|distinct|cast|coalesce|nullif|greatest|least|extract|count|sum|' +
  String.raw`min|max|avg|now|lower|upper|concat|unnest|row_number|date_trunc|version|set_config|current_\w+|` +
  String.raw`(?:array|string)_agg|jsonb?_(?:agg|build_\w+)|(?:row_)?to_jsonb?|pg_\w+`
const callsFunction = new RegExp(
  String.raw`(?:["\u0080-\uffff]|\b(?!(?:${readWords})\s*\()\w+)\s*\(`,
  'i',
)
const laterWrite = /;\s*(?:insert|update|delete|replace|merge|truncate|call)\b/i

export class OutsideWriteMonitor implements OutsideWrites {
  readonly isChecked: boolean
  readonly tracer: Tracer
  /** Whether the dialect may be able to find the rows that functions write. */
  readonly #seesIndirectWrites: boolean
  /** Called before a schema change, so that seeds between migrations leave no outdated metadata. */
  readonly schemaListeners: Set<() => void> = new Set()

  /** @throws SETTEE_TX_BAD_OPTION. */
  constructor(options: OutsideOptions & { readonly tracer?: Tracer }, system?: DatabaseSystem) {
    const { respectGlobalLocks = true } = options
    this.tracer = options.tracer ?? silentTracer
    if (typeof respectGlobalLocks !== 'boolean') {
      throw badOption(`respectGlobalLocks must be true or false, not ${String(respectGlobalLocks)}`)
    }
    this.isChecked = respectGlobalLocks
    this.#seesIndirectWrites = system === 'postgresql'
  }

  xidOf(text: unknown): string | undefined {
    if (!this.isChecked || typeof text !== 'string') return undefined
    return currentContext().checksGlobalLocks !== false && this.#mayWrite(text)
      ? outsideXid
      : undefined
  }

  #mayWrite(text: string): boolean {
    const table = writtenTableOf(text)
    if (table !== undefined) return !isSetteeTable(table) || text.includes(';')
    const word = firstWordOf(text)
    if (/^commit$/i.test(word)) noteCommit()
    if (/^(?:create|alter|drop|rename)$/i.test(word)) for (const one of this.schemaListeners) one()
    if (/^(?:insert|update|delete|replace|merge)$/i.test(word) || laterWrite.test(text)) return true
    if (mayPrecedeWrite.test(word))
      return writesOrLocks.test(text) || (this.#seesIndirectWrites && callsFunction.test(text))
    return opaqueStatement.test(word) || (/^copy$/i.test(word) && copyFrom.test(text))
  }
}

export function firstWordOf(text: string): string {
  return firstWord.exec(text)?.[1] ?? ''
}

/** The table of a text that begins with a change, with its schema and quotes. */
export function writtenTableOf(text: string): string | undefined {
  return writtenTable.exec(text)?.[1]
}

/** The reach of a text that is not analysed: each table whose name occurs in it. */
export function tablesNamedIn(text: string): Reach {
  const lowerText = text.toLowerCase()
  const isNamed = (tableName: string): boolean =>
    new RegExp(String.raw`(?<![\w$])${RegExp.escape(bareName(tableName))}(?![\w$])`).test(lowerText)
  return { changes: isNamed, isRelated: isNamed }
}

/** Turns `"public"."Stock"` into `stock`. */
export function bareName(name: string): string {
  return name
    .slice(name.lastIndexOf('.') + 1)
    .replaceAll(/["`]/g, '')
    .toLowerCase()
}

/** Settee's own tables, whose rows no global transaction locks. */
export function isSetteeTable(name: string): boolean {
  return /^(?:settee_\w+|undo_log|tcc_fence_log)$/.test(bareName(name))
}

/** Whether AT mode has refused a statement, as opposed to the database or the coordinator. */
export function isRefusal(error: unknown): boolean {
  return isSetteeError(error, 'SETTEE_TX_UNSUPPORTED_SQL')
}

/** Maximum number of rows that {@link CheckedRows} remembers. */
const maxCheckedRows = 10_000

/**
 * The rows that an open local transaction has locked and found free of global locks. They are not
 * checked again, because no branch can have changed them since. A branch may meanwhile have
 * acquired their global locks and be waiting for the row locks, so waiting for that branch would
 * deadlock. Constraint locks are always checked, because no row lock keeps a branch from taking them.
 */
export class CheckedRows {
  readonly #keys = new Set<string>()

  get isEmpty(): boolean {
    return this.#keys.size === 0
  }

  add(tables: readonly LockableRecords[]): void {
    for (const { tableName, rows, use } of tables) {
      if (use !== undefined) continue
      for (const row of rows.slice(0, maxCheckedRows - this.#keys.size)) {
        this.#keys.add(lockKeysOf([{ tableName, rows: [row] }]))
      }
    }
  }

  /** The rows that still need a check. */
  without(tables: readonly LockableRecords[]): readonly LockableRecords[] {
    if (this.isEmpty) return tables
    return tables.map((table) => {
      if (table.use !== undefined) return table
      const { tableName, rows } = table
      return {
        tableName,
        rows: rows.filter((row) => !this.#keys.has(lockKeysOf([{ tableName, rows: [row] }]))),
      }
    })
  }

  clear(): void {
    this.#keys.clear()
  }
}
