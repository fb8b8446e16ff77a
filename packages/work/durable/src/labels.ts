/** The English labels of enum values, shared by the command line and the console. */

/** The statuses of sagas and steps. */
export const statusLabels = {
  'status.dead': 'Cannot be run',
  'status.troubled': 'Stuck',
  'status.queued': 'Waiting for a worker',
  'status.paused': 'Paused',
  'status.running': 'Running',
  'status.resting': 'Waiting',
  'status.compensating': 'Compensating',
  'status.unreadable': 'Unreadable',
  'status.succeeded': 'Succeeded',
  'status.compensated': 'Compensated',
  'status.failed': 'Failed',
  'status.abandoned': 'Abandoned',
  'status.unknown': 'Outcome unknown',
  'status.skipped': 'Skipped',
} as const

/** Work of a paused version does not wait for a worker, but for an operator to resume it. */
export function shownStatusOf(view: { status: string; isPaused?: boolean | undefined }): string {
  return view.status === 'queued' && view.isPaused === true ? 'paused' : view.status
}

/** Events, requests and actions, by what has become of them. */
export const signalLabels = {
  'entry.heard.event': 'Event "{name}" consumed',
  'entry.pending.event': 'Event "{name}" arrived and has not been consumed',
  'entry.heard': 'Action by {name} applied: {action}',
  'entry.refused': 'Action by {name} refused: {action}',
  'entry.pending': 'Action by {name} is waiting for a worker: {action}',
  'entry.refused.event': 'Event "{name}" not used',
  'entry.pending.request': 'Request "{name}" has not reached a handler',
  'entry.heard.request': 'Request "{name}" has reached its handler, and has no answer',
  'entry.answered.request': 'Request "{name}" answered',
  'entry.refused.request': 'Request "{name}" refused or failed',
} as const

/** The entries of the saga log, by their kind. */
export const entryLabels = {
  'entry.start': 'Started',
  'entry.begin': '{step} started',
  'entry.enter': '{step} reached',
  'entry.again': 'Back to {step}',
  'entry.end.succeeded': '{step} succeeded',
  'entry.end.failed': '{step} failed without effect',
  'entry.end.unknown': '{step} failed and may have taken effect',
  'entry.end.skipped': '{step} skipped',
  'entry.turn.forward': 'Forward recovery started',
  'entry.turn.compensate': 'Compensation started',
  'entry.finish.succeeded': 'Ended successfully',
  'entry.finish.compensated': 'Ended after compensation',
  'entry.finish.failed': 'Failed, with nothing to compensate',
  'entry.unreadable': 'This entry cannot be read',
} as const
