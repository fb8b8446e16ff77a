/**
 * The requests with which applications read and change their jobs. Release 0.4.0 refuses them by
 * name. One with an `id` goes to the partition of that id, and any other to partition 0.
 */
import { exchange } from '@settee/bolt/internal'
import { flag, list, oneOf, optional, struct, text, uint } from '@settee/kit/internal/fields'
import type { ValueOf } from '@settee/kit/internal/fields'
import { variants } from '../histories/protocol/fields.ts'
import { callFields } from './frames.ts'
import { keying } from './keys.ts'
import { payloadText } from './payload-field.ts'
import { withStamps } from './stamp.ts'
import { enqueueVerdicts, type Call } from './worker-api.ts'

export const jobStatuses = [
  'deferred',
  'waiting',
  'running',
  'dead',
  'succeeded',
  'cancelled',
] as const

/**
 * `deferred` is not due yet. `waiting` needs a worker, a permit or its next attempt. `dead` has
 * failed for good, and stays until it is retried or cancelled.
 */
export type JobStatus = (typeof jobStatuses)[number]

/** A result that begins with this is the reason why the real one could not be stored. @format */
export const unstoredMark = '!'

// prettier-ignore
const firingView = struct({
  id: text, key: text, status: oneOf(jobStatuses), attempts: uint, scheduledAt: uint, endedAt: uint,
  done: uint, total: uint, error: text, payload: optional(payloadText), results: list(payloadText),
  isCancelling: flag,
})
/** A firing has its `payload` while it is open, and `results` only in the response to `result`. */
export type FiringView = ValueOf<typeof firingView>

/** `options` is the JSON of `JobScheduleOptions`, without the payload. */
const scheduleFields = { key: text, options: text, payload: text }
const scheduleView = struct({ ...scheduleFields, nextAt: uint, isPaused: flag })
export type ScheduleView = ValueOf<typeof scheduleView>

export const firingSelections = ['all', 'waiting', 'dead', 'deferred'] as const

export type Change =
  | { readonly kind: 'cancel' | 'retry'; readonly id: string }
  | { readonly kind: 'cancelKey' | 'removeSchedule'; readonly key: string }
  | { readonly kind: 'pause' | 'resume' | 'retryDead' }
  | { readonly kind: 'checkRight'; readonly needsDeclaration: boolean }
  | { readonly kind: 'setConcurrency'; readonly concurrency: number }
  | (ValueOf<typeof scheduleChange> & { readonly kind: 'upsertSchedule' })
  | (ValueOf<typeof cancelMany> & { readonly kind: 'cancelMany' })

const scheduleChange = struct({ ...scheduleFields, app: text })
/** With `lastNumbers`, one for each partition, later firings are left out. */
const cancelMany = struct({ selection: oneOf(firingSelections), lastNumbers: optional(list(uint)) })
const [byId, byKey, plain] = [struct({ id: text }), struct({ key: text }), struct({})]

// prettier-ignore
const change = variants<Change>({
  cancel: byId, retry: byId, cancelKey: byKey, removeSchedule: byKey, pause: plain, resume: plain,
  retryDead: plain, setConcurrency: struct({ concurrency: uint }), upsertSchedule: scheduleChange, cancelMany,
  checkRight: struct({ needsDeclaration: flag }),
})

/** Whether the change reaches what other services have enqueued, and so needs the right `run`. */
export function isJobWide(request: Change): boolean {
  return !('id' in request || 'key' in request)
}

const changeRequest = struct({ job: text, requestId: text, change })
/** A repeated `requestId` changes nothing. */
export type ChangeRequest = ValueOf<typeof changeRequest>

// prettier-ignore
const counts = struct({
  deferred: uint, waiting: uint, running: uint, dead: uint, succeeded: uint, cancelled: uint,
  isPaused: flag, lastNumbers: list(uint),
})
export type CountsView = ValueOf<typeof counts>

const listRequest = struct({ job: text, status: oneOf(jobStatuses), after: uint, limit: uint })
export type ListRequest = ValueOf<typeof listRequest>
const firingPage = struct({ items: list(firingView), next: uint })
/** `next` is the `after` of the following page, or 0 after the last page. */
export type FiringPage = ValueOf<typeof firingPage>
const schedulePage = struct({ items: list(scheduleView), next: uint })
export type SchedulePage = ValueOf<typeof schedulePage>

const submitRequest = withStamps(
  struct({ call: struct<Call>({ ...callFields, keying: optional(keying) }), isCheck: flag }),
  ({ call }) => [call],
)
const submitResponse = struct({ verdict: oneOf(enqueueVerdicts), joinedId: text })
/** `joinedId` is empty unless the enqueue has joined another firing. */
export type SubmitResponse = ValueOf<typeof submitResponse>

const firingName = { job: text, id: text }

export const jobClientExchanges = {
  /** An `enqueue` or `check` that release 0.4.0 would misread. */
  submit: exchange('submit', submitRequest, submitResponse),
  status: exchange('status', struct(firingName), optional(firingView)),
  /** With `mayWait`, waits a few seconds for the firing to end or die. */
  result: exchange('result', struct({ ...firingName, mayWait: flag }), optional(firingView)),
  /** Returns the id of the firing that holds the key, or an empty string. */
  findKey: exchange('findKey', struct({ job: text, key: text }), text),
  counts: exchange('counts', struct({ job: text }), counts),
  firings: exchange('firings', listRequest, firingPage),
  schedules: exchange('schedules', struct({ job: text, after: uint, limit: uint }), schedulePage),
  /** Returns how many items have changed. */
  change: exchange('change', changeRequest, uint),
}
