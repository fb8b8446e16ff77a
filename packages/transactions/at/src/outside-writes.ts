/**
 * Statements outside of global transactions. Such a write may change a row that a global
 * transaction has changed too, which then cannot roll back. With `respectGlobalLocks` the write
 * waits for the row. Without it, Settee logs one warning for each table that is written both inside
 * and outside.
 *
 * This file reads only the first words of a statement. Reads and schema changes go straight to the
 * driver, and the dialect analyses the rest (`outside-write.ts` in its folder).
 */
import { outsideXid, type Conflict, type OutsideWrites } from '@settee/drivers/internal'
import {
  currentContext,
  isSetteeError,
  messageOf,
  processLogger,
  type Logger,
} from '@settee/kit/internal'
import type { DatabaseSystem } from '@settee/sql/internal/text'
import { badOption, txError } from '@settee/tx/internal/resource'
import { outsideHolderXid, type LockEnvironment } from './global-lock.ts'
import { describeLockKeys, lockKeysOf, type LockableRecords } from './lock-keys.ts'
import { noteCommit } from './retry-on-lock-conflict.ts'

export interface OutsideOptions {
  /**
   * If true, a write or SELECT … FOR UPDATE outside of global transactions waits until no global
   * transaction holds its rows, and fails while the coordinator is unreachable. By default such a
   * statement does not wait, and a warning is logged for each table that is written both inside and
   * outside of global transactions. False turns that warning off.
   */
  readonly respectGlobalLocks?: boolean
  readonly log?: Logger
}

const leadingTrivia = String.raw`^(?:[\s(]|--[^\n]*\n|#[^\n]*\n|/\*(?:[^*]|\*(?!/))*\*/)*`
const firstWord = new RegExp(`${leadingTrivia}([a-z]+)`, 'i')
const identifier = String.raw`"[^"]+"|\x60[^\x60]+\x60|[\w$\u0080-\uffff]+`
const writtenTable = new RegExp(
  String.raw`${leadingTrivia}(?:update|insert|delete|replace|merge)\s+` +
    String.raw`(?:(?:into|from|only|ignore|low_priority|quick)\s+)*(?:(?:${identifier})\.)?(${identifier})`,
  'i',
)
/** First words of statements that may contain, or be followed by, a write or a locking read. */
const mayPrecedeWrite = /^(?:select|with|begin|start|set|savepoint|release|commit|rollback)$/i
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
const laterWrite = /;\s*(?:insert|update|delete|replace|merge)\b/i

/** Maximum number of tables, and of warnings, that are remembered. */
const maxNames = 10_000

export class OutsideWriteMonitor implements OutsideWrites {
  readonly isChecked: boolean
  readonly #warnsOfTables: boolean
  /** Whether the dialect may be able to find the rows that routines and COPY write. */
  readonly #seesIndirectWrites: boolean
  readonly #log: Logger
  /** How each table has been written so far. */
  readonly #tables = new Map<string, 'inside' | 'outside' | 'both'>()
  readonly #warnedReasons = new Set<string>()

  /** @throws SETTEE_TX_BAD_OPTION. */
  constructor(
    { respectGlobalLocks, log = processLogger.component('tx') }: OutsideOptions,
    system?: DatabaseSystem,
  ) {
    if (respectGlobalLocks !== undefined && typeof respectGlobalLocks !== 'boolean') {
      throw badOption(`respectGlobalLocks must be true or false, not ${String(respectGlobalLocks)}`)
    }
    this.isChecked = respectGlobalLocks === true
    this.#warnsOfTables = respectGlobalLocks === undefined
    this.#seesIndirectWrites = system === 'postgresql'
    this.#log = log
  }

  xidOf(text: unknown): string | undefined {
    if (typeof text !== 'string' || currentContext().checksGlobalLocks === false) return undefined
    if (!this.isChecked && !this.#warnsOfTables) return undefined
    const table = writtenTable.exec(text)?.[1]
    if (!this.isChecked) {
      if (table !== undefined) this.noteWrite(table, 'outside')
      return undefined
    }
    if (table !== undefined)
      return isSetteeTable(table) && !text.includes(';') ? undefined : outsideXid
    return this.#xidByFirstWord(text)
  }

  #xidByFirstWord(text: string): string | undefined {
    const word = firstWord.exec(text)?.[1] ?? ''
    if (/^commit$/i.test(word)) noteCommit()
    if (/^(?:insert|update|delete|replace|merge)$/i.test(word)) return outsideXid
    if (mayPrecedeWrite.test(word)) {
      const mayWrite =
        writesOrLocks.test(text) || (this.#seesIndirectWrites && callsFunction.test(text))
      return mayWrite ? outsideXid : undefined
    }
    if (opaqueStatement.test(word) || (/^copy$/i.test(word) && copyFrom.test(text))) {
      if (this.#seesIndirectWrites && /^(?:call|do|copy)$/i.test(word)) return outsideXid
      this.warnUnchecked(`the rows that ${word.toUpperCase()} changes are not known`)
    } else if (laterWrite.test(text)) {
      this.warnUnchecked(`a string that begins with ${word.toUpperCase()} also changes rows`)
    }
    return undefined
  }

  /** @param name the table's name, with or without schema and quotes. */
  noteWrite(name: string, where: 'inside' | 'outside'): void {
    if (!this.#warnsOfTables) return
    const table = bareName(name)
    const previousUse = this.#tables.get(table)
    if (previousUse === where || previousUse === 'both') return
    if (previousUse === undefined) {
      if (this.#tables.size < maxNames) this.#tables.set(table, where)
      return
    }
    this.#tables.set(table, 'both')
    if (isSetteeTable(table)) return
    this.#log.warn(
      `the table "${table}" is written both inside and outside of global transactions. A write ` +
        'outside ignores global locks, so it can make a rollback fail. Pass ' +
        '{ respectGlobalLocks: true } to at() or atDriver(), or false if the writes never share a row',
    )
  }

  /** Warns that a statement runs without the check, once for each reason. */
  warnUnchecked(reason: unknown): void {
    // Drops the remedy of a refusal, and the parser's excerpt, which may contain values.
    const key = messageOf(reason)
      .replace(' was refused inside a global transaction', '')
      .replace(/(?:;| \().*/s, '')
    if (this.#warnedReasons.has(key) || this.#warnedReasons.size >= maxNames) return
    this.#warnedReasons.add(key)
    this.#log.warn(
      `a statement outside of global transactions ran without waiting for global locks (${key}). ` +
        'If it changes a row that a global transaction holds, that transaction cannot roll back',
    )
  }
}

/** Turns `"public"."Stock"` into `stock`. */
function bareName(name: string): string {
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

/** Maximum number of rows in one lock query to the coordinator, whose frames have a size limit. */
const rowsPerLockQuery = 5000

/**
 * Asks the coordinator whether a global transaction holds one of the rows. The result stays valid
 * while the caller holds their row locks, because no branch can change the rows then.
 * @throws SETTEE_TX_COORDINATOR_UNAVAILABLE.
 */
export async function findHeldRows(
  { port, resourceId }: LockEnvironment,
  tables: readonly LockableRecords[],
): Promise<Conflict | undefined> {
  // A write outside of global transactions is never undone, so it holds no constraint locks.
  const checkedTables = tables.filter(({ use }) => use === undefined || use === 'await')
  for (const batch of splitIntoQueries(checkedTables)) {
    const lockKeys = lockKeysOf(batch)
    if (await port.isLockable(outsideHolderXid(), resourceId, lockKeys)) continue
    const error = txError(
      'SETTEE_TX_LOCK_CONFLICT',
      `a global transaction holds a row of ${describeLockKeys(lockKeys)} in ${resourceId}, so the ` +
        'statement has changed nothing; try again after that transaction has ended',
      { details: { resourceId } },
    )
    return { error, lockKeys, isRead: true }
  }
  return undefined
}

function* splitIntoQueries(tables: readonly LockableRecords[]): Generator<LockableRecords[]> {
  let batch: LockableRecords[] = []
  let rowCount = 0
  for (const table of tables) {
    for (let from = 0; from < table.rows.length; from += rowsPerLockQuery) {
      const rows = table.rows.slice(from, from + rowsPerLockQuery)
      if (rowCount + rows.length > rowsPerLockQuery) {
        yield batch
        batch = []
        rowCount = 0
      }
      batch.push({ ...table, rows })
      rowCount += rows.length
    }
  }
  if (rowCount > 0) yield batch
}
