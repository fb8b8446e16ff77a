/**
 * One local transaction on the write connection. Inside a global transaction it is a branch.
 *
 * SQLite's session extension records the changes. At commit its changeset becomes the undo log and
 * the lock keys. Then, in this order: register the branch (which takes the global locks), store the
 * undo log, COMMIT. Nothing is committed if the branch is refused, and a registered branch that
 * does not commit is reported as failed. Seata's equivalent:
 * org.apache.seata.rm.datasource.ConnectionProxy#processGlobalTransactionCommit.
 */
import type { Session } from 'node:sqlite'
import { inDriver, type Conflict } from '@settee/drivers/internal'
import { txError } from '@settee/tx/internal/resource'
import {
  commitBranch,
  type BranchEnvironment,
  type LocalChanges,
  type LocalCompletion,
} from '../branch.ts'
import { lockKeysOf, type LockableRecords } from '../lock-keys.ts'
import type { OutsideLocks } from '../outside-locks.ts'
import { checkForeignKeys, refuseReference, foreignKeyLocksOf } from '../outside-tables.ts'
import { isSetteeTable, tablesNamedIn } from '../outside-writes.ts'
import { LocalReads } from '../reads/local-reads.ts'
import { SideEffects } from '../side-effects.ts'
import { failByConflict, noteCommit } from '../retry-on-lock-conflict.ts'
import { findConstraintLocks, hasUnrecordedReferences, parentsOf } from './changed-keys.ts'
import { decodeChangeset, type TableChanges } from './changeset.ts'
import type { Connection } from './connection.ts'
import type { CompiledStatement, QueryResult } from './statement-cache.ts'
import { quoteName, readForeignKeys, readTableSchema, type TableSchema } from './table-schema.ts'
import { runTracked, type ReadPorts } from './tracked-reads.ts'
import { buildUndoStatements, lockedRows } from './undo-images.ts'

export interface TransactionPorts extends BranchEnvironment, ReadPorts {
  readonly outsideLocks: OutsideLocks<Connection>
}

/** What a branch has written in the tables of the option `outsideTables`. */
interface OutsideChanges {
  readonly changes: readonly TableChanges[]
  /** The locks of its other changes. */
  readonly localLocks: readonly LockableRecords[]
}

export class LocalTransaction {
  /** The global transaction that this local transaction belongs to. */
  readonly xid: string | undefined
  readonly #ports: TransactionPorts
  readonly #session: Session | undefined
  readonly #nullableTables = new Map<string, TableSchema>()
  readonly #reads: LocalReads
  readonly #sideEffects = new SideEffects()
  /** The lock keys of its changes, which are known only at the commit. */
  #lockKeys = ''
  #hasWritten = false
  #endError: Error | undefined
  #conflict: Conflict | undefined
  #hasChangedSchema = false
  /** The tables that it has written outside of global transactions. */
  readonly #writtenTables = new Set<string>()

  /** Begins a transaction; the caller holds the lease of the connection. */
  static async begin(ports: TransactionPorts, xid: string | undefined): Promise<LocalTransaction> {
    await inDriver(() => ports.connection.begin())
    try {
      return new LocalTransaction(ports, xid)
    } catch (error) {
      ports.connection.rollback()
      throw error
    }
  }

  private constructor(ports: TransactionPorts, xid: string | undefined) {
    this.#ports = ports
    this.xid = xid
    this.#reads = new LocalReads(ports.clock.monotonic(), () => ({
      lockKeys: this.#lockKeys,
      nextIndex: 0,
    }))
    if (xid !== undefined || ports.outsideWrites.isChecked)
      this.#session = ports.connection.database.createSession()
  }

  /** Why commit failed, if it failed because another transaction holds a row. */
  get conflict(): Conflict | undefined {
    return this.#conflict
  }

  /** Runs one query, insert, update, delete or savepoint command. */
  run(
    statement: CompiledStatement,
    values: readonly unknown[],
  ): QueryResult | Promise<QueryResult> {
    const { xid } = this
    const run = (): QueryResult => this.#run(statement, values)
    return xid === undefined
      ? run()
      : runTracked(this.#ports, { xid, statement, values, local: this.#reads }, run)
  }

  #run(statement: CompiledStatement, values: readonly unknown[]): QueryResult {
    this.#checkOpen()
    this.#hasWritten ||= statement.effect === 'write'
    if (this.xid !== undefined) this.#checkUndoable(statement)
    else for (const name of statement.writtenTables) this.#writtenTables.add(name)
    if (statement.effect !== 'other') return statement.run(values)
    try {
      return statement.run(values)
    } finally {
      this.#hasChangedSchema = true
      this.#ports.connection.statements.clear()
    }
  }

  /** @throws SETTEE_TX_LOCK_CONFLICT and other errors of the coordinator, after rolling back. */
  async commit(): Promise<void> {
    try {
      this.#checkOpen()
      await (this.xid === undefined ? this.#commitOutside() : this.#commitBranch(this.xid))
    } catch (error) {
      this.rollback()
      throw error
    }
    this.#endError = endedError('was committed')
  }

  /** Rolls back. Does nothing if the transaction has already ended. */
  rollback(reason: Error = endedError('was rolled back')): void {
    if (this.#endError !== undefined) return
    this.#endError = reason
    if (this.#hasWritten) this.#sideEffects.doom(reason)
    if (this.#hasWritten && this.xid !== undefined && this.#conflict === undefined)
      this.#reads.noteUndone(() => this.#takeChanges(this.xid!).lockKeys)
    this.#session?.[Symbol.dispose]()
    const { connection } = this.#ports
    connection.rollback()
    // Statements compiled meanwhile may refer to a schema change that has now been rolled back.
    if (this.#hasChangedSchema) connection.statements.clear()
  }

  async #commitBranch(xid: string): Promise<void> {
    const { outside, ...changes } = this.#takeChanges(xid)
    // No rollback can have changed a row since BEGIN, because SQLite has only one writer.
    this.#lockKeys = changes.lockKeys
    this.#reads.dropChangedRows()
    this.#sideEffects.close()
    const conflict = outside && (await this.#checkOutsideChanges(outside))
    const outcome = conflict
      ? { conflict }
      : await commitBranch(this.#ports, changes, this.#createCompletion(), 0)
    if ('result' in outcome) return
    this.#conflict = outcome.conflict
    this.#reads.noteConflict(outcome.conflict)
    throw failByConflict(this.#ports, outcome.conflict)
  }

  async #checkOutsideChanges({
    changes,
    localLocks,
  }: OutsideChanges): Promise<Conflict | undefined> {
    const { connection: session, outsideTables } = this.#ports
    await outsideTables.reportMissing(async (name) => this.#schemaOf(name) !== undefined)
    for (const table of changes) {
      const references = foreignKeyLocksOf(this.#locksOf([table]))
      const check = { session, tableName: table.tableName, references, localLocks }
      const conflict = await checkForeignKeys(this.#ports, check)
      if (conflict !== undefined) return conflict
    }
    return undefined
  }

  #isOutside(tableName: string): boolean {
    return this.#ports.outsideTables.has(tableName, 'main')
  }

  /** Commits outside of global transactions. It fails if a row is held. */
  async #commitOutside(): Promise<void> {
    if (this.#session !== undefined) {
      const conflict = await this.#findConflict(this.#session)
      this.#conflict = conflict
      if (conflict !== undefined) throw failByConflict(this.#ports, conflict)
      this.#checkOpen()
      noteCommit()
    }
    this.#commitLocally()
  }

  async #findConflict(session: Session): Promise<Conflict | undefined> {
    const { connection, outsideLocks } = this.#ports
    const rows = this.#changedRows(session)
    const unrecorded = [...this.#writtenTables].filter((name) => {
      if (rows === undefined) return true
      const table = this.#schemaOf(name)
      return table !== undefined && hasUnrecordedReferences(connection.database, table)
    })
    const conflict = await outsideLocks.findHeld(connection, rows ?? [])
    if (conflict !== undefined || unrecorded.length === 0) return conflict
    return outsideLocks.findAffected(connection, () => {
      const keys = readForeignKeys(connection.database, new Set(unrecorded))
      const related = Array.from(keys, ({ parent, child }) => `${parent} ${child}`)
      return {
        reach: {
          changes: tablesNamedIn(unrecorded.join(' ')).changes,
          isRelated: tablesNamedIn(related.join(' ')).isRelated,
        },
        reason:
          rows === undefined
            ? 'its transaction also changes the schema'
            : `table "${unrecorded[0]}" is part of a foreign key, but has no primary key`,
      }
    })
  }

  /** Undefined if SQLite cannot report the changes. */
  #changedRows(session: Session): LockableRecords[] | undefined {
    try {
      const changes = decodeChangeset(session.changeset())
      return changes.flatMap((table) => {
        if (isSetteeTable(table.tableName)) return []
        const locks = this.#locksOf([table])
        return this.#isOutside(table.tableName) ? foreignKeyLocksOf(locks) : locks
      })
    } catch (error) {
      // SQLite cannot report changes to a table that was altered or dropped afterwards.
      if (!this.#hasChangedSchema) throw error
      return undefined
    } finally {
      session.close()
    }
  }

  #locksOf(changes: readonly TableChanges[]): LockableRecords[] {
    const { database } = this.#ports.connection
    const constraintLocks = findConstraintLocks(database, changes, (name) => this.#schemaOf(name)!)
    return [...lockedRows(changes), ...constraintLocks]
  }

  /** The connection caches only the schema with which the transaction began. */
  #schemaOf(name: string): TableSchema | undefined {
    const { connection } = this.#ports
    return this.#hasChangedSchema
      ? readTableSchema(connection.database, name)
      : connection.tableSchema(name)
  }

  #createCompletion(): LocalCompletion<void> {
    const { clock, connection } = this.#ports
    return {
      // The time limit may have ended the transaction during the call to the coordinator.
      commit: async () => {
        this.#checkOpen()
        this.#commitLocally()
      },
      commitWithLog: async (branch, log) => {
        this.#checkOpen()
        inDriver(() => connection.undoLogs.insert(branch, log, clock.now()))
        this.#commitLocally()
      },
      rollBack: async () => this.rollback(),
      // The database runs in this process, so the outcome of a failed commit is always known.
      isDefiniteFailure: () => true,
      isDuplicateUndoRow: isDuplicateKey,
    }
  }

  /** The changes since the transaction began, as undo records and lock keys. */
  #takeChanges(xid: string): LocalChanges & { readonly outside: OutsideChanges | undefined } {
    const { connection, outsideTables } = this.#ports
    for (const schema of this.#nullableTables.values()) checkNoNullKeys(connection, schema)
    const changeset = this.#session!.changeset()
    this.#session!.close()
    this.#checkSize(changeset.length)
    const allChanges = decodeChangeset(changeset)
    const changes = allChanges.filter(({ tableName }) => !this.#isOutside(tableName))
    const localLocks = this.#locksOf(changes)
    return {
      xid,
      outside: outsideTables.isEmpty
        ? undefined
        : { changes: allChanges.filter((one) => !changes.includes(one)), localLocks },
      lockKeys: lockKeysOf(localLocks),
      statements: buildUndoStatements(changes, (name) => connection.tableSchema(name)!.columns),
    }
  }

  #commitLocally(): void {
    inDriver(() => this.#ports.connection.database.exec('COMMIT'))
  }

  #checkOpen(): void {
    if (this.#endError !== undefined) throw this.#endError
    if (!this.#ports.connection.database.isTransaction) {
      throw txError(
        'SETTEE_TX_BAD_QUERY',
        'an earlier error made SQLite roll the transaction back; begin a new one',
      )
    }
  }

  /** Refuses writes that SQLite's session extension would not record. */
  #checkUndoable(statement: CompiledStatement): void {
    const { connection } = this.#ports
    for (const name of statement.writtenTables) {
      const schema = connection.tableSchema(name)
      if (schema?.kind === 'view') continue
      if (this.#isOutside(name)) {
        if (schema?.keyColumns.length === 0) this.#checkNoOutwardKey(schema)
        continue
      }
      if (schema?.kind !== 'table') throw unsupportedError(`table "${name}" is a virtual table`)
      if (schema.keyColumns.length === 0) {
        throw unsupportedError(
          `table "${name}" has no primary key, which a rollback needs to find the rows`,
        )
      }
      if (schema.keyProblem !== undefined) {
        throw unsupportedError(
          `changes to table "${name}" cannot be undone, because ${schema.keyProblem}`,
        )
      }
      if (schema.nullableKeyColumns.length > 0 && !this.#nullableTables.has(name)) {
        checkNoNullKeys(connection, schema)
        this.#nullableTables.set(name, schema)
      }
    }
  }

  /** A changeset omits a table without a primary key, so its references cannot be checked. */
  #checkNoOutwardKey(table: TableSchema): void {
    const parents = parentsOf(this.#ports.connection.database, table)
    if (parents.every((name) => this.#isOutside(name))) return
    throw refuseReference(table.name, 'its foreign keys cannot be checked (it has no primary key)')
  }

  #checkSize(sizeBytes: number): void {
    const { maxUndoLength } = this.#ports.limits
    if (sizeBytes <= maxUndoLength) return
    throw unsupportedError(
      `the transaction changes too much: its undo log has at least ${sizeBytes} bytes, the ` +
        `limit is ${maxUndoLength}; change less at a time, or raise maxUndoLength`,
    )
  }
}

/**
 * The session extension does not record rows with a NULL in their key, so the table must have no
 * such row.
 */
function checkNoNullKeys(connection: Connection, schema: TableSchema): void {
  const isNull = schema.nullableKeyColumns.map((column) => `${quoteName(column)} IS NULL`)
  const sql = `SELECT 1 FROM main.${quoteName(schema.name)} WHERE ${isNull.join(' OR ')} LIMIT 1`
  if (connection.database.prepare(sql).get() === undefined) return
  throw unsupportedError(
    `table "${schema.name}" has a row with NULL in its primary key; declare the key columns NOT NULL`,
  )
}

/** A branch that was already rolled back has a rollback marker in the undo table. */
function isDuplicateKey(error: unknown): boolean {
  return error instanceof Error && 'errcode' in error && error.errcode === uniqueConstraint
}

/** SQLITE_CONSTRAINT_UNIQUE */
const uniqueConstraint = 2067

function endedError(outcome: string): Error {
  return txError('SETTEE_TX_BAD_QUERY', `the transaction ${outcome} already; begin a new one`)
}

function unsupportedError(reason: string): Error {
  return txError('SETTEE_TX_UNSUPPORTED_SQL', `refused in a global transaction: ${reason}`)
}
