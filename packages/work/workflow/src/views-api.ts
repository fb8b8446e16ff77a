/** The responses of the admin API of workflows. */
import { forOperators, type ShownBy } from '@settee/boot/internal/api'
import { diagnosisFields, searchViewFields } from '@settee/durable/internal/api'
import { versionFields, waitFields } from '@settee/durable/internal/api'
import * as v from 'valibot'

const [number, string, boolean] = [v.number(), v.string(), v.boolean()]
const [strings, instant] = [v.array(string), v.nullable(number)]

/**
 * The final statuses. `failed` means that nothing had to be compensated, and `terminated` that an
 * operator ended the workflow without its code.
 */
export const endings = ['succeeded', 'compensated', 'failed', 'cancelled', 'terminated'] as const
/** For counts and filters. `stuck` has the open workflows whose status is `troubled` or `dead`. */
export const groups = ['stuck', 'open', ...endings] as const

export const DefinitionView = v.object({ workflow: string, ...versionFields })
export type DefinitionView = ShownBy<typeof DefinitionView>

/** Another workflow: a parent, a child, or the receiver of an event. */
const Relative = v.object({ workflow: string, id: string })

export const WorkflowView = v.object({
  workflow: string,
  version: string,
  id: string,
  /** Identifies one run of this id. `continueAsNew` and the retry of an ended workflow add a run. */
  run: number,
  /**
   * `dead`: too many attempts of workers have failed. `troubled`: it needs an operator. `queued`: it
   * waits for a worker. `resting`: it waits for a time, an event or a child. `continued`: the next
   * generation has taken over.
   */
  // prettier-ignore
  status: v.picklist(['dead', 'troubled', 'queued', 'running', 'resting', 'compensating', 'unreadable', 'continued', ...endings]),
  why: forOperators(string),
  startedAt: number,
  endedAt: instant,
  /** Present if the workflow was read from the archive. */
  isArchived: v.optional(boolean),
  /** In a list: the run has not succeeded, and its id is known to have a later one, such as a retry. */
  hasLaterRun: v.optional(boolean),
  /** Present if an operator has dismissed the report about this run. */
  isDismissed: v.optional(boolean),
  ...searchViewFields,
  stepCount: number,
  /** The oldest ten open operations. `event` can also be the id of a child, or the name of a limit. */
  waits: v.array(
    v.object({
      ...waitFields,
      kind: v.picklist([
        'call',
        'retry',
        'sleep',
        'event',
        'child',
        'person',
        'condition',
        'limit',
      ]),
    }),
  ),
  awaitedEvents: strings,
})
export type WorkflowView = ShownBy<typeof WorkflowView>

/** An input, a result, or the data of an event. */
const ValueView = v.object({
  /** Names the value for the method `value`. */
  source: string,
  /** The length of its stored text, in characters. */
  length: number,
  /** As the method `value` returns it. Absent if the value is large. */
  text: v.optional(string),
})
export type ValueView = ShownBy<typeof ValueView>

/** The last ten attempts of a step or of its compensation. */
const Attempts = v.object({
  count: number,
  items: v.array(
    v.object({
      startedAt: number,
      endedAt: instant,
      /** `failed` means that the attempt certainly had no effect. */
      status: v.picklist(['running', 'succeeded', 'failed', 'unknown', 'skipped']),
      why: string,
    }),
  ),
})
export type Attempts = ShownBy<typeof Attempts>

/** An operation of `flow`. */
const StepView = v.object({
  /** Such as `charge#3` or `waitFor(paid)#1`. */
  step: string,
  kind: v.picklist(['step', 'sleep', 'wait', 'child', 'start', 'signal', 'scope', 'condition']),
  /** `halted` means that the workflow ended while the operation was open. */
  // prettier-ignore
  status: v.picklist(['running', 'resting', 'troubled', 'halted', 'succeeded', 'skipped', 'failed', 'unknown', 'timedOut', 'cancelled', 'compensating', 'compensated']),
  why: string,
  startedAt: number,
  endedAt: instant,
  /** When a sleep ends, or a wait times out. */
  until: instant,
  isPivot: boolean,
  attempts: Attempts,
  compensation: Attempts,
  target: v.optional(Relative),
  value: v.optional(ValueView),
  /** The last report of a step that has not succeeded. */
  progress: v.optional(ValueView),
  /** Empty if the workflow can run again from this step, else the reason. Null for other kinds. */
  retryRefusal: v.nullable(string),
})
export type StepView = ShownBy<typeof StepView>

/** An unread or refused event, or an action that an operator or application has requested. */
const SignalView = v.object({
  at: number,
  /** `heard`, `pending`, `refused` or `answered`, a dot, and `event`, `request` or an action. */
  kind: string,
  step: string,
  /** The name of the event, or who requested the action. */
  name: string,
  why: string,
  answer: v.optional(ValueView),
  value: v.optional(ValueView),
})
export type SignalView = ShownBy<typeof SignalView>

/** An available action. With an empty `step` it applies to the whole workflow. `withdraw` names an event. */
const Offer = v.object({
  action: v.picklist(['retry', 'skip', 'dismiss', 'withdraw', 'cancel', 'terminate']),
  step: string,
})
export type Offer = ShownBy<typeof Offer>

export const WorkflowDetail = v.object({
  ...WorkflowView.entries,
  /** How often the workflow had continued as new before this run. */
  generation: number,
  /** From 1. Present if the workflow was started with `ifEnded`. */
  runNumber: v.optional(number),
  /** When its time limit passes. */
  deadlineAt: v.optional(number),
  /** False if the id has a later run. Actions apply only to the latest one. */
  isLatest: boolean,
  /** Present if a retry without a step gives the failing steps their next attempt. */
  canRepeat: v.optional(boolean),
  /** False if the history, or its large values, are no longer stored. */
  isComplete: boolean,
  /** Present if an operator has erased the input, the result and the history. */
  isErased: v.optional(boolean),
  /** Present while the id has a report, which `dismiss` ends. */
  isReported: v.optional(boolean),
  parent: v.optional(Relative),
  input: v.optional(ValueView),
  result: v.optional(ValueView),
  error: v.optional(ValueView),
  customStatus: v.optional(ValueView),
  traceId: string,
  workerCount: number,
  isPaused: boolean,
  /** A pivot step that may have taken effect; empty if there is none. */
  pivot: string,
  offers: v.array(Offer),
  /**
   * Present if a retry without a step continues the workflow at the operation `from`. If that is
   * empty, the retry runs the deployed code against the history now.
   */
  retry: v.optional(v.object({ from: string, hasRefused: boolean, risk: v.optional(string) })),
  ...diagnosisFields,
  /** The data of the awaited events, as far as their schemas describe it. */
  eventTypes: v.optional(v.array(v.object({ event: string, type: string }))),
  /** How many events and actions operators have sent to this run, without refused ones. */
  operatorSignalCount: v.optional(number),
  /** How many events this run has received. */
  eventCount: v.optional(number),
  /** The newest 50. */
  signals: v.array(SignalView),
  operationCount: number,
  /** The number of the first operation in `steps`, counted from 1. */
  from: number,
  steps: v.array(StepView),
})
export type WorkflowDetail = ShownBy<typeof WorkflowDetail>

/** A part of one open history. The parts of a history follow each other, and have the same `run`. */
export const HistoryPart = v.object({
  id: string,
  run: number,
  generation: number,
  /** Only in the first part. */
  payload: v.optional(string),
  entries: strings,
  signals: v.array(v.object({ at: number, text: string })),
  isLast: boolean,
  /** Why the history cannot be read. */
  problem: v.optional(string),
})
export type HistoryPart = ShownBy<typeof HistoryPart>

/**
 * `followed` means that the action was applied, and `waiting` that it is stored until a worker reads
 * it. A refused action is reported as an error.
 */
export const ActionResult = v.object({
  outcome: v.picklist(['followed', 'waiting']),
  workflow: WorkflowView,
})
export type ActionResult = ShownBy<typeof ActionResult>

/** A bulk retry omits dismissed runs. Without a step, it also omits earlier runs, children and refusals. */
// prettier-ignore
export const omissions = ['omitted.dismissed', 'omitted.superseded', 'omitted.child', 'omitted.refusal'] as const

export const BulkResult = v.object({
  items: v.array(
    v.object({
      ...Relative.entries,
      /** Present if the filter has selected an ended run. */
      run: v.optional(number),
      /** A dry run reports `selected`. */
      outcome: v.picklist(['selected', 'followed', 'waiting', 'refused', ...omissions]),
      why: string,
    }),
  ),
  /** Pass this as `before` to continue; null if no further workflow matches. */
  next: v.nullable(string),
})
export type BulkResult = ShownBy<typeof BulkResult>
