/**
 * Admin API handlers for sagas, loaded on the first request. An operator action is stored as a
 * signal, which a worker then applies or refuses.
 */
import { randomUUID } from 'node:crypto'
import { writeValue } from '@settee/bolt/internal'
import type { ApiCall } from '@settee/boot/internal'
import {
  callAll,
  callOwner,
  defineService,
  describeIds,
  dismissReports,
  dismissReportsOf,
  eraseInstance,
  findInstance,
  findVersion,
  hasEnded,
  listReports,
  parseJsonOption,
  parseStartHeaders,
  requireLive,
  routeById,
  startByOperator,
  type StoredAction,
} from '@settee/durable/internal/admin'
import { badOption } from '@settee/durable/internal/core'
import { hasUnhandledEvents, sanitize, splitName } from '@settee/durable/internal/server'
import type { Instances, Monitor, Service } from '@settee/durable/internal/server'
import { stepMessages, undoSuffix } from '@settee/durable/internal/text'
import { hash53, several, sleep } from '@settee/kit/internal'
import { findNewIdProblem } from '@settee/scheduler/internal/durable'
import { isOver, type Firing } from '@settee/scheduler/internal/module'
import type { Offer, ActionResult, SagaView } from '../api.ts'
import { eventsKey } from '../core/events.ts'
import { messageCatalog } from '../message-catalog.ts'
import { definitionOf } from './definition.ts'
import { refusalError, sagaKind } from './kind.ts'
import { findProcessing, outcomeService } from './late-outcomes.ts'
import { queryHandlers, showSaga, type Handlers } from './queries.ts'
import { availableActionsOf, awaitedEventsOf, viewOf } from './views.ts'

interface ActionRequest {
  readonly saga: string
  readonly id: string
  readonly step?: string | undefined
  readonly result?: string
}

/**
 * How long to wait until a worker applies or refuses an action. A worker with running steps fetches
 * signals every second.
 */
const actionTimeoutMs = 3000
const actionPollIntervalMs = 50
const dismissBatchSize = 200

const handlersById = routeById(createHandlersById)

/** Returns whether the id is new. */
const startService = defineService(
  'start',
  ({ monitor }, call: Record<'job' | 'id' | 'payload', string> & { trace?: string }) =>
    startByOperator(monitor, call),
)

/** Returns the ids. It needs no worker, because the version may no longer be deployed. */
const dismissEndedService = defineService(
  'dismissEndedIds',
  async ({ monitor }, { saga, ids, dryRun }: Parameters<Handlers['dismissEnded']>[0]) => {
    const [stuckByJob, selected] = [monitor.stuck(), ids && new Set(ids)]
    const ended = monitor
      .jobs(saga)
      .flatMap((job) => stuckByJob.get(job)?.filter(isOver) ?? [])
      .filter(({ key }) => selected?.has(key) ?? true)
    // Use batches, so that applications can write to the journal between them.
    for (let i = 0; i < ended.length && !dryRun; i += dismissBatchSize)
      await Promise.all(
        ended.slice(i, i + dismissBatchSize).map((one) => closeFiring(monitor, one)),
      )
    return ended.map(({ key }) => key)
  },
)

export const handlerServices: readonly Service[] = [
  handlersById.service,
  startService,
  dismissEndedService,
  outcomeService,
]

export function createHandlers(instances: Instances): Handlers {
  return {
    ...queryHandlers(instances),
    ...handlersById.route(instances),
    async start({ saga, id, input, attributes }, { describe }) {
      const problem = findNewIdProblem(id)
      if (problem !== undefined) throw badOption(problem)
      const { job, workerCount } = await findVersion(instances, saga)
      const payload = writeValue(input === '' ? [] : [parseJsonOption(sagaKind, 'input', input)])!
      const call = {
        job: job.name,
        id,
        payload,
        trace: parseStartHeaders(instances.monitor, attributes),
      }
      const isNew = await callOwner(instances, { name: saga, id }, startService, call)
      describe({
        message: isNew
          ? `started saga "${saga}" with id "${id}"`
          : `did not start saga "${saga}": id "${id}" already exists`,
      })
      return { isNew, version: splitName(job).version, workerCount }
    },
    reports: (request) => listReports(instances, request),
    dismissReports: ({ saga: name, ...selection }, call) =>
      dismissReports(instances, { name, ...selection }, call),
    async erase({ saga, id }, { describe }) {
      const isFound = await eraseInstance(instances, saga, id)
      describe({ message: `erased the data of saga "${saga}" with id "${id}"` })
      return { isFound }
    },
    async dismissEnded(request, { describe }) {
      await findVersion(instances, request.saga)
      const ids = (await callAll(instances, dismissEndedService, request)).flat()
      describe({
        message: `dismissed the unused events of ${several(ids.length, 'ended saga')} named "${request.saga}"`,
        before: describeIds(ids),
      })
      return { count: ids.length, ids }
    },
  }
}

/** These handlers run in the partition of the saga. */
function createHandlersById(
  instances: Instances,
): Pick<Handlers, 'show' | 'signal' | 'forward' | 'compensate' | 'skip' | 'dismiss' | 'abandon'> {
  const { monitor } = instances
  return {
    show: (request) => showSaga(instances, request),
    signal: (request, call) => sendEvent(monitor, request, call),
    forward: (request, call) => requestAction(monitor, 'forward', request, call),
    compensate: (request, call) => requestAction(monitor, 'compensate', request, call),
    skip: (request, call) => requestAction(monitor, 'skip', request, call),
    dismiss: (request, call) => dismiss(instances, request, call),
    async abandon({ saga, id, withoutCompensation }, { describe }) {
      const firing = await requireLive(monitor, saga, id)
      if (!withoutCompensation) {
        throw badOption(
          'abandoning a saga does not undo its completed steps, and its remaining steps never run. ' +
            'To undo the steps, use "settee saga compensate". To abandon the saga anyway, add --without-compensation',
        )
      }
      const before = viewOf(firing).status
      if ((await closeFiring(monitor, firing)) === 0)
        throw refusalError(messageCatalog.format('saga.ended'))
      describe({
        message: `abandoned saga "${saga}" with id "${id}" without compensation`,
        before,
        after: 'abandoned',
      })
      return viewOf(firing)
    },
  }
}

function closeFiring({ scheduler }: Monitor, { job, id }: Firing): Promise<number> {
  return scheduler.writer.submit('cancel', { job: job.name, firing: id, isDeadOnly: false })
}

/** For an ended saga this needs no worker, because its version may no longer be deployed. */
async function dismiss(
  instances: Instances,
  { saga, id }: ActionRequest,
  call: ApiCall,
): Promise<ActionResult> {
  const { monitor } = instances
  const firing = await findInstance(instances, saga, id)
  if (hasEnded(firing) || !hasUnhandledEvents(firing)) {
    if ((await dismissReportsOf(instances, { name: saga, id })) === 0)
      throw refusalError(messageCatalog.format('saga.noUnusedEvents'))
    call.describe({ message: `dismissed the report of saga "${saga}" with id "${id}"` })
    return { outcome: 'followed', saga: viewOf(firing) }
  }
  if (!isOver(firing)) return requestAction(monitor, 'skip', { saga, id, step: eventsKey }, call)
  const before = viewOf(firing).why
  await closeFiring(monitor, firing)
  call.describe({
    message: `dismissed the unused events of saga "${saga}" with id "${id}"`,
    before,
  })
  return { outcome: 'followed', saga: viewOf(firing) }
}

async function sendEvent(
  monitor: Monitor,
  request: Parameters<Handlers['signal']>[0],
  { by, describe }: ApiCall,
): Promise<SagaView & { isNew: boolean; isConsumed?: boolean }> {
  const { saga, id, event, signalId = randomUUID() } = request
  const key = request.step || undefined
  const firing = await requireLive(monitor, saga, id)
  const definition = definitionOf(firing.job)
  const events = new Set(
    definition.states
      .values()
      .map((one) => one.event)
      .filter(Boolean),
  )
  if (definition.states.size > 0 && !events.has(event))
    throw badOption(
      `saga "${saga}" never waits for event "${event}"; its events: ${[...events].join(', ') || 'none'}`,
    )
  const text = writeValue({
    event,
    value: parseJsonOption(sagaKind, 'value', request.value),
    key,
    by,
  })!
  const findIndex = (): number => firing.history!.signalIds.indexOf(hash53(signalId))
  // A repeated request gets the outcome of the first one, although the wait has ended by then.
  if (key !== undefined && findIndex() < 0) {
    if (!awaitedEventsOf(firing).some((one) => one.step === key && one.event === event))
      throw refusalError(messageCatalog.format('saga.notWaitingForEvent', { event, key }))
  }
  const isNew = await monitor.scheduler.durables.signal({
    job: firing.job.name,
    id,
    signalId,
    text,
  })
  const index = findIndex()
  const mayBeRefused = key !== undefined || definition.describeSchema(event).hasSchema
  // An early event gets no log entry when a worker has read and accepted it.
  const isRead = (): boolean => firing.history!.seen > index
  const isConsumed = mayBeRefused
    ? (await waitForActionOutcome(monitor, firing, index, 0, { isRead })) === 'followed'
    : undefined
  const isUndecided = isNew && isConsumed === false && !isRead()
  describe({
    ...(isUndecided && { pending: storedActionOf(firing, index) }),
    message: isNew
      ? `sent event "${event}" to saga "${saga}" with id "${id}"`
      : `did not send event "${event}" to saga "${saga}" with id "${id}" again: its signal id was already used`,
  })
  return { ...viewOf(firing), isNew, ...(isConsumed !== undefined && { isConsumed }) }
}

async function requestAction(
  monitor: Monitor,
  action: Exclude<Offer['action'], 'dismiss'>,
  request: ActionRequest,
  { by, describe }: ApiCall,
): Promise<ActionResult> {
  const { durables, writer } = monitor.scheduler
  const firing = await requireLive(monitor, request.saga, request.id)
  if (hasEnded(firing) || isOver(firing)) throw refusalError(messageCatalog.format('saga.ended'))
  const [job, history, before] = [firing.job.name, firing.history!, viewOf(firing).status]
  const key = resolveStep(firing, action, request.step)
  let outcome: ActionResult['outcome'] = monitor.hasActiveWorker(firing.job)
    ? 'followed'
    : 'waiting'
  let pending: StoredAction | undefined
  if (action === 'forward' && key === '') await writer.submit('retry', { job, firing: firing.id })
  else {
    const [signalId, from] = [randomUUID(), history.entries.length]
    const value = resultToWrites(firing, key, parseJsonOption(sagaKind, 'result', request.result))
    const text = writeValue({ order: action, key, value, by, signalId })!
    await durables.signal({ job, id: request.id, signalId, text }, true)
    // A signal does not wake a saga whose start is delayed, so start it now.
    if (key === '' && from === 0) await writer.submit('due', { firing: firing.id })
    const index = history.signals.findLastIndex((one) => one.text === text)
    outcome = await waitForActionOutcome(monitor, firing, index, from)
    if (outcome === 'waiting') pending = storedActionOf(firing, index)
  }
  const saga = viewOf(firing)
  describe({
    message:
      `requested ${action} for saga "${saga.saga}" with id "${saga.id}"${key && ` at step "${key}"`}`.trim(),
    before,
    after: pending === undefined ? saga.status : '',
    pending,
  })
  return { outcome, saga }
}

function storedActionOf({ job, key, id }: Firing, signal: number): StoredAction {
  return { name: splitName(job).name, id: key, run: id, signal }
}

function resolveStep(firing: Firing, action: Offer['action'], requestedStep = ''): string {
  // The engine would ignore the step and compensate the whole saga.
  if (action === 'compensate' && requestedStep !== '' && !requestedStep.endsWith(undoSuffix))
    throw badOption(
      `a single step cannot be compensated; omit --step to compensate the whole saga, or name a failed compensation, such as "${requestedStep}${undoSuffix}"`,
    )
  if (requestedStep !== '') return requestedStep
  if (action === 'skip') throw badOption('name the step to skip')
  const steps = availableActionsOf(firing)
    .filter((one) => one.action === action)
    .map(({ step }) => step)
  if (steps.length > 1)
    throw badOption(`choose one of these steps with --step: ${steps.join(', ')}`)
  if (steps.length === 0 && action === 'forward')
    throw refusalError('the saga has no failed step that can be retried')
  return steps[0] ?? ''
}

function resultToWrites({ job }: Firing, key: string, result: unknown): unknown {
  if (result === undefined) return undefined
  const names = key.endsWith(undoSuffix) ? [] : (definitionOf(job).stateAt(key)?.writes ?? [])
  if (names.length === 0) throw badOption(`"${key}" is not a step that has a result`)
  if (names.length === 1) return { [names[0]!]: result }
  const resultKeys = Object.keys(result ?? {})
  if (resultKeys.length > 0 && resultKeys.every((name) => names.includes(name))) return result
  throw badOption(`the result of step "${key}" must be an object with the keys ${names.join(', ')}`)
}

/**
 * Waits until a worker logs that it has processed signal `index`. Only entries after `from` count.
 * @param event is given for an event. `isRead` ends the wait for one that needs no log entry.
 */
async function waitForActionOutcome(
  monitor: Monitor,
  firing: Firing,
  index: number,
  from: number,
  event?: { readonly isRead: () => boolean },
): Promise<ActionResult['outcome']> {
  const { clock, durables } = monitor.scheduler
  for (const untilMs = clock.monotonic() + actionTimeoutMs; ;) {
    const entry = findProcessing(firing, index, from)
    if (entry !== undefined) {
      if (entry.refusal === undefined) return 'followed'
      const error = sanitize(entry.refusal)
      throw refusalError(event ? stepMessages.format('saga.eventKept', { error }) : error)
    }
    if (event?.isRead()) return 'waiting'
    if (hasEnded(firing)) throw refusalError(messageCatalog.format('saga.ended'))
    if (!monitor.hasActiveWorker(firing.job) || clock.monotonic() >= untilMs) return 'waiting'
    await Promise.race([
      sleep(actionPollIntervalMs, clock),
      durables.watch(firing.job.name, firing.key),
    ])
  }
}
