/**
 * The option `outsideTables`: tables whose writes stay outside of global transactions, such as a
 * framework's job queue. They get no undo record and no global lock.
 *
 * Foreign keys between such a table and the others are still checked. A rollback could not delete a
 * row that an outside table references, nor restore a row whose parent there is gone.
 */
import { refuse, type Conflict } from '@settee/drivers/internal'
import { branchXid, processLogger, type Logger } from '@settee/kit/internal'
import type { DatabaseSystem } from '@settee/sql/internal/text'
import { badOption } from '@settee/tx/internal/resource'
import { isOfForeignKey } from './constraint-locks.ts'
import type { LockEnvironment } from './global-lock.ts'
import { lockIdsOf, lockKeysOf, type LockableRecords } from './lock-keys.ts'
import type { OutsideLocks } from './outside-locks.ts'
import { isSetteeTable, type OutsideOptions } from './outside-writes.ts'

/** `table` or `schema.table`, without quotes. */
const entryPattern = /^(?:[^\s."`](?:[^."`]*[^\s."`])?\.)?[^\s."`](?:[^."`]*[^\s."`])?$/

/** @throws SETTEE_TX_BAD_OPTION. */
export function checkOutsideTables({ outsideTables = [] }: OutsideOptions): void {
  if (!Array.isArray(outsideTables))
    throw badOption("outsideTables must be a list of names, such as ['job_record']")
  for (const entry of outsideTables as readonly unknown[]) {
    if (typeof entry !== 'string' || !entryPattern.test(entry)) {
      throw badOption(
        `outsideTables contains ${JSON.stringify(entry)}; write table or schema.table, without quotes`,
      )
    }
    if (isSetteeTable(entry))
      throw badOption(`outsideTables must not contain Settee's own table "${entry}"; remove it`)
  }
}

export class OutsideTables {
  readonly isEmpty: boolean
  readonly #entries: readonly string[]
  readonly #names: ReadonlySet<string>
  readonly #isCaseSensitive: boolean
  readonly #log: Logger
  #hasLookedUp = false

  /** @throws SETTEE_TX_BAD_OPTION. */
  constructor(options: OutsideOptions, system: DatabaseSystem) {
    checkOutsideTables(options)
    this.#entries = [...(options.outsideTables ?? [])]
    this.#isCaseSensitive = system === 'postgresql'
    this.#names = new Set(this.#entries.map((entry) => this.#fold(entry)))
    this.#log = options.log ?? processLogger.component('tx')
    this.isEmpty = this.#names.size === 0
  }

  /**
   * An entry without a schema covers the tables of that name in all schemas.
   * @param name without quotes.
   */
  has(name: string, schema?: string): boolean {
    if (this.isEmpty) return false
    const names = this.#names
    return (
      names.has(this.#fold(name)) ||
      (schema !== undefined && names.has(this.#fold(`${schema}.${name}`)))
    )
  }

  /** @param qualifiedName `schema.table` or `table`, with or without quotes. */
  hasQualified(qualifiedName: string): boolean {
    if (this.isEmpty) return false
    const [name, schema] = qualifiedName.replaceAll(/["`]/g, '').split('.').toReversed()
    return this.has(name!, schema)
  }

  /**
   * Warns once of the entries that name no table. Such an entry is harmless, because the table that
   * was meant is undone like any other. It is no error, because a migration may still create it.
   */
  async reportMissing(exists: (name: string, schema?: string) => Promise<boolean>): Promise<void> {
    if (this.#hasLookedUp) return
    this.#hasLookedUp = true
    for (const entry of this.#entries) {
      const [name, schema] = entry.split('.').toReversed()
      if (await exists(name!, schema)) continue
      this.#log.warn(
        `outsideTables names "${entry}", but the database has no such table; correct the name if it is misspelt`,
      )
    }
  }

  #fold(name: string): string {
    return this.#isCaseSensitive ? name : name.toLowerCase()
  }
}

/** The locks that a change awaits because of foreign keys. */
export function foreignKeyLocksOf(locks: readonly LockableRecords[]): readonly LockableRecords[] {
  return locks.filter((one) => one.use === 'await' && isOfForeignKey(one))
}

export interface ReferenceCheck<Session> {
  readonly session: Session
  readonly tableName: string
  /** The result of {@link foreignKeyLocksOf} for the change of the outside table. */
  readonly references: readonly LockableRecords[]
  /** The constraint locks of the other changes in its local transaction. */
  readonly localLocks: readonly LockableRecords[]
}

/**
 * Checks the foreign keys that a global transaction's write to an outside table concerns.
 * @returns the conflict with another transaction whose rollback the write would prevent.
 * @throws SETTEE_TX_UNSUPPORTED_SQL if that is the caller's own transaction.
 */
export async function checkForeignKeys<Session>(
  environment: LockEnvironment & { readonly outsideLocks: OutsideLocks<Session> },
  { session, tableName, references, localLocks }: ReferenceCheck<Session>,
): Promise<Conflict | undefined> {
  const { outsideLocks, port, resourceId } = environment
  const createdIds = new Set(localLocks.filter(({ use }) => use === 'hold').flatMap(lockIdsOf))
  if (!references.flatMap(lockIdsOf).some((id) => createdIds.has(id))) {
    const conflict = await outsideLocks.findHeld(session, references)
    if (conflict === undefined) return undefined
    if (!(await port.isLockable(branchXid()!, resourceId, lockKeysOf(references)))) return conflict
    // The holder may have ended between the two queries.
    if ((await outsideLocks.findHeld(session, references)) === undefined) return undefined
  }
  throw refuseReference(
    tableName,
    'a foreign key joins its row to one that this transaction has changed',
  )
}

export function refuseReference(tableName: string, cause: string): Error {
  return refuse(
    `a write to "${tableName}" of outsideTables`,
    `${cause}, so a rollback could fail`,
    'write it in tx.afterCommit(), or remove the table from outsideTables',
  )
}
