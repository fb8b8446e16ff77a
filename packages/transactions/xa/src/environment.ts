/** The options of `xa`, and the objects that the connections of a pool share in both dialects. */
import {
  answerLimitOf,
  outsideXid,
  type AnswerLimit,
  type StatementWatch,
} from '@settee/drivers/internal'
import {
  checkOptionNames,
  durationRange,
  numberOptions,
  type OptionNames,
} from '@settee/kit/internal'
import type { Tx } from '@settee/tx/internal/client'
import {
  badOption,
  lockOnlyXid,
  txError,
  type ResourceHost,
  type TransactionHost,
} from '@settee/tx/internal/resource'
import type { XaResource } from './resource.ts'

/** The options of XA mode, for all databases. */
export interface XaOptions {
  /** Default: the id that Java clients use, such as `jdbc:postgresql://host:port/database`. */
  readonly resourceId?: string
  /**
   * Longest wait of a statement for a row lock, in ms; MySQL rounds it up to seconds. Databases
   * cannot detect a deadlock that involves a prepared branch, so this timeout ends such a deadlock.
   * Default 10,000.
   */
  readonly lockWaitMs?: number
  /**
   * The timeout for each database response in phase two, in ms. Default 60,000. Connecting and the
   * first response are limited to 10,000.
   */
  readonly phaseTwoTimeoutMs?: number
  /**
   * How long proof rows are kept at least, in days. A row stays longer until the coordinator has
   * finished its transaction. Default 7.
   */
  readonly proofDays?: number
  /** The undo table of AT mode, if the database has one under another name than `undo_log`. */
  readonly undoLogTable?: string
}

export interface XaEnvironment extends Pick<ResourceHost, 'port' | 'clock'> {
  readonly resourceId: string
  readonly limits: { readonly lockWaitMs: number }
  readonly watch: StatementWatch | undefined
  readonly resource: XaResource
}

/** The number of connections for phase two, in addition to those of the pool. */
export const phaseTwoConnectionCount = 4
/** Longest wait of phase two for a proof row's lock, in ms. MySQL supports no shorter timeout. */
export const claimWaitMs = 1000

const numberOptionTable = {
  lockWaitMs: [10_000, durationRange],
  proofDays: [7, { min: 1, max: 36_500, unit: 'days' }],
} as const
const optionNames: OptionNames<XaOptions> = {
  ...numberOptionTable,
  resourceId: true,
  phaseTwoTimeoutMs: true,
  undoLogTable: true,
}

/** @throws SETTEE_TX_BAD_OPTION. */
export function limitsOf(
  host: ResourceHost,
  options: XaOptions,
): { readonly lockWaitMs: number; readonly proofDays: number; readonly answers: AnswerLimit } {
  checkOptionNames('xa()', options, optionNames, badOption)
  const answers = answerLimitOf({ ...host, ...options })
  return { ...numberOptions('', options, numberOptionTable, badOption), answers }
}

/** The options with which AT mode checks the writes of an XA pool against its locks. */
export function guardOptionsOf(
  host: ResourceHost,
  { undoLogTable = 'undo_log' }: XaOptions,
  { lockWaitMs, resourceId }: { readonly lockWaitMs: number; readonly resourceId: string },
): ResourceHost & Required<Pick<XaOptions, 'lockWaitMs' | 'resourceId' | 'undoLogTable'>> {
  return { ...host, lockWaitMs, resourceId, undoLogTable }
}

/** Whether a statement is outside of global transactions, but must respect the locks of AT mode. */
export function isOutsideWrite(xid: string | undefined): boolean {
  return xid === lockOnlyXid || xid === outsideXid
}

export function globalXid(xid: string | undefined): string | undefined {
  return isOutsideWrite(xid) ? undefined : xid
}

/** How a branch respects the locks of AT mode: for each statement, or once for those that it has run. */
export type LockCheck = 'eachStatement' | Set<string>

/** Returns a function that tells whether the coordinator no longer needs a transaction's proof rows. */
export function createFinishedCheck(tx: TransactionHost): (xid: string) => Promise<boolean> {
  return async (xid) => {
    const { isFinished, status } = await (tx as Tx).status(xid)
    return isFinished || status === 'unknown'
  }
}

/**
 * Runs a statement of a branch, and converts a `lockWaitMs` timeout into SETTEE_TX_LOCK_CONFLICT.
 *
 * @param isLocked recognises a lock error. NOWAIT raises the same error without waiting, so an
 *   error that arrives early is passed on unchanged.
 */
export async function translateLockTimeout<Result>(
  { clock, limits, resourceId }: XaEnvironment,
  isLocked: (error: unknown) => boolean,
  run: () => Promise<Result>,
): Promise<Result> {
  const startMs = clock.monotonic()
  try {
    return await run()
  } catch (cause) {
    if (!isLocked(cause) || clock.monotonic() - startMs < limits.lockWaitMs / 2) throw cause
    throw txError(
      'SETTEE_TX_LOCK_CONFLICT',
      `a row of "${resourceId}" stayed locked (lockWaitMs is ${limits.lockWaitMs}), by another ` +
        'transaction or by an earlier branch of this one: under XA, statements on the same row ' +
        'belong in one local transaction',
      { cause, details: { resourceId } },
    )
  }
}

/**
 * Caches the first successful result of `load`. Failures are not cached, so that the process needs
 * no restart after an operator has fixed the cause.
 */
export function keepSuccess<Value>(load: () => Promise<Value>): () => Promise<Value> {
  let cachedResult: Promise<Value> | undefined
  return () =>
    (cachedResult ??= load().catch((error: unknown) => {
      cachedResult = undefined
      throw error
    }))
}
