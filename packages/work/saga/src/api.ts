/** The admin API of sagas, used by the console and the command line. */
import { forOperators, countUpTo, requestFields, type ShownBy } from '@settee/boot/internal/api'
import { withPreconditions } from '@settee/boot/internal/api'
import { ArchiveStatus, erasureFields, timeRangeFields } from '@settee/boot/internal/archive-api'
import {
  attributesField,
  cursorField,
  defaultListLimit,
  diagnosisFields,
  reportListFields,
  reportSelectionFields,
  ReportView,
  searchFields,
  searchViewFields,
  summarizeReports,
  versionFields,
  waitFields,
} from '@settee/durable/internal/api'
import { defineContract, method } from '@settee/kit/internal/contract'
import * as v from 'valibot'

const [number, string, boolean] = [v.number(), v.string(), v.boolean()]
const [strings, instant] = [v.array(string), v.nullable(number)]

/** The final statuses of a saga. `failed` means that it failed with nothing to compensate. */
export const endings = ['succeeded', 'compensated', 'failed', 'abandoned'] as const
/**
 * The status groups that are used for counts and filters. `stuck` contains the open sagas whose
 * status is `troubled` or `dead`.
 */
export const groups = ['stuck', 'open', ...endings] as const
export type Group = (typeof groups)[number]

export const DefinitionView = v.object({ saga: string, ...versionFields })
export type DefinitionView = ShownBy<typeof DefinitionView>

/** A state of a definition, identified by `flow + name`. Each flow lists its start state first. */
export const StateView = v.object({
  /** The enclosing flow: empty at the top level, or `both[1]/` for a branch of the state `both`. */
  flow: string,
  name: string,
  type: string,
  /** The kind of the step, followed by `debit` or `credit` if it moves money. */
  marks: strings,
  event: string,
  undo: string,
  writes: strings,
  ways: v.array(v.object({ to: string, label: string, isCatch: boolean })),
})
export type StateView = ShownBy<typeof StateView>

/** The graph of a definition. It has no states if the outline is missing or unreadable. */
export const Drawing = v.object({
  states: v.array(StateView),
  findings: v.array(
    v.object({
      rule: string,
      severity: string,
      state: string,
      position: string,
      message: string,
      values: v.record(string, string),
      betterOrder: strings,
    }),
  ),
})
export type Drawing = ShownBy<typeof Drawing>

// prettier-ignore
const status = v.picklist(['dead', 'troubled', 'queued', 'running', 'resting', 'compensating', 'unreadable', ...endings])

export const SagaView = v.object({
  saga: string,
  version: string,
  id: string,
  /**
   * `dead`: too many attempts of workers to run the saga have failed. `troubled`: the saga is stuck
   * and needs an operator. `queued`: the saga is waiting for a worker. `resting`: the saga is
   * waiting for a time or an event.
   */
  status,
  why: forOperators(string),
  startedAt: number,
  endedAt: instant,
  /** Present if the saga was read from the archive. */
  isArchived: v.optional(boolean),
  ...searchViewFields,
  /**
   * Up to ten steps at which the saga is waiting. The kind `person` means that the step is waiting
   * for an operator.
   */
  waits: v.array(
    v.object({
      ...waitFields,
      kind: v.picklist(['call', 'retry', 'sleep', 'event', 'person']),
    }),
  ),
})
export type SagaView = ShownBy<typeof SagaView>

/** An entry of the saga log. */
export const EntryView = v.object({
  at: number,
  /** For example `begin`, `end.failed`, `turn.compensate`, `heard.skip` or `finish.succeeded`. */
  kind: string,
  /**
   * `step` identifies one visit of a state, such as `each[7]/pay#2!undo`. `state` identifies that
   * state in the definition, such as `each[0]/pay`.
   */
  step: string,
  state: string,
  /** The chosen next state, the name of an event, or the operator who requested an action. */
  name: string,
  why: string,
  /**
   * The step's result, or the data of an event that no step has consumed. Long values are
   * truncated.
   */
  result: string,
})
export type EntryView = ShownBy<typeof EntryView>

const action = v.picklist(['forward', 'compensate', 'skip', 'dismiss'])

/** An available operator action. With an empty `step` it applies to the whole saga. */
const Offer = v.object({
  action,
  /** The same as `action`. The command line of 0.4.0 reads it. @format */
  order: action,
  step: string,
  /**
   * The variables that the step would have written, and that have no value if the step is skipped.
   */
  writes: strings,
})
export type Offer = ShownBy<typeof Offer>

/** A wait at which the saga would consume an event now. */
const AwaitedEvent = v.object({
  step: string,
  event: string,
  hasSchema: boolean,
  /** The data, as far as the schema describes it. */
  type: v.optional(string),
})
export type AwaitedEvent = ShownBy<typeof AwaitedEvent>

export const SagaDetail = v.object({
  ...SagaView.entries,
  input: string,
  /** Present if an operator has erased the input, the results and the messages. */
  isErased: v.optional(boolean),
  /** Present while the id has a report, which `dismiss` ends. */
  isReported: v.optional(boolean),
  traceId: string,
  workerCount: number,
  isPaused: boolean,
  /** A step that cannot be undone and may have taken effect; empty if there is none. */
  finalStep: string,
  /** The actions that a worker would apply now. */
  offers: v.array(Offer),
  awaitedEvents: v.array(AwaitedEvent),
  /** Events and actions that the saga has not processed yet. Their kind starts with `pending.`. */
  pending: v.array(EntryView),
  /** How many events and actions it has received, and how many from operators were not refused. */
  signalCount: v.optional(number),
  operatorSignalCount: v.optional(number),
  entries: v.array(EntryView),
  ...diagnosisFields,
  /** Present only for an archived saga, whose version may have been removed. */
  drawing: v.optional(Drawing),
})
export type SagaDetail = ShownBy<typeof SagaDetail>

const { text, flag, whole, dryRun } = requestFields
const saga = text('Name of the saga, as NAME or NAME@VERSION.')
const ofSaga = { saga, id: text('Id of the saga, usually a business key.') }
const json = (summary: string) => v.optional(text(summary, 32_768), '')
const step = text('Name of the step, as "settee saga show" prints it.', 2000)
const ofStep = v.strictObject({ ...ofSaga, step: v.optional(step) })
/**
 * The result of an operator action. `followed` means that the action was applied, and `waiting`
 * means that it is stored until a worker reads it. A refused action is reported as an error.
 */
const ActionResult = v.object({ outcome: v.picklist(['followed', 'waiting']), saga: SagaView })
export type ActionResult = ShownBy<typeof ActionResult>

const contract = defineContract('settee.Saga', {
  list: method({
    http: 'GET /sagas',
    summary:
      'List sagas: stuck ones first, then the oldest open ones, then ended and archived ones.',
    request: v.object({
      saga: v.optional(saga, ''),
      only: v.optional(v.picklist([...groups, 'waiting', 'reported'])),
      app: v.optional(text('List only the sagas that this application orchestrates.')),
      id: v.optional(text('List only the sagas with this id.')),
      text: v.optional(text('Part of an id.')),
      ...searchFields,
      ...timeRangeFields,
      limit: countUpTo(500, defaultListLimit),
      before: cursorField,
    }),
    response: v.object({
      /** The matches that are not archived, plus the archived ones of this page. A lower bound. */
      count: number,
      items: v.array(SagaView),
      /** Pass this as `before` to get the next page; null on the last page. */
      next: v.optional(v.nullable(string)),
      archive: v.optional(ArchiveStatus),
    }),
  }),
  definitions: method({
    http: 'GET /definitions',
    summary: 'List every version of every saga, with its workers and counts.',
    request: v.object({}),
    response: v.array(DefinitionView),
  }),
  definition: method({
    http: 'GET /definitions/:saga',
    summary: 'Show the states of a saga definition and the findings of the checker.',
    request: v.object({ saga }),
    response: Drawing,
  }),
  show: method({
    http: 'GET /sagas/:saga/:id',
    role: 'operator',
    summary: "Show a saga's current wait, step history and available actions.",
    request: v.object({
      ...ofSaga,
      startedAt: v.optional(
        whole(
          'If the id was used again: the start of an earlier saga, in ms since the Unix epoch.',
        ),
      ),
    }),
    response: SagaDetail,
  }),
  start: method({
    http: 'POST /sagas/:saga/:id/start',
    summary: 'Start a saga once per id, by default in the highest version that has workers.',
    request: v.strictObject({ ...ofSaga, input: json('As JSON.'), attributes: attributesField }),
    response: v.object({ isNew: boolean, version: string, workerCount: number }),
  }),
  signal: method({
    http: 'POST /sagas/:saga/:id/signal',
    summary: 'Send an event to a saga.',
    request: v.strictObject({
      ...ofSaga,
      event: text('Name of the event.'),
      value: json('As JSON.'),
      step: v.optional(
        text('Refuse the event unless the saga is waiting for it at this step now.', 2000),
      ),
      signalId: v.optional(
        text('Deduplication id: an event with the same id is delivered only once.'),
      ),
    }),
    response: v.object({
      ...SagaView.entries,
      isNew: boolean,
      /** Whether a step has consumed the event. Set only with `step`, or if the event has a schema. */
      isConsumed: v.optional(boolean),
    }),
  }),
  forward: method({
    http: 'POST /sagas/:saga/:id/forward',
    summary: 'Retry a failed step now, or resume a dead saga.',
    request: ofStep,
    response: ActionResult,
  }),
  compensate: method({
    http: 'POST /sagas/:saga/:id/compensate',
    summary: 'Undo a saga, or retry its failed compensation now.',
    request: ofStep,
    response: ActionResult,
  }),
  skip: method({
    http: 'POST /sagas/:saga/:id/skip',
    summary: 'Skip a step, wait or compensation that you have completed manually.',
    request: v.strictObject({
      ...ofSaga,
      step,
      result: json(
        'Result for later steps, as JSON; an object if the step writes several variables.',
      ),
    }),
    response: ActionResult,
  }),
  dismiss: method({
    http: 'POST /sagas/:saga/:id/dismiss',
    summary: 'Mark the unused events of a saga, or else its report, as handled.',
    request: v.strictObject(ofSaga),
    response: ActionResult,
  }),
  dismissEnded: method({
    http: 'POST /definitions/:saga/dismiss',
    summary: 'Dismiss the unused events of all ended sagas with this name.',
    maxBodyBytes: 2 ** 24,
    request: v.strictObject({
      saga,
      ids: v.optional(
        v.pipe(
          v.array(text('An id.', 400)),
          v.description('Only these sagas, such as those of a dry run; separated by commas.'),
        ),
      ),
      dryRun,
    }),
    response: v.object({ count: number, ids: strings }),
  }),
  reports: method({
    http: 'GET /reports',
    summary: 'List the failures of sagas that no operator has handled yet, by cause.',
    request: v.strictObject(reportListFields),
    response: v.array(ReportView),
  }),
  dismissReports: method({
    http: 'POST /reports/:saga/dismiss',
    summary: 'Mark the reported failures of all sagas with this name as handled.',
    request: v.strictObject({ saga: text('Name of the saga.'), ...reportSelectionFields }),
    response: v.object({ count: number }),
  }),
  erase: method({
    http: 'POST /sagas/:saga/:id/erase',
    summary:
      'Erase the input, results, events and error messages of an ended saga. This cannot be undone.',
    request: v.strictObject(ofSaga),
    response: v.object(erasureFields),
  }),
  abandon: method({
    http: 'POST /sagas/:saga/:id/abandon',
    summary: 'Stop a saga permanently without undoing its completed steps.',
    request: v.strictObject({
      ...ofSaga,
      withoutCompensation: flag('Confirm that completed steps are not undone. Required.'),
    }),
    response: SagaView,
  }),
})

/** The request is that of the saga's page, so that a dialog uses the response that is shown. */
function onSaga(select: (detail: SagaDetail) => object) {
  return {
    read: 'show',
    request: (action: Record<'saga' | 'id', string>) => ({ saga: action.saga, id: action.id }),
    select: (detail: SagaDetail) => ({
      startedAt: detail.startedAt,
      operatorSignalCount: detail.operatorSignalCount ?? 0,
      ...select(detail),
    }),
  } as const
}

/** The progress of a healthy saga is no conflict, unless it reaches a step that cannot be undone. */
function selectState({ status: state, finalStep }: SagaDetail): object {
  return { isStuck: state === 'troubled' || state === 'dead', finalStep }
}

export const sagaApi = withPreconditions(contract, {
  signal: onSaga(() => ({})),
  forward: onSaga(selectState),
  compensate: onSaga(selectState),
  skip: onSaga(selectState),
  abandon: onSaga(selectState),
  dismiss: onSaga(({ isReported = false, signalCount = 0 }) => ({ isReported, signalCount })),
  dismissReports: {
    read: 'reports',
    request: ({ saga: name, id, group }) => ({ name, id, group }),
    select: summarizeReports,
  },
})
