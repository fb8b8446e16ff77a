/** Builds the response of the method `show`. */
import { isOpen, logViewOf, rowOf, traceIdOf } from '@settee/durable/internal/admin'
import { isDismissible, isReported, problemOf, sanitize } from '@settee/durable/internal/server'
import type { Instances } from '@settee/durable/internal/server'
import { undoSuffix } from '@settee/durable/internal/text'
import { messageOf } from '@settee/kit/internal'
import { isErased, isOver, type Firing } from '@settee/scheduler/internal/module'
import type { Offer, WorkflowDetail } from '../api.ts'
import { History } from '../core/history.ts'
import { findWithdrawals } from '../core/withdrawals.ts'
import { examineCancel } from './cancel.ts'
import { findDismissal } from './dismissals.ts'
import { failureViewOf, hasRefused } from './failure.ts'
import { readSummary } from './outcome.ts'
import type { Recording, Recordings, RunSelector } from './recording.ts'
import { findRetryingSteps, planRetry } from './retry-plan.ts'
import { relativeOf, signalViewsOf, stepViewsOf } from './step-views.ts'
import { valueViewOf } from './stored-values.ts'
import { viewOf } from './views.ts'

interface DetailRequest extends RunSelector {
  readonly from?: number | undefined
  readonly limit: number
}

const maxWithdrawals = 5

export async function showWorkflow(
  instances: Instances,
  recordings: Recordings,
  request: DetailRequest,
): Promise<WorkflowDetail> {
  const { monitor } = instances
  const { workflow, id, run, limit } = request
  const firing = await recordings.findRecent(request)
  const isSelected = (run ?? request.runNumber ?? request.generation) !== undefined
  const isLatest = !isSelected || (await recordings.find({ workflow, id })).id === firing.id
  let problem: string | undefined
  // The status and the actions must be available even if the history is unreadable.
  const recording = await recordings.read(firing).catch((error: unknown): Recording => {
    problem = sanitize(messageOf(error))
    return { payload: '', history: new History(), signals: [] }
  })
  const { generation = 0, parent, summary, isTrimmed } = firing.history!
  const operationCount = recording.history.operations.size
  const from = Math.max(request.from ?? operationCount - limit + 1, 1)
  const valueOf = (source: string) => valueViewOf(firing, recording, source)
  return {
    ...viewOf(rowOf(firing)),
    ...(problem !== undefined && { why: problem }),
    generation,
    ...runViewOf(recording.history),
    isLatest,
    isComplete: isTrimmed !== true && problem === undefined,
    ...(isErased(firing) && { isErased: true }),
    ...(isReported(monitor, firing) && { isReported: true }),
    ...(isLatest && (await dismissalViewOf(instances, firing))),
    parent: parent && relativeOf(parent),
    input: valueOf('input'),
    result: valueOf('result'),
    error: valueOf('error'),
    customStatus: valueOf('status'),
    traceId: traceIdOf(firing),
    workerCount: monitor.workerCountOf(firing.job),
    isPaused: firing.job.isPaused,
    pivot: readSummary(summary)?.pivot ?? '',
    offers: offersOf(firing, recording),
    ...(isLatest && problem === undefined && retryViewOf(firing, recording.history)),
    failure: failureViewOf(firing, recording.history),
    log: logViewOf(monitor, firing),
    eventTypes: eventTypesOf(recording.history),
    operatorSignalCount: recording.signals.filter(
      ({ by }, index) => by !== undefined && !recording.history.refusals.has(index),
    ).length,
    eventCount: recording.signals.filter(({ event }) => event !== undefined).length,
    signals: signalViewsOf(firing, recording),
    operationCount,
    from,
    steps: stepViewsOf(firing, recording, from - 1, limit),
  }
}

/** The page must load while another partition is away. A retry asks again. */
async function dismissalViewOf(
  instances: Instances,
  firing: Firing,
): Promise<Pick<WorkflowDetail, 'isDismissed'>> {
  const dismissal = await findDismissal(instances, firing).catch(() => 'unknown')
  return dismissal === 'dismissed' ? { isDismissed: true } : {}
}

function runViewOf({ run, deadlineAt }: History): Pick<WorkflowDetail, 'runNumber' | 'deadlineAt'> {
  return { runNumber: run?.requestHash === undefined ? undefined : run.number, deadlineAt }
}

function retryViewOf(
  firing: Firing,
  history: History,
): Pick<WorkflowDetail, 'retry' | 'canRepeat'> {
  if (firing.phase === 'dead') return {}
  const plan = planRetry(firing, history)
  if (plan.kind === 'wake') return { retry: { from: '', hasRefused: false } }
  if (plan.kind === 'repeat') return { canRepeat: true }
  if (plan.kind === 'refuse') return {}
  const { key: from, risk } = plan
  return { retry: { from, hasRefused: hasRefused(history), ...(risk && { risk }) } }
}

function eventTypesOf({ open }: History): WorkflowDetail['eventTypes'] {
  const types = new Map<string, string>()
  for (const { begin } of open)
    for (const [i, type] of begin.dataTypes?.entries() ?? [])
      if (type) types.set(begin.events![i]!, type)
  return Array.from(types, ([event, type]) => ({ event, type }))
}

function offersOf(firing: Firing, { history, signals }: Recording): Offer[] {
  if (firing.stop !== '' || !(isOpen(firing) || isOver(firing))) return []
  const offers: Offer[] = []
  const add = (action: Offer['action'], step = '') => offers.push({ action, step })
  if (firing.phase !== 'cancelled' && isDismissible(firing)) add('dismiss')
  if (!isOpen(firing)) return offers
  if (firing.phase === 'dead') add('retry')
  for (const step of findRetryingSteps(firing)) {
    add('retry', step)
    // A workflow that has failed after its pivot is stuck at a step that has ended.
    if (step.endsWith(undoSuffix) || history.find(step)?.end === undefined) add('skip', step)
  }
  const open = readSummary(firing.history!.summary)?.open ?? []
  for (const { key, kind } of open) if (kind === 'sleep') add('skip', key)
  const hasBug = problemOf(firing)?.kind === 'bug'
  for (const event of findWithdrawals(history, signals, hasBug).keys().take(maxWithdrawals))
    add('withdraw', event)
  for (const step of findCancelOptions(firing, history)) add('cancel', step)
  add('terminate')
  return offers
}

/** Returns '' if a plain cancellation is possible, and otherwise the pivots that can be set aside. */
function findCancelOptions(firing: Firing, history: History): string[] {
  const { cancellation, pivots, blockingChild } = history
  if (blockingChild !== undefined) return [blockingChild.key]
  if (examineCancel(firing, '').decision === undefined) return ['']
  const unknown = [...pivots.values()].filter(({ outcome }) => outcome?.status === 'unknown')
  return cancellation === undefined ? unknown.map(({ key }) => key) : []
}
