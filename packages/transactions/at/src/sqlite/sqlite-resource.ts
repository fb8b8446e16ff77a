/**
 * AT mode (automatic undo) for `node:sqlite`: a pool for the application and a resource for the
 * coordinator, on one database.
 *
 * ```
 * application ─ SqlitePool ─┐                      ┌─ commitBranch: delete the undo log, later
 *                           ├─ writer queue ─ SQLite
 * coordinator ─ Resource ───┘                      └─ rollbackBranch: put the rows back, now
 * ```
 */
import { resolve } from 'node:path'
import type { DatabaseSync } from 'node:sqlite'
import { countRange, durationOrZeroRange, durationRange } from '@settee/kit/internal'
import { txError } from '@settee/tx/internal/resource'
import { BranchStatus, decodeRepairDigest, BranchType } from '@settee/tx/internal/resource'
import type { DatabaseResource, Resource } from '@settee/tx/internal/resource'
import type { BranchEnvironment } from '../branch.ts'
import { OutsideLocks } from '../outside-locks.ts'
import { atOption, branchEnvironmentOf, createReadTracker, type AtOptions } from '../resource.ts'
import { describeChanges, sendDirtyReport, type DirtyReport } from '../dirty-report.ts'
import { createUndoDeletion, maxDeletionBatch, type UndoDeletion } from '../undo-deletion.ts'
import { checkOpen, type Connection, openConnection } from './connection.ts'
import { createSqliteIdentity } from './identity.ts'
import { openReadConnection } from './read-connection.ts'
import { createSqlitePool, type SqlitePool } from './sqlite-pool.ts'
import { readLog, undoBranch } from './undo.ts'
import { sqliteReadCatalog } from './tracked-reads.ts'
import { deleteOldUndoLogs, deleteUndoLogs } from './undo-deletion.ts'
import { createUndoSource } from './undo-source.ts'
import { createWriterQueue, type WriterQueue } from './writer-queue.ts'
import { watchPhaseTwo } from '../watch.ts'

export interface SqliteResourceOptions extends Omit<
  AtOptions,
  | 'undoNamespace'
  | 'preparedStatements'
  | 'lockWaitWithRowLocksMs'
  | 'maxRows'
  | 'lockFirst'
  | 'tableTtlMs'
  | 'rollbackLockTimeoutMs'
  | 'phaseTwoTimeoutMs'
> {
  /**
   * The database. The resource owns it from now on: it sets `journal_mode=WAL`,
   * `synchronous=FULL`, a short `busy_timeout` and the authorizer, creates `undo_log` when it is
   * missing, and `pool.end` closes it.
   */
  readonly database: DatabaseSync
  /** Default `jdbc:sqlite:` and the absolute path; required for a database in memory. */
  readonly resourceId?: string
  /** Longest wait for the writer, in ms. Default 30,000. */
  readonly queueWaitMs?: number
  /** Maximum number of callers that wait for the writer. Default 1,000. */
  readonly maxWaiting?: number
  /** Longest time that a transaction may stay open, in ms. Default 30,000. */
  readonly transactionMs?: number
  /** Longest wait for another process that writes to the file, in ms. Default 5,000. */
  readonly busyMs?: number
  /** Maximum number of cached compiled statements. Default 200. */
  readonly statementCacheSize?: number
}

/**
 * @throws SETTEE_TX_SQLITE_UNUSABLE for a database that cannot be used, with the reason.
 */
export function createSqliteResource(options: SqliteResourceOptions): {
  pool: SqlitePool
  resource: Resource
} {
  const { database } = options
  const environment = branchEnvironmentOf(
    options,
    options.resourceId ?? defaultResourceId(database),
    'sqlite',
  )
  const { clock, random } = environment
  const connection = openConnection({
    database,
    clock,
    random,
    statementCacheSize: atOption('statementCacheSize', options.statementCacheSize, 200, countRange),
    busyMs: atOption('busyMs', options.busyMs, 5000, durationOrZeroRange),
  })
  const reader = openReadConnection(database)
  const queue = createWriterQueue({
    clock,
    maxWaiting: atOption('maxWaiting', options.maxWaiting, 1000, countRange),
    waitMs: atOption('queueWaitMs', options.queueWaitMs, 30_000, durationRange),
  })
  const deletion = createUndoDeletion(clock, (branches) =>
    deleteUndoLogs(connection, queue, branches),
  )
  const identity = createSqliteIdentity(connection, clock)
  const ports = {
    ...environment,
    reads: createReadTracker(options, environment, sqliteReadCatalog),
    readStamp: identity && (() => identity.stampOf(connection, connection)),
    outsideLocks: new OutsideLocks(environment, createUndoSource(environment.limits.maxUndoLength)),
    connection,
    reader,
    queue,
    transactionMs: atOption('transactionMs', options.transactionMs, 30_000, durationRange),
  }
  ports.outsideLocks.readStamp = ports.readStamp
  const pool = createSqlitePool(ports, async () => {
    await deletion.close()
    await queue.close()
    reader?.close()
    if (database.isOpen) database.close()
  })
  const resource = createResource(environment, { connection, queue, deletion }, options.onDirty)
  const holdsBranch: DatabaseResource['holdsBranch'] = async (xid, branchId) =>
    typeof connection.undoLogs.find({ xid, branchId }) === 'string'
  return {
    pool,
    resource: {
      ...watchPhaseTwo(environment, resource),
      ...(identity && { identity, holdsBranch }),
    },
  }
}

interface ResourceParts {
  readonly connection: Connection
  readonly queue: WriterQueue
  readonly deletion: UndoDeletion
}

function createResource(
  { clock, limits, port, resourceId }: BranchEnvironment,
  { connection, queue, deletion }: ResourceParts,
  onDirty: AtOptions['onDirty'],
): Resource {
  const { maxUndoLength } = limits
  return {
    resourceId,
    branchType: BranchType.AT,
    maxBatchedCommits: maxDeletionBatch,
    async commitBranch(xid, branchId) {
      checkOpen(connection)
      await deletion.add({ xid, branchId })
      return BranchStatus.PhaseTwo_Committed
    },
    async rollbackBranch(xid, branchId, choice, data) {
      let dirty: DirtyReport | undefined
      const lease = await queue.acquire('rollback')
      try {
        const digest = decodeRepairDigest(data)
        const undoOptions = { nowMs: clock.now(), maxUndoLength, choice, digest }
        const outcome = await undoBranch(connection, { xid, branchId }, undoOptions)
        dirty = outcome.dirty
      } finally {
        lease.release()
      }
      if (dirty === undefined) return BranchStatus.PhaseTwo_Rollbacked
      onDirty?.(dirty)
      await sendDirtyReport(port, resourceId, dirty)
      return BranchStatus.PhaseTwo_RollbackFailed_Unretryable
    },
    deleteUndoLogs: (saveDays) =>
      deleteOldUndoLogs(connection, queue, clock.now() - saveDays * 86_400_000),
    findUndoLogs: async (ageMs, limit) => connection.undoLogs.findOld(clock.now(), ageMs, limit),
    async describeBranch(xid, branchId) {
      const log = connection.undoLogs.find({ xid, branchId })
      return describeChanges(log ? readLog(log, maxUndoLength).statements : [])
    },
    close: () => deletion.close(),
  }
}

function defaultResourceId(database: DatabaseSync): string {
  const location = database.isOpen ? database.location() : null
  if (location !== null) return `jdbc:sqlite:${resolve(location)}`
  throw txError(
    'SETTEE_TX_SQLITE_UNUSABLE',
    'the database is not open or has no file; open it, or pass the option resourceId',
  )
}
