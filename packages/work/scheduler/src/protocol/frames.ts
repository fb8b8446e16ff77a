/**
 * The requests of worker-api.ts as Bolt exchanges. Each may be repeated if its response is lost.
 */
import { defineProtocol, exchange } from '@settee/bolt/internal'
import { findReleaseRefusal } from '@settee/kit/internal'
import {
  flag,
  list,
  oneOf,
  optional,
  struct,
  text,
  uint,
  type Field,
} from '@settee/kit/internal/fields'
import type { ByteReader } from '@settee/wire/internal'
import { jobError, jobErrors } from '../errors.ts'
import {
  enqueueVerdicts,
  maxHandlers,
  maxHeld,
  maxShards,
  outcomeKinds,
  stopReasons,
} from './worker-api.ts'
import type {
  Call,
  HeldRuns,
  Note,
  Offer,
  Assignments,
  Outcome,
  Profile,
  Report,
  RunDetails,
  Start,
  Stop,
} from './worker-api.ts'
import { checkpoint, storedSignals } from './durable.ts'
import { historyPage, workflowCheckpoint, largeText } from '../histories/protocol/fields.ts'
import { managedName, managedPage, putRequest } from './managed.ts'
import { payloadText } from './payload-field.ts'
import { withStamps } from './stamp.ts'

const maxLabels = 1000
const maxNoteLines = 1000

/**
 * A number from a clock or a handler. It is clamped, so that a bad value cannot fail a whole
 * report.
 */
const clampedUint: Field<number> = {
  ...uint,
  write: (writer, value) =>
    uint.write(writer, value > 0 ? Math.min(Math.floor(value), Number.MAX_SAFE_INTEGER) : 0),
}
const tokens = list(uint, maxHeld)

const offer = struct<Offer>({ name: text, concurrency: uint, options: text, payload: text })
const profileFields = struct<Omit<Profile, 'deciders' | 'readsDetails'>>({
  app: text,
  zone: text,
  labels: list(struct({ name: text, value: text }), maxLabels),
  ageMs: clampedUint,
  concurrency: uint,
  handlers: list(offer, maxHandlers),
})
const handlerNames = list(text, maxHandlers)
/** Two flags follow the fields. A scheduler of 0.4.0 gives less work to a worker without them. @format */
export const profile: Field<Profile> = {
  write(writer, value) {
    profileFields.write(writer, value)
    flag.write(writer, true)
    flag.write(writer, true)
    handlerNames.write(writer, value.deciders ?? [])
    if (value.readsDetails) flag.write(writer, true)
  },
  read(reader) {
    const fields = profileFields.read(reader)
    // Every worker since 0.4.0 sends both flags.
    if ((reader as ByteReader).remaining < 2)
      throw jobError('SETTEE_JOB_REFUSED', findReleaseRefusal('this worker', '0.3.0')!)
    flag.read(reader)
    flag.read(reader)
    if ((reader as ByteReader).remaining === 0) return fields
    const deciders = handlerNames.read(reader)
    const readsDetails = (reader as ByteReader).remaining > 0 && flag.read(reader)
    return {
      ...fields,
      ...(deciders.length > 0 && { deciders }),
      ...(readsDetails && { readsDetails }),
    }
  },
}

export const heldRuns = struct<HeldRuns>({ running: tokens, ending: tokens, isDraining: flag })
const startFields = struct<Omit<Start, 'sagaHistory' | 'history' | 'isDecision' | 'details'>>({
  token: uint,
  job: text,
  jobId: uint,
  handler: text,
  key: text,
  scheduledAt: uint,
  startedAt: uint,
  shard: uint,
  shardCount: uint,
  attempt: uint,
  payload: payloadText,
  results: list(payloadText, maxShards),
  wantsResult: flag,
  trace: text,
})
/** The form of a start's history and of an outcome's checkpoint. */
const form = oneOf(['none', 'saga', 'workflow'])
const startForm = oneOf(['none', 'saga', 'workflow', 'decision', 'job'])
// prettier-ignore
const runDetails = struct<RunDetails>({
  id: text, maxAttempts: uint, keepsResult: flag, takesLargeResult: flag, failureReason: optional(text),
})
const sagaHistory = struct({ at: uint, entries: list(text), signals: storedSignals })
const workflowStart = struct({ payload: largeText, history: historyPage })
const start: Field<Start> = {
  write(writer, value) {
    const { history, payload } = value
    startFields.write(writer, history ? { ...value, payload: '' } : value)
    if (value.details) {
      startForm.write(writer, 'job')
      return runDetails.write(writer, value.details)
    }
    const workflowForm = value.isDecision ? 'decision' : 'workflow'
    startForm.write(writer, history ? workflowForm : value.sagaHistory ? 'saga' : 'none')
    if (history) workflowStart.write(writer, { payload, history })
    else if (value.sagaHistory) sagaHistory.write(writer, value.sagaHistory)
  },
  read(reader) {
    const fields = startFields.read(reader)
    const kind = startForm.read(reader)
    if (kind === 'job') return Object.assign(fields, { details: runDetails.read(reader) })
    if (kind === 'decision') return { ...fields, ...workflowStart.read(reader), isDecision: true }
    if (kind === 'workflow') return Object.assign(fields, workflowStart.read(reader))
    return Object.assign(fields, {
      sagaHistory: kind === 'saga' ? sagaHistory.read(reader) : undefined,
    })
  },
}
export const assignments = struct<Omit<Assignments, 'tickets'>>({
  isUnknown: flag,
  starts: list(start, maxHeld),
  stops: list(struct<Stop>({ token: uint, why: oneOf(stopReasons) }), maxHeld),
})

export const ticketFields = { job: text, id: text, key: text }
const tickets = list(struct(ticketFields))

/** Tickets follow the other fields of a response, and have no bytes if there are none. */
export function withTickets<Value>(
  field: Field<Value>,
  assignmentsOf: (value: Value) => Assignments,
): Field<Value> {
  return {
    write(writer, value) {
      field.write(writer, value)
      if (assignmentsOf(value).tickets) tickets.write(writer, assignmentsOf(value).tickets!)
    },
    read(reader) {
      const value = field.read(reader)
      if ((reader as ByteReader).remaining > 0)
        Object.assign(assignmentsOf(value), { tickets: tickets.read(reader) })
      return value
    },
  }
}

const note = struct<Note>({
  token: uint,
  traceId: text,
  done: clampedUint,
  total: clampedUint,
  linesBefore: uint,
  lines: list(struct({ at: clampedUint, text }), maxNoteLines),
})
/** The checkpoint of a workflow has `effects`, and that of a saga has none. */
const lastCheckpoint: Field<Outcome['checkpoint']> = {
  write(writer, value) {
    form.write(writer, value?.effects ? 'workflow' : value ? 'saga' : 'none')
    if (value) (value.effects ? workflowCheckpoint : checkpoint).write(writer, value)
  },
  read(reader) {
    const kind = form.read(reader)
    if (kind === 'none') return undefined
    return kind === 'saga' ? checkpoint.read(reader) : workflowCheckpoint.read(reader)
  },
}
const outcome = struct<Omit<Outcome, 'pauseMs' | 'isUnreadable'>>({
  token: uint,
  kind: oneOf(outcomeKinds),
  text: payloadText,
  traceId: text,
  checkpoint: lastCheckpoint,
})
const reportFields = struct<Report>({
  notes: list(note, maxHeld),
  outcomes: list(outcome, maxHeld),
})
const retryHints = list(struct({ pauseMs: optional(uint), isUnreadable: flag }), maxHeld)
/** The hints of all outcomes follow if any has one. A scheduler of 0.4.0 ignores them. @format */
export const report: Field<Report> = {
  write(writer, value) {
    const { outcomes } = value
    reportFields.write(writer, value)
    if (!outcomes.some((one) => one.pauseMs !== undefined || one.isUnreadable)) return
    retryHints.write(
      writer,
      outcomes.map(({ pauseMs, isUnreadable = false }) => ({ pauseMs, isUnreadable })),
    )
  },
  read(reader) {
    const value = reportFields.read(reader)
    if ((reader as ByteReader).remaining === 0) return value
    const hints = retryHints.read(reader)
    return { ...value, outcomes: value.outcomes.map((one, i) => ({ ...one, ...hints[i] })) }
  },
}

export const callFields = {
  job: text,
  id: text,
  payload: payloadText,
  trace: text,
  at: uint,
  delayMs: uint,
  priority: uint,
}
const call = withStamps<Call>(struct(callFields))

const verdict = oneOf(enqueueVerdicts)

export const exchanges = {
  join: exchange('join', profile, list(text, maxHandlers)),
  poll: exchange(
    'poll',
    heldRuns,
    withTickets<Assignments>(assignments, (one) => one),
  ),
  report: exchange('report', report, tokens),
  enqueue: exchange('enqueue', call, verdict),
  check: exchange('check', call, verdict),
  save: exchange(
    'save',
    struct({ token: uint, checkpoint }),
    optional(struct({ at: uint, signals: storedSignals })),
  ),
  signal: exchange(
    'signal',
    withStamps(struct({ job: text, id: text, signalId: text, text })),
    flag,
  ),
  watch: exchange(
    'watch',
    struct({ job: text, id: text }),
    struct({ hasEnded: flag, entries: list(text) }),
  ),
  query: exchange('query', struct({ job: text, text }), largeText),
  put: exchange('put', putRequest, flag),
  get: exchange('get', managedName, text),
  delete: exchange('delete', managedName, flag),
  list: exchange('list', struct({ app: text, after: uint }), managedPage),
}

export const protocol = defineProtocol({
  server: 'the scheduler',
  exchanges,
  // A follow-up job can have the largest payload and the largest result.
  maxFrameBytes: 10 * 2 ** 20,
  // The flow control window is small, because a poll is also the worker's heartbeat and must not
  // wait long behind other data on the connection.
  windowBytes: 2 * 2 ** 20,
  errors: jobErrors,
  codePrefix: 'SETTEE_JOB_',
})
