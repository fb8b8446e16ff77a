/**
 * What a branch tells the coordinator in applicationData, as JSON. Only fields at its top count: below
 * `actionContext` are those of users, with any names. An AT branch says:
 *
 *     {"autoCommit":false,"skipCheckLock":true,"lockWaitMs":300,"statement":"UPDATE t SET a = ?"}
 *
 * The first two are Seata's. `autoCommit` false means that the caller holds row locks in its
 * database meanwhile. `lockWaitMs` is Settee's: the longest wait for a lock that is held; absent,
 * the coordinator refuses at once and the client polls, as the original's does. `statement` is
 * Settee's too, for people: what made the changes, without values.
 */

export interface LockOptions {
  readonly holdsRowLocks: boolean
  /** 0 refuses at once. */
  readonly lockWaitMs: number
}

/** Reads applicationData; what is no such JSON means the defaults, as in the original. */
export function readLockOptions(applicationData: string): LockOptions {
  const fields = parseObject(applicationData)
  const { autoCommit, lockWaitMs } = fields
  return {
    holdsRowLocks: autoCommit === false,
    lockWaitMs:
      typeof lockWaitMs === 'number' && Number.isFinite(lockWaitMs) ? Math.max(lockWaitMs, 0) : 0,
  }
}

/** How a branch wants to be ended; Settee's own. Read once, at its registration. */
export interface BranchMarks {
  /** See commit-order.ts. */
  readonly orderKey?: string
  /** See lanes.ts. */
  readonly lane?: string
  /** Its rollback needs no call. */
  readonly hasCancel?: false
  /** Its phase one has failed unless it says otherwise. */
  readonly reportsPhaseOne?: true
}

export const noMarks: BranchMarks = {}
/** Compared by identity: the branch follows the rules of release 0157875 (legacy-log.ts). */
export const legacyMarks: BranchMarks = {}
const maxLaneLength = 200

/** The statement, '' when there is none, and the marks; what has another type is none. */
export function readBranch(applicationData: string): { statement: string; marks: BranchMarks } {
  // Those of Java carry none, and parsing would be the dearest part of their registration.
  const hasAny = /"(?:statement|orderKey|lane|hasCancel|reportsPhaseOne)"/.test(applicationData)
  if (!hasAny) return { statement: '', marks: noMarks }
  const { statement, orderKey, lane, hasCancel, reportsPhaseOne } = parseObject(applicationData)
  const marks: BranchMarks = {
    ...(isText(orderKey) && { orderKey }),
    ...(isText(lane) && lane.length <= maxLaneLength && { lane }),
    ...(hasCancel === false && { hasCancel }),
    ...(reportsPhaseOne === true && { reportsPhaseOne }),
  }
  return { statement: isText(statement) ? statement : '', marks }
}

const isText = (value: unknown): value is string => typeof value === 'string' && value !== ''

type Fields = Readonly<Record<string, unknown>>

function parseObject(text: string): Fields {
  if (text === '') return {}
  try {
    const value = JSON.parse(text) as Fields | null
    return typeof value === 'object' && value !== null ? value : {}
  } catch {
    return {}
  }
}
