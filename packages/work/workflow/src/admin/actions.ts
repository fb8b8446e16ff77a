/**
 * The actions of an operator on one workflow, except `terminate`. Most are stored as a signal, which
 * a worker then applies or refuses.
 */
import {
  cancel,
  dismissReportsOf,
  findInstance,
  hasEnded,
  isOpen,
  requireLive,
  withdrawMovedReport,
  type StoredAction,
} from '@settee/durable/internal/admin'
import { buildCancellation, isCancellation } from '@settee/durable/internal/core'
import { isDismissible, problemOf, sanitize } from '@settee/durable/internal/server'
import type { Instances, Monitor } from '@settee/durable/internal/server'
import { stepMessages, undoSuffix } from '@settee/durable/internal/text'
import { editDistance, hash53, isSetteeError, sleep, systemClock } from '@settee/kit/internal'
import { hasSignal, isErased, isOver, type Firing } from '@settee/scheduler/internal/module'
import type { ActionResult } from '../api.ts'
import type { Signal } from '../core/entries.ts'
import type { History } from '../core/history.ts'
import { findWithdrawals } from '../core/withdrawals.ts'
import { badOption, workflowError } from '../errors.ts'
import { messageCatalog } from '../message-catalog.ts'
import { encodeValue } from '../values.ts'
import { examineCancel, examineFamily } from './cancel.ts'
import { findDismissal } from './dismissals.ts'
import { findMissedReplies } from './missed-replies.ts'
import { outcomeOf, readSummary } from './outcome.ts'
import { findProcessing } from './processing.ts'
import { recordingsOf, type Recordings } from './recording.ts'
import { findRetryingSteps, planRetry } from './retry-plan.ts'
import { findRiskOfRelatives, findRiskOfRepeat } from './retry-risks.ts'
import { findRetryRefusals } from './retry-rules.ts'

export type ActionOutcome = ActionResult['outcome']

/** One action on the latest run of one workflow. */
export interface Action {
  readonly instances: Instances
  readonly monitor: Monitor
  readonly recordings: Recordings
  readonly workflow: string
  readonly id: string
  readonly by: string
  /** An action that is repeated with the same id takes effect once. */
  readonly signalId: string
  /** How long to wait until a worker applies or refuses the action. */
  readonly waitMs: number
  /** The latest run, if the caller has just found it. A search in the archive is slow. */
  readonly found?: Firing | undefined
  /** Is called if the action is stored, and a worker has yet to apply or refuse it. */
  readonly onStored?: (stored: StoredAction) => void
}

type Request = Pick<Signal, 'event' | 'order' | 'key' | 'value' | 'isRepeat' | 'failedKey'>

const pollIntervalMs = 20
const maxReasonLength = 200

/** Call this in the partition of the workflow. */
export function createAction(
  instances: Instances,
  fields: Omit<Action, 'instances' | 'monitor' | 'recordings'>,
): Action {
  return { ...fields, instances, monitor: instances.monitor, recordings: recordingsOf(instances) }
}

export interface EventRequest {
  readonly event: string
  readonly value: unknown
  /** The wait that must be open. */
  readonly step?: string | undefined
  readonly early: boolean
}

export async function sendEvent(
  action: Action,
  request: EventRequest,
): Promise<{ readonly outcome: ActionOutcome; readonly isNew: boolean }> {
  const { event, value } = request
  if (event === '') throw badOption('name the event to send')
  const firing = await findLive(action)
  if (hasSignal(firing, action.signalId)) return { outcome: 'waiting', isNew: false }
  // No worker decides about an early event until the code waits for it.
  const sender = checkEvent(firing, request) ? action : { ...action, waitMs: 0, onStored() {} }
  return { outcome: await send(sender, firing, { event, value }), isNew: true }
}

/** Returns whether the workflow waits for the event now. Throws if the event is a known mistake. */
export function checkEvent(firing: Firing, { event, step, early }: EventRequest): boolean {
  if (!isOpen(firing)) throw endedError(firing)
  const { awaitedEvents = [], open = [] } = readSummary(firing.history!.summary) ?? {}
  if (step && !open.some(({ key, events }) => key === step && events?.includes(event)))
    throw refusalError(messageCatalog.format('workflow.notWaitingForEvent', { event, key: step }))
  if (awaitedEvents.includes(event)) return true
  const awaited = early ? undefined : awaitedEvents.find((name) => isMisspelt(event, name))
  if (awaited === undefined) return false
  throw refusalError(messageCatalog.format('workflow.similarEvent', { awaited, event }))
}

/** Short or numbered names, such as `part-1` and `part-2`, are similar on purpose. */
function isMisspelt(event: string, awaited: string): boolean {
  if (awaited.length < 4 || event.replaceAll(/\d/g, '') === awaited.replaceAll(/\d/g, ''))
    return false
  return editDistance(event.toLowerCase(), awaited.toLowerCase()) <= 1
}

export async function withdraw(action: Action, event: string): Promise<ActionOutcome> {
  const firing = await findLive(action)
  if (!isOpen(firing)) throw endedError(firing)
  const { history, signals } = await action.recordings.read(firing)
  if (!findWithdrawals(history, signals, problemOf(firing)?.kind === 'bug').has(event))
    throw refusalError(messageCatalog.format('workflow.notWithdrawable', { event }))
  return send(action, firing, { order: 'withdraw', key: event })
}

/** @param pivot a pivot step with an unknown outcome, which the operator knows to have had no effect. */
export async function cancelWorkflow(
  action: Action,
  reason: string,
  pivot = '',
): Promise<ActionOutcome> {
  const { monitor, id, by, signalId } = action
  const firing = await findLive(action)
  if (!isOpen(firing) && !hasSignal(firing, signalId)) throw endedError(firing)
  const value = reason.slice(0, maxReasonLength) || `${by} has cancelled it`
  if (pivot !== '') {
    const key = resolveKey((await action.recordings.read(firing)).history, pivot)
    return send(action, firing, { order: 'cancel', key, value })
  }
  const text = encodeValue(buildCancellation(value, by), 'the reason')!
  const examine = (one: Firing) => examineFamily(action.instances, one, signalId)
  const first = await cancel(monitor, examine, firing, { id, signalId, text })
  const isDecided = 'refusal' in first || first.outcome === 'accepted'
  const decision = isDecided
    ? first
    : await poll(action, firing, (current) => examineCancel(current, signalId).decision)
  if (decision !== undefined && 'refusal' in decision) throw refusalError(decision.refusal.message)
  if (decision !== undefined) return 'followed'
  return reportStored(action, firing, firing.history!.signals.findLastIndex(isCancellation))
}

export interface RetryRequest {
  readonly step?: string | undefined
  readonly acceptRisk: boolean
  readonly includeDismissed: boolean
}

/**
 * Throws if the retry is refused, and otherwise returns the function that sends it. Without a step,
 * that resumes a dead workflow, or does what {@link planRetry} decides.
 */
export async function prepareRetry(
  action: Action,
  { step = '', acceptRisk, includeDismissed }: RetryRequest,
): Promise<() => Promise<ActionOutcome>> {
  const { instances, recordings, signalId } = action
  const found = action.found ?? (await recordings.find(action))
  if (hasSignal(found, signalId)) return async () => 'waiting'
  if (isErased(found)) throw refusalError(messageCatalog.format('workflow.erased'))
  if (found.phase === 'dead' && step === '') return () => wake(action, found)
  if (!includeDismissed && (await findDismissal(instances, found)) === 'dismissed')
    throw refusalError(messageCatalog.format('workflow.dismissed'))
  const { history } = await recordings.read(found)
  const checkRisk = async (key: string, ownRisk: string | undefined): Promise<void> => {
    if (acceptRisk) return
    const error = ownRisk ?? (await findRiskOfRelatives(instances, found, history, key))
    if (error !== undefined)
      throw refusalError(messageCatalog.format('workflow.needsConsent', { error }))
  }
  if (step !== '') {
    const { key = '', ...request } = buildRetry(found, history, step)
    if (!request.isRepeat && history.operations.has(key))
      await checkRisk(key, findRiskOfRepeat(history, key, false))
    return () => sendRetry(action, found, history, { ...request, key })
  }
  const plan = planRetry(found, history)
  if (plan.kind === 'refuse') throw refusalError(plan.reason)
  if (plan.kind === 'wake') return async () => wake(action, await findLive(action))
  if (plan.kind === 'repeat')
    return async () => repeatSteps(action, await findLive(action), plan.keys)
  const { key, failedKey, risk } = plan
  await checkRisk(key, risk)
  return () => sendRetry(action, found, history, { order: 'retry', key, failedKey })
}

async function wake({ monitor }: Action, { id, job, phase }: Firing): Promise<ActionOutcome> {
  const { writer } = monitor.scheduler
  if (phase === 'dead') await writer.submit('retry', { job: job.name, firing: id })
  else await writer.submit('due', { firing: id })
  return monitor.hasActiveWorker(job) ? 'followed' : 'waiting'
}

/** The last signal has the action's id, so that a repeat completes an interrupted action. */
async function repeatSteps(
  action: Action,
  firing: Firing,
  [first, ...others]: readonly string[],
): Promise<ActionOutcome> {
  for (const key of others) {
    const signalId = String(hash53(`${action.signalId} ${key}`))
    await send({ ...action, signalId, waitMs: 0, onStored() {} }, firing, {
      order: 'retry',
      key,
      isRepeat: true,
    })
  }
  return send(action, firing, { order: 'retry', key: first!, isRepeat: true })
}

/** Reopens the workflow if it has ended. */
async function sendRetry(
  action: Action,
  found: Firing,
  history: History,
  signal: Request,
): Promise<ActionOutcome> {
  const { monitor, signalId } = action
  if (isOpen(found)) return send(action, await findLive(action), signal)
  const text = encodeSignal(action, signal)
  const missed = await findMissedReplies(action.instances, found)
  if ('unknownKey' in missed)
    throw refusalError(messageCatalog.format('workflow.unknownReply', { key: missed.unknownKey }))
  const reopened = await monitor.scheduler.durables
    .reopen(found, { signalId, text }, missed.replies)
    .catch(throwAsRefusal)
  await withdrawMovedReport(action.instances, found)
  return awaitProcessing(action, reopened, text, history.entryCount)
}

function explainNoRetry(history: History, key: string): string {
  if (history.isExternal) return messageCatalog.format('workflow.externalRetry')
  return messageCatalog.format('workflow.notRetryable', { key })
}

/** Returns the signal for the worker, or throws why the step cannot be retried. */
function buildRetry(found: Firing, history: History, step: string): Request {
  const retrying = isOpen(found) ? findRetryingSteps(found) : []
  const key = resolveKey(history, step)
  if (!retrying.includes(key)) {
    const refusal = findRetryRefusals(found, history).get(key)
    if (refusal !== '') throw refusalError(refusal ?? explainNoRetry(history, key))
  }
  // After a pivot, the step that blocks a workflow may have ended. Its retry is a rewind.
  const isRepeat = retrying.includes(key) && history.open.has(history.find(key)!)
  return { order: 'retry', key, ...(isRepeat && { isRepeat }) }
}

export async function skip(action: Action, step: string, value: unknown): Promise<ActionOutcome> {
  const firing = await findLive(action)
  if (!isOpen(firing)) throw endedError(firing)
  const { history } = await action.recordings.read(firing)
  const key = resolveKey(history, step)
  if (value !== undefined && history.operations.get(key)?.begin.kind !== 'step')
    throw badOption(`"${key}" is not a step that has a result`)
  return send(action, firing, { order: 'skip', key, value })
}

/** For an ended workflow this needs no worker, because its version may no longer be deployed. */
export async function dismiss(action: Action): Promise<ActionOutcome> {
  const { instances, monitor, workflow: name, id } = action
  const firing = await findInstance(instances, name, id)
  if (hasEnded(firing) || !isDismissible(firing)) {
    if ((await dismissReportsOf(instances, { name, id })) === 0)
      throw refusalError(messageCatalog.format('workflow.noUnusedEvents'))
    return 'followed'
  }
  if (!isOver(firing)) return send(action, firing, { order: 'dismiss' })
  const content = { job: firing.job.name, firing: firing.id, isDeadOnly: false }
  await monitor.scheduler.writer.submit('cancel', content)
  return 'followed'
}

function findLive({ monitor, workflow, id }: Action): Promise<Firing> {
  return requireLive(monitor, workflow, id)
}

/** Accepts `charge` for `charge#1`, unless that step has run several times. */
function resolveKey(history: History, step: string): string {
  if (history.find(step) !== undefined) return step
  const suffix = step.endsWith(undoSuffix) ? undoSuffix : ''
  const key = step.slice(0, step.length - suffix.length)
  if (history.find(`${key}#1`) === undefined)
    throw refusalError(messageCatalog.format('workflow.noSuchStep', { key }))
  if (history.find(`${key}#2`) !== undefined)
    throw refusalError(messageCatalog.format('workflow.ambiguousStep', { key }))
  return `${key}#1${suffix}`
}

/** The text has the signal id, so that it differs from those of all other signals. */
function encodeSignal({ by, signalId }: Action, signal: Request): string {
  const { value, ...fields } = signal
  return encodeValue(
    { ...fields, by, signalId, ...(value !== undefined && { value }) },
    'the value',
  )!
}

async function send(action: Action, firing: Firing, signal: Request): Promise<ActionOutcome> {
  const { monitor, id, signalId } = action
  if (!isOpen(firing)) throw endedError(firing)
  const [text, from] = [encodeSignal(action, signal), firing.history!.entries.length]
  const call = { job: firing.job.name, id, signalId, text }
  await monitor.scheduler.durables.signal(call, signal.order !== undefined).catch(throwAsRefusal)
  return awaitProcessing(action, firing, text, from, signal.event !== undefined)
}

/** @param from the number of entries before the signal was stored. */
async function awaitProcessing(
  action: Action,
  firing: Firing,
  text: string,
  from: number,
  isEvent = false,
): Promise<ActionOutcome> {
  let [last, index] = [firing, -1]
  const processing = await poll(action, firing, (current) => {
    last = current
    index = current.history!.signals.findLastIndex((one) => one.text === text)
    const start = current.id === firing.id ? from : 0
    return index < 0 ? undefined : findProcessing(current, index, start)
  })
  if (processing === undefined) return reportStored(action, last, index)
  if (processing.refusal === undefined) return 'followed'
  const error = sanitize(processing.refusal)
  throw refusalError(isEvent ? stepMessages.format('saga.eventKept', { error }) : error)
}

function reportStored(
  { workflow, id, onStored }: Action,
  firing: Firing,
  signal: number,
): 'waiting' {
  if (signal >= 0) onStored?.({ name: workflow, id, run: firing.id, signal })
  return 'waiting'
}

/** Returns undefined if `find` has found nothing by the time limit, or if no worker can run. */
async function poll<Found>(
  action: Action,
  firing: Firing,
  find: (current: Firing) => Found | undefined,
): Promise<Found | undefined> {
  const { monitor, waitMs } = action
  // A worker decides without a manual clock having to move.
  const untilMs = systemClock.monotonic() + waitMs
  for (let current = firing; ;) {
    const found = find(current)
    if (found !== undefined) return found
    if (current.history!.isContinued === true) current = await findLive(action)
    else if (!isOpen(current) || !monitor.hasActiveWorker(current.job)) return undefined
    else if (systemClock.monotonic() >= untilMs) return undefined
    else await sleep(pollIntervalMs)
  }
}

export function endedError(firing: Firing): Error {
  return refusalError(messageCatalog.format('workflow.ended', { status: outcomeOf(firing).status }))
}

export function refusalError(error: string): Error {
  const message = messageCatalog.format('workflow.actionRefused', { error })
  return workflowError('SETTEE_WORKFLOW_CONFLICT', message)
}

function throwAsRefusal(error: unknown): never {
  throw isSetteeError(error, 'SETTEE_JOB_CONFLICT') ? refusalError(error.message) : error
}
