/** The options and the phase-two resource that all databases share. */
import { runOutside } from '@settee/drivers/internal'
import {
  checkOptionNames,
  countRange,
  durationOrZeroRange,
  durationRange,
  numberOption,
  systemClock,
  systemRandom,
  type Clock,
  type Meter,
  type NumberRange,
  type OptionNames,
  type Random,
  type Tracer,
} from '@settee/kit/internal'
import type { DatabaseSystem } from '@settee/sql/internal/text'
import {
  badOption,
  BranchStatus,
  BranchType,
  decodeRepairDigest,
  refuseLatePool,
  type BranchPort,
  type InternalResourceHost,
  type Resource,
  type ResourceHost,
  type UndoLogKey,
} from '@settee/tx/internal/resource'
import { BlockedStatements } from './blocked-statements.ts'
import type { BranchEnvironment } from './branch.ts'
import type { DirtyReport } from './dirty-report.ts'
import { createLockFirst } from './lock-first.ts'
import { checkOutsideTables, OutsideTables } from './outside-tables.ts'
import { OutsideWriteMonitor, type OutsideOptions } from './outside-writes.ts'
import { ReadTracker, type ReadCatalog } from './reads/read-tracker.ts'
import type { SeataNamespace } from './undo/jackson-codec.ts'
import { loadUndo } from './load-undo.ts'
import type { UndoDialect } from './undo-branch.ts'
import { createUndoDeletion, maxDeletionBatch } from './undo-deletion.ts'
import type { BranchKey } from './undo/undo-log.ts'
import { createWatch, watchPhaseTwo } from './watch.ts'

export interface AtOptions extends OutsideOptions {
  readonly port: BranchPort
  readonly holdLocks?: ResourceHost['holdLocks']
  /** Default: the id that Java clients use, such as `jdbc:postgresql://host:port/database`. */
  readonly resourceId?: string
  /**
   * Set `io.seata` if Java clients before Seata 2.1 may have to roll back this process's branches.
   * Releases before and after 2.1 cannot read each other's undo logs. Default `org.apache.seata`.
   */
  readonly undoNamespace?: SeataNamespace
  /** Maximum wait for global locks while no row locks are held, in ms. Default 10,000. */
  readonly lockWaitMs?: number
  /** Maximum wait of a COMMIT for global locks, while it holds row locks, in ms. Default: `lockWaitMs`. */
  readonly lockWaitWithRowLocksMs?: number
  /** Maximum number of rows that one statement may change. Default 10,000. */
  readonly maxRows?: number
  /** Longest undo log of a branch in characters, before it is compressed. Default 256 Mi. */
  readonly maxUndoLength?: number
  /** How long the metadata of a table or function is cached, in ms. Default 60,000. */
  readonly tableTtlMs?: number
  /** Maximum wait of a rollback for a row lock of the database, in ms. Default 5,000. */
  readonly rollbackLockTimeoutMs?: number
  /**
   * Maximum wait of phase two for one response of the database, in ms. Default 60,000. The wait for
   * a connection and for its first response is capped at 10,000.
   */
  readonly phaseTwoTimeoutMs?: number
  /**
   * Whether a statement that names its primary key takes the global lock before it runs, which
   * saves round trips. Default true.
   */
  readonly lockFirst?: boolean
  /**
   * Whether statements that recur are prepared. Default `auto`: unless the connection leads to a
   * pooler. Set it to true for a pooler that supports them, such as PgBouncer 1.21 and later.
   */
  readonly preparedStatements?: boolean | 'auto'
  /** Called when the rollback of a branch needs an operator. */
  readonly onDirty?: (report: DirtyReport) => void
  readonly clock?: Clock
  readonly random?: Random
  readonly tracer?: Tracer
  readonly meter?: Meter
}

/** The options that an application may pass. The other options come from its transaction client. */
export const atOptionNames: OptionNames<Omit<AtOptions, keyof ResourceHost>> = {
  resourceId: true,
  respectGlobalLocks: true,
  outsideTables: true,
  undoNamespace: true,
  lockWaitMs: true,
  lockWaitWithRowLocksMs: true,
  maxRows: true,
  maxUndoLength: true,
  tableTtlMs: true,
  rollbackLockTimeoutMs: true,
  phaseTwoTimeoutMs: true,
  lockFirst: true,
  preparedStatements: true,
  onDirty: true,
}

/**
 * Checks the caller, the names and the switches at once, although a driver module uses them only when it connects.
 * @throws SETTEE_TX_BAD_OPTION.
 */
export function checkAtOptions<
  Options extends Pick<AtOptions, 'lockFirst' | 'preparedStatements' | 'outsideTables'>,
>(caller: string, options: Options, names: OptionNames<NoInfer<Options>>): void {
  refuseLatePool(caller)
  checkOptionNames(caller, options, names, badOption)
  const { lockFirst = true } = options
  if (typeof lockFirst !== 'boolean')
    throw badOption(`lockFirst must be true or false, but has the type ${typeof lockFirst}`)
  preparedStatementsOf(options)
  checkOutsideTables(options)
}

/** Validates a numeric option of `at`; throws SETTEE_TX_BAD_OPTION. */
export function atOption(
  name: string,
  value: number | undefined,
  fallback: number,
  range: NumberRange,
): number {
  return numberOption(name, value, fallback, range, badOption)
}

const hostsByTarget = new WeakMap<object, ResourceHost>()

/** Runs `wrap`, unless the pool or connection is wrapped already and would ignore the new options. */
export function wrapOnce<Result>(host: ResourceHost, target: object, wrap: () => Result): Result {
  if (hostsByTarget.get(target) === host)
    throw badOption('the pool is already under global transactions; pass it to at() only once')
  const result = wrap()
  hostsByTarget.set(target, host)
  return result
}

/** @throws SETTEE_TX_BAD_OPTION. */
export function preparedStatementsOf({
  preparedStatements = 'auto',
}: Pick<AtOptions, 'preparedStatements'>): boolean | 'auto' {
  if ([true, false, 'auto'].includes(preparedStatements)) return preparedStatements
  throw badOption("preparedStatements must be true, false or 'auto'")
}

/** How long table metadata is cached, in ms. */
export function tableTtlOf({ tableTtlMs }: AtOptions): number {
  return atOption('tableTtlMs', tableTtlMs, 60_000, durationOrZeroRange)
}

/**
 * @param outsideWrites passed by a driver module, which creates it before it knows any database.
 * @throws SETTEE_TX_BAD_OPTION.
 */
export function branchEnvironmentOf(
  options: AtOptions,
  resourceId: string,
  system: DatabaseSystem,
  outsideWrites: OutsideWriteMonitor = new OutsideWriteMonitor(options, system),
): BranchEnvironment {
  const { lockWaitWithRowLocksMs, maxRows, maxUndoLength, clock = systemClock } = options
  const { reportBlocked, withdrawBranch } = options as Partial<InternalResourceHost>
  const lockWaitMs = atOption('lockWaitMs', options.lockWaitMs, 10_000, durationOrZeroRange)
  return {
    resourceId,
    port: options.port,
    holdLocks: options.holdLocks,
    outsideWrites,
    outsideTables: new OutsideTables(options, system),
    lockFirst: createLockFirst(options, clock),
    blockedStatements: new BlockedStatements(reportBlocked, resourceId, clock),
    withdrawBranch,
    undoNamespace: options.undoNamespace ?? 'org.apache.seata',
    limits: {
      lockWaitMs,
      lockWaitWithRowLocksMs: atOption(
        'lockWaitWithRowLocksMs',
        lockWaitWithRowLocksMs,
        lockWaitMs,
        durationOrZeroRange,
      ),
      maxRows: atOption('maxRows', maxRows, 10_000, countRange),
      maxUndoLength: atOption('maxUndoLength', maxUndoLength, 256 * 2 ** 20, countRange),
    },
    clock,
    random: options.random ?? systemRandom,
    watch: createWatch(options, system, resourceId),
  }
}

export function createReadTracker<Session>(
  options: AtOptions,
  { resourceId, clock, outsideWrites }: BranchEnvironment,
  catalog: ReadCatalog<Session>,
): ReadTracker<Session> {
  const { readSetOf } = options as Partial<InternalResourceHost>
  const reads = new ReadTracker(
    { readSetOf, resourceId, clock, ttlMs: tableTtlOf(options) },
    catalog,
  )
  outsideWrites.schemaListeners.add(() => reads.clear())
  return reads
}

/** Longest wait of a rollback for a row lock of the database, in ms. */
export function rollbackLockTimeoutOf({ rollbackLockTimeoutMs }: AtOptions): number {
  return atOption('rollbackLockTimeoutMs', rollbackLockTimeoutMs, 5000, durationRange)
}

/** Operations on the undo table, which run on phase-two connections. */
export interface UndoRows {
  delete(branches: readonly BranchKey[]): Promise<void>
  /**
   * Deletes at most `limit` rollback markers older than `saveDays` days, and returns their number.
   */
  deleteOld(saveDays: number, limit: number): Promise<number>
  /** Rows that hold an undo log and are at least `ageMs` old. */
  find(ageMs: number, limit: number): Promise<readonly UndoLogKey[]>
}

export interface ResourceEvents {
  readonly onDirty?: (report: DirtyReport) => void
  /** Runs when the resource is closed. */
  readonly end?: () => Promise<void> | void
}

/**
 * Creates the resource that runs phase two for a database. The coordinator's requests run outside
 * of any global transaction, whatever context delivers them.
 */
export function createAtResource(
  environment: BranchEnvironment,
  dialect: UndoDialect,
  undoRows: UndoRows,
  { onDirty = () => {}, end }: ResourceEvents,
): Resource {
  const deletion = createUndoDeletion(environment.clock, (branches) => undoRows.delete(branches))
  return watchPhaseTwo(environment, {
    resourceId: environment.resourceId,
    branchType: BranchType.AT,
    maxBatchedCommits: maxDeletionBatch,
    async commitBranch(xid, branchId) {
      await runOutside(() => deletion.add({ xid, branchId }))
      return BranchStatus.PhaseTwo_Committed
    },
    rollbackBranch: (xid, branchId, choice, data) =>
      runOutside(async () =>
        (await loadUndo()).undoBranch(
          environment,
          dialect,
          { xid, branchId },
          { onDirty, choice, digest: decodeRepairDigest(data) },
        ),
      ),
    deleteUndoLogs: (saveDays) =>
      runOutside(async () => {
        let deleted = maxDeletionBatch
        while (deleted === maxDeletionBatch) {
          deleted = await undoRows.deleteOld(saveDays, maxDeletionBatch)
        }
      }),
    findUndoLogs: (ageMs, limit) => runOutside(() => undoRows.find(ageMs, limit)),
    describeBranch: (xid, branchId) =>
      runOutside(async () =>
        (await loadUndo()).describeBranch(environment, dialect, { xid, branchId }),
      ),
    async close() {
      await deletion.close()
      await end?.()
    },
  })
}
