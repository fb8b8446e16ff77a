/** Encodes the `applicationData` of a branch, which the coordinator reads in core/application-data.ts. */
import { currentContext, formatSpan } from '@settee/kit/internal'
import type { InternalRegistration } from './resource.ts'

/** @param lockWaitMs what is left of the registration's wait for locks. */
export function encodeApplicationData(
  registration: InternalRegistration,
  lockWaitMs: number,
): string {
  return JSON.stringify({
    // It must be the first field; see `readRequiredRight`.
    requiredRight: registration.requiredRight,
    orderKey: registration.orderKey,
    lane: registration.lane,
    autoCommit: !registration.holdsRowLocks,
    skipCheckLock: false,
    lockWaitMs,
    statement: registration.statement,
    changes: registration.changes,
    actionContext: registration.actionContext,
    trace: traceForPhaseTwo(),
    reportsPhaseOne: registration.reportsPhaseOne,
    hasCancel: registration.hasCancel,
    stamp: registration.stamp,
    isExtended: registration.isExtended,
  })
}

/**
 * Formats the current span for applicationData, which the coordinator passes on to the process that
 * runs phase two.
 */
export function traceForPhaseTwo(): string | undefined {
  const { span } = currentContext()
  return span === undefined ? undefined : formatSpan(span)
}
