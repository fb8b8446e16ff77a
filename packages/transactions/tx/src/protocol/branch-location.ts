/**
 * Settee's fields in `applicationData` that lead phase two to the database of an AT or XA branch.
 * Seata's coordinator stores them, and otherwise ignores them. @format
 */
import { constraintLockOffer } from './constraint-lock.ts'
import { parseFields } from './json-fields.ts'

export interface BranchLocation {
  /** Identifies the database. The coordinator reads only the part that {@link databaseOf} returns. */
  readonly stamp?: string
  /** Only Settee's clients can apply the undo log. */
  readonly isExtended?: true
  /** The ids that releases before 0.4.0 give the branch's database. */
  readonly formerIds?: readonly string[]
  /** Added by the coordinator: the resource must decline the call unless it has the best evidence. */
  readonly isStrict?: true
}

const maxFormerIds = 8

/** Ignores invalid JSON, and fields of the wrong type. */
export function readLocation(applicationData: string): BranchLocation {
  const { stamp, isExtended, formerIds, isStrict } = parseObject(applicationData)
  return {
    ...(typeof stamp === 'string' && { stamp }),
    ...(isExtended === true && { isExtended }),
    ...(isStrict === true && { isStrict }),
    ...(Array.isArray(formerIds) && {
      formerIds: formerIds.slice(0, maxFormerIds).filter((id) => typeof id === 'string'),
    }),
  }
}

/** The part of a stamp that is the same for all pools, logins and addresses of a running database. */
export function databaseOf(stamp: string): string {
  return /^1\.[^.]*\.[^.]*\.([^.]*)/.exec(stamp)?.[1] ?? ''
}

export function addLocation(applicationData: string, location: BranchLocation): string {
  return JSON.stringify({ ...parseObject(applicationData), ...location })
}

/** Whether a client of Settee has registered this AT branch only to wait for global locks. */
export function isPlaceholder(applicationData: string): boolean {
  const { autoCommit, lockWaitMs, statement } = parseObject(applicationData)
  // A branch that locks first holds no row locks either, but it has a statement.
  return autoCommit === true && lockWaitMs !== undefined && statement === undefined
}

/** Unlike Seata's coordinator, it shares locks between related resource ids, and checks reads. */
export function isSetteeCoordinator(serverVersion: string): boolean {
  return serverVersion.includes(constraintLockOffer)
}

function parseObject(text: string): Readonly<Record<string, unknown>> {
  return text.startsWith('{') ? parseFields(text) : {}
}
