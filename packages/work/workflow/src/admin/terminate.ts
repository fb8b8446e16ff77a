/**
 * Ends a workflow and its descendants without their code. A parent ends before its children, so it
 * cannot react to their end. If a leader fails in between, a repeated request ends the rest.
 */
import { bootError } from '@settee/boot/internal'
import {
  callOwner,
  defineService,
  hasEnded,
  isOpen,
  peekLive,
  requireLive,
} from '@settee/durable/internal/admin'
import { splitName, type Instances, type Monitor } from '@settee/durable/internal/server'
import { messageOf, sleep, systemClock } from '@settee/kit/internal'
import { isTerminated, type Firing } from '@settee/scheduler/internal/module'
import { badOption } from '../errors.ts'
import { isExternalJob } from '../external/format.ts'
import { endedError, type Action, type ActionOutcome } from './actions.ts'
import { childOf, hasChild, isChildOf, waitForStarts, type Child } from './children.ts'
import { recordingsOf } from './recording.ts'

interface Termination {
  readonly wasOpen: boolean
  /** A worker has not confirmed that it has stopped. */
  readonly isStopping: boolean
  readonly children: readonly Child[]
  /** Why a child may still start. */
  readonly problem: string | undefined
}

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
): Promise<{ readonly outcome: ActionOutcome; readonly childCount: number }> {
  const { instances } = action
  const root = await action.recordings.find(action)
  if (!isOpen(root) && !isTerminated(root)) throw endedError(root)
  const queue: Child[] = []
  const totals = { isStopping: false, childCount: 0 }
  const errors: unknown[] = []
  function add({ isStopping, children, problem }: Termination): void {
    totals.isStopping ||= isStopping
    for (const child of children) queue.push(child)
    if (problem !== undefined) errors.push(bootError('SETTEE_HTTP_UNAVAILABLE', problem))
  }
  async function terminateChild(child: Child): Promise<void> {
    const termination = await callOwner(instances, child, terminateChildService, child)
    if (termination?.wasOpen) totals.childCount++
    if (termination !== undefined) add(termination)
  }
  const first = await terminateOne(instances, root)
  add(first)
  // A partition that is away does not keep the children in the other ones running.
  while (queue.length > 0) {
    const results = await Promise.allSettled(queue.splice(0, batchSize).map(terminateChild))
    for (const result of results) if (result.status === 'rejected') errors.push(result.reason)
  }
  if (errors.length > 0) throw errors[0]
  if (!first.wasOpen && totals.childCount === 0) throw endedError(root)
  if (first.isStopping) action.onStored?.({ name: action.workflow, id: action.id, run: root.id })
  return { outcome: totals.isStopping ? 'waiting' : 'followed', childCount: totals.childCount }
}

/** Returns undefined if the child has ended by itself. The children of a Dapr workflow can outlive it. */
export const terminateChildService = defineService(
  'terminateChild',
  async (instances, { name, id, parent }: Child): Promise<Termination | undefined> => {
    const child = await peekLive(instances.monitor, name, id)
    if (child === undefined || !isChildOf(child, parent)) return undefined
    const mayHaveWork = isOpen(child) || isTerminated(child) || isExternalJob(child.job.name)
    return mayHaveWork ? terminateOne(instances, child) : undefined
  },
)

async function terminateOne(instances: Instances, found: Firing): Promise<Termination> {
  const wasOpen = isOpen(found)
  const firing = wasOpen ? await stopFiring(instances.monitor, found) : found
  const children = await listChildren(instances, firing)
  const problem = await waitForStarts(instances, children).then(() => undefined, messageOf)
  return { wasOpen, isStopping: isOpen(firing), children, problem }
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
    if (firing.history!.isContinued !== true) return firing
  }
}

/** Returns the children whose end the parent has not seen, and all child workflows of a Dapr workflow. */
async function listChildren(instances: Instances, parent: Firing): Promise<Child[]> {
  const recordings = recordingsOf(instances)
  const isTrimmed = parent.history!.isTrimmed === true
  const selector = { workflow: splitName(parent.job).name, id: parent.key, run: parent.id }
  const { history } = await recordings.read(isTrimmed ? await recordings.find(selector) : parent)
  return [...history.operations.values(), ...history.discarded.values()]
    .filter(
      ({ begin, end }) =>
        hasChild(begin) && (end === undefined || (history.isExternal && begin.kind === 'child')),
    )
    .map(({ begin }) => childOf(parent, begin))
}
