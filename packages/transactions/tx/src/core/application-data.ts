/**
 * Parses the JSON that a branch sends in applicationData. Only top-level fields count; the fields
 * under `actionContext` belong to the user. An AT branch sends:
 *
 *     {"autoCommit":false,"skipCheckLock":true,"lockWaitMs":300,"statement":"UPDATE t SET a = ?"}
 *
 * The first two fields are Seata's. `autoCommit` false means that the caller holds row locks in its
 * database while it waits. The other two are Settee's. `lockWaitMs` is the longest wait for a held
 * lock; without it the coordinator refuses immediately and the client polls, as Seata's does.
 * `statement` shows operators what made the changes, without values.
 */
import { parseFields } from '../protocol/json-fields.ts'

export interface LockOptions {
  readonly holdsRowLocks: boolean
  /** 0 means no wait. */
  readonly lockWaitMs: number
}

/** Reads applicationData. Invalid JSON gives the defaults, as in Seata. */
export function readLockOptions(applicationData: string): LockOptions {
  const fields = parseFields(applicationData)
  const { autoCommit, lockWaitMs } = fields
  return {
    holdsRowLocks: autoCommit === false,
    lockWaitMs:
      typeof lockWaitMs === 'number' && Number.isFinite(lockWaitMs) ? Math.max(lockWaitMs, 0) : 0,
  }
}

/**
 * Settee's options for a branch's phase two. They are read once, at registration, and stored in the
 * branch's field `marks`.
 */
export interface BranchOptions {
  /** See commit-order.ts. */
  readonly orderKey?: string
  /** See lanes.ts. */
  readonly lane?: string
  /** The rollback needs no call. */
  readonly hasCancel?: false
  /** Phase one counts as failed until the branch reports success. */
  readonly reportsPhaseOne?: true
  /** The control plane may confirm the branch itself. Only the coordinator sets it, never a client. */
  readonly isTrusted?: true
}

export const noBranchOptions: BranchOptions = {}
/**
 * Marks a branch that follows the rules of release 0157875 (legacy-log.ts). It is compared by
 * identity.
 */
export const legacyBranchOptions: BranchOptions = {}
const maxLaneLength = 200

/**
 * Returns the statement ('' if absent) and the branch options. Fields of the wrong type are
 * ignored.
 */
export function readBranch(applicationData: string): { statement: string; marks: BranchOptions } {
  // Skip parsing if possible: Java clients send none of these fields, and parsing would be the most
  // expensive step of their registration.
  const hasSetteeFields = /"(?:statement|orderKey|lane|hasCancel|reportsPhaseOne)"/.test(
    applicationData,
  )
  if (!hasSetteeFields) return { statement: '', marks: noBranchOptions }
  const { statement, orderKey, lane, hasCancel, reportsPhaseOne } = parseFields(applicationData)
  const marks: BranchOptions = {
    ...(isNonEmptyString(orderKey) && { orderKey }),
    ...(isNonEmptyString(lane) && lane.length <= maxLaneLength && { lane }),
    ...(hasCancel === false && { hasCancel }),
    ...(reportsPhaseOne === true && { reportsPhaseOne }),
  }
  return { statement: isNonEmptyString(statement) ? statement : '', marks }
}

const isNonEmptyString = (value: unknown): value is string =>
  typeof value === 'string' && value !== ''
