/** Answers the saga client; see client-protocol.ts. The scheduler has checked the access rules. */
import { maxSignalsLength } from '@settee/scheduler/internal/durable'
import { hasSignal, isOver, type Firing } from '@settee/scheduler/internal/module'
import * as v from 'valibot'
import { cursorPattern, maxListLimit, type Requests, type Responses } from '../client-protocol.ts'
import type { SagaProgress } from '../client/client-types.ts'
import { badOption } from '../errors.ts'
import { jobPrefix } from '../job.ts'
import type { SagaArchive } from './archive.ts'
import { cancelSaga, findCancelDecision } from './cancel.ts'
import { listSagas } from './list.ts'
import { titleOf, type SagaMonitor } from './monitor.ts'
import { outcomeOf } from './outcome.ts'
import { keepUndelivered } from './undelivered.ts'
import { awaitedEventsOf, hasEnded, sagaLogOf, waitsOf } from './views.ts'

type Item = Responses['list']['items'][number]

const groupsByStatus = {
  running: 'open',
  succeeded: 'succeeded',
  compensated: 'compensated',
  failed: 'failed',
  cancelled: 'abandoned',
} as const
const [id, signalId, text] = [v.string(), v.string(), v.string()]
const requestSchema = v.pipe(
  v.string(),
  v.parseJson(),
  v.variant('kind', [
    v.object({ kind: v.literal('status'), id }),
    v.object({
      kind: v.literal('list'),
      status: v.optional(
        v.picklist(['running', 'succeeded', 'compensated', 'failed', 'cancelled']),
      ),
      event: v.optional(v.string()),
      limit: v.pipe(v.number(), v.integer(), v.minValue(1), v.maxValue(maxListLimit)),
      cursor: v.optional(v.pipe(v.string(), v.regex(cursorPattern))),
    }),
    v.object({ kind: v.literal('check'), id, signalId, isCancel: v.boolean() }),
    v.object({ kind: v.literal('cancel'), id, signalId, text }),
    v.object({
      kind: v.literal('keep'),
      id,
      signalId,
      text,
      cause: v.picklist(['ended', 'full', 'pivot', 'refused', 'unknown']),
    }),
  ]),
)

export async function answerQuery(
  monitor: SagaMonitor,
  archive: SagaArchive,
  job: string,
  json: string,
): Promise<string> {
  const { scheduler } = monitor
  const [saga = ''] = job.slice(jobPrefix.length).split('@')
  const { success, output: request } = v.safeParse(requestSchema, json)
  // An empty name would list the sagas of every name.
  if (!success || saga === '') throw badOption('this server does not understand the query')
  if (request.kind === 'list') return JSON.stringify(await list(monitor, archive, saga, request))
  if (request.kind === 'keep') {
    await keepUndelivered(scheduler, saga, request)
    return '{}'
  }
  const firing = scheduler.durables.firingOf(job, request.id)
  if (request.kind === 'cancel') return JSON.stringify(await cancelSaga(monitor, firing, request))
  if (request.kind === 'check') return JSON.stringify(check(firing, request))
  return JSON.stringify(isOpen(firing) ? progressOf(firing) : { entries: firing.memory!.entries })
}

function check(firing: Firing, request: Requests['check']): Responses['check'] {
  if (request.isCancel) {
    const decision = findCancelDecision(firing, request.signalId)
    if (decision === undefined) return {}
    return 'refusal' in decision ? decision : { isDuplicate: true }
  }
  if (hasSignal(firing, request.signalId)) return { isDuplicate: true }
  if (!isOpen(firing)) return { refusal: { cause: 'ended', message: 'it has ended' } }
  if (firing.memory!.signalsLength < maxSignalsLength) return {}
  const message = `its signals have reached the limit of ${maxSignalsLength} characters`
  return { refusal: { cause: 'full', message } }
}

async function list(
  monitor: SagaMonitor,
  archive: SagaArchive,
  saga: string,
  { status, event, limit, cursor }: Requests['list'],
): Promise<Responses['list']> {
  if (event !== undefined && (status ?? 'running') !== 'running') return { items: [] }
  const only = event === undefined ? status && groupsByStatus[status] : 'open'
  const accepts = (firing: Firing): boolean =>
    event === undefined
      ? status === undefined || statusOf(firing) === status
      : awaitedEventsOf(firing).some((one) => one.event === event)
  const { items, next } = await listSagas(monitor, archive, { saga, only, limit, accepts }, cursor)
  return { items: items.map(itemOf), ...(next !== null && { next }) }
}

function itemOf(firing: Firing): Item {
  const reason = isOpen(firing) ? '' : outcomeOf(firing).why
  return {
    id: firing.key,
    version: titleOf(firing.job).version,
    status: statusOf(firing),
    startedAt: firing.scheduledAt,
    ...(isOpen(firing) && progressOf(firing)),
    ...(reason !== '' && { reason }),
  }
}

function statusOf(firing: Firing): Item['status'] {
  if (isOpen(firing)) return 'running'
  const { status } = outcomeOf(firing)
  return status === 'abandoned' ? 'cancelled' : (status as Item['status'])
}

/** Returns no member if the log is unreadable, because empty lists would mislead. */
function progressOf(firing: Firing): SagaProgress {
  const sagaLog = sagaLogOf(firing)
  if (sagaLog === undefined) return {}
  const events = awaitedEventsOf(firing, sagaLog).map(({ event }) => event)
  return {
    steps: Array.from(waitsOf(firing, sagaLog), ({ step }) => step).toReversed(),
    awaitedEvents: [...new Set(events.toReversed())],
  }
}

function isOpen(firing: Firing): boolean {
  return !hasEnded(firing) && !isOver(firing)
}
