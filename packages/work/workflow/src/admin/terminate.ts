/**
 * Ends a workflow and its descendants without their code. A parent ends before its children, so it
 * cannot react to their end. If the leader fails in between, a repeated request ends the rest.
 */
import { sleep, systemClock } from '@settee/kit/internal'
import { splitName, type Monitor } from '@settee/saga/internal/family'
import { hasEnded, isOpen, peekLive, requireLive } from '@settee/saga/internal/family-admin'
import { isTerminated, type Firing } from '@settee/scheduler/internal/module'
import type { Begin } from '../core/entries.ts'
import { badOption } from '../errors.ts'
import { endedError, type Action, type Outcome } from './actions.ts'
import { isChildOf } from './missed-replies.ts'

const batchSize = 50
const pollIntervalMs = 20
/** How long to wait until the worker has stopped a running attempt, which can still start children. */
const stopTimeoutMs = 10_000

export function requireConfirmation(withoutCleanUp: boolean): void {
  if (withoutCleanUp) return
  throw badOption(
    'terminating a workflow runs no clean-up and no compensation, also in its children. ' +
      'To undo its steps, use "settee workflow cancel". To terminate it anyway, add --without-clean-up',
  )
}

/** The outcome is `waiting` if a worker has not confirmed that it has stopped. */
export async function terminate(
  action: Action,
): Promise<{ readonly outcome: Outcome; readonly childCount: number }> {
  const root = await action.recordings.find(action)
  const wasOpen = isOpen(root)
  if (!wasOpen && !isTerminated(root)) throw endedError(root)
  const queue = [root]
  const totals = { outcome: 'followed' as Outcome, childCount: 0 }
  async function terminateOne(found: Firing): Promise<void> {
    const firing = isOpen(found) ? await stopFiring(action.monitor, found) : found
    if (!hasEnded(firing) && isOpen(firing)) totals.outcome = 'waiting'
    for (const child of await findChildren(action, firing)) {
      if (isOpen(child)) totals.childCount++
      queue.push(child)
    }
  }
  while (queue.length > 0) await Promise.all(queue.splice(0, batchSize).map(terminateOne))
  if (!wasOpen && totals.childCount === 0) throw endedError(root)
  return totals
}

export async function stopFiring(monitor: Monitor, { job, key }: Firing): Promise<Firing> {
  const { writer } = monitor.scheduler
  const untilMs = systemClock.monotonic() + stopTimeoutMs
  for (;;) {
    const firing = await requireLive(monitor, splitName(job).name, key)
    if (!isOpen(firing)) return firing
    await writer.submit('cancel', { job: firing.job.name, firing: firing.id, isDeadOnly: false })
    while (!hasEnded(firing) && systemClock.monotonic() < untilMs) await sleep(pollIntervalMs)
    // The workflow may just have continued as new.
    if (firing.memory!.isContinued !== true) return firing
  }
}

/** Returns the children that are open, or that an earlier request has terminated. */
async function findChildren({ monitor, recordings }: Action, parent: Firing): Promise<Firing[]> {
  const isTrimmed = parent.memory!.isTrimmed === true
  const selector = { workflow: splitName(parent.job).name, id: parent.key, run: parent.id }
  const { history } = await recordings.read(isTrimmed ? await recordings.find(selector) : parent)
  const children: Firing[] = []
  for (const { begin, end } of [...history.operations.values(), ...history.discarded.values()]) {
    if (!hasChild(begin) || end !== undefined) continue
    const { job, id } = begin.target!
    const child = await peekLive(monitor, splitName({ name: job }).name, id)
    if (child !== undefined && isChildOf(child, parent) && (isOpen(child) || isTerminated(child)))
      children.push(child)
  }
  return children
}

/** An activity that another Dapr application runs is a step with a firing of its own. */
export function hasChild({ kind, target }: Begin): boolean {
  return kind === 'child' || (kind === 'step' && target !== undefined)
}
