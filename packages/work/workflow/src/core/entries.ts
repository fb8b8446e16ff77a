/**
 * The entries of a workflow's history, and its signals. They are stored, so their field names and
 * values must not change. An entry is one line of JSON. Its value, if any, follows on the next line.
 *
 *     start  begin pay#1  attempt pay#1  outcome pay#1  end pay#1  close  finish
 *
 * The workflow's code receives `start`, `end`, `cancel` and `abort`, and produces `begin`, `patch` and `close`.
 */
import { fromStoredForm, toStoredForm } from '@settee/durable/internal/core'
import type { Report, StepEnding } from '@settee/durable/internal/core'
import { refuseNewerMarker, refuseNewerVersion, refuseUnknownKind } from '@settee/kit/internal'
import type { RunEntry } from '@settee/scheduler/internal/histories'
import { externalEntryKind, type externalMark } from '../external/format.ts'
import type { ExternalEntry, ExternalRetryEntry } from '../external/format.ts'
import type { AnswerEntry, RequestEntry } from './request-entries.ts'

export const historyFormat = 1

/** What changes the meaning of other entries, or adds a kind of operation. */
const features = {
  compensationPlans: true,
  conditions: true,
  runs: true,
  interruptions: true,
  progress: true,
  scopes: true,
}
export type Feature = keyof typeof features

export type OperationKind =
  | 'step'
  | 'sleep'
  | 'wait'
  | 'child'
  | 'start'
  | 'signal'
  | 'scope'
  | 'condition'
/** `failed` means that the workflow failed with nothing to compensate. */
export type FinalStatus = 'succeeded' | 'compensated' | 'failed' | 'cancelled'

export interface Begin {
  readonly is: 'begin'
  /** Such as `charge#3`, `sleep()#1`, `waitFor(paid)#2` or `child(shipping)#1`. */
  readonly key: string
  readonly kind: OperationKind
  readonly isPivot?: true
  readonly hasCompensation?: true
  /** The step changes nothing. */
  readonly isQuery?: true
  /** The option of a step, child or handler. A query has it too. */
  readonly keep?: boolean
  /** It began inside `flow.cleanUp`, so a cancellation does not end it. */
  readonly isCleanUp?: true
  /** The code began a further operation after the same outcome. A save or a retry may cut it off. */
  readonly hasNext?: true
  /** The branch of the innermost scope. `isShielded` means inside a `flow.cleanUp` of that branch. */
  readonly place?: { readonly scope: string; readonly branch: string; readonly isShielded?: true }
  /** The branches of `flow.first`. */
  readonly branches?: readonly string[]
  /** When a sleep ends, or a wait, condition or scope times out. */
  readonly until?: number
  readonly events?: readonly string[]
  /** For operators: the type of the data of each of `events`, or '' where no schema gives it. */
  readonly dataTypes?: readonly string[]
  /** Those of `events` that raise no incident if they stay unread. */
  readonly mayBeUnused?: readonly string[]
  /** The other workflow of a `child`, `start` or `signal`. */
  readonly target?: { readonly job: string; readonly id: string }
  /** In an external workflow: the action that began the operation. The value is its input. */
  readonly action?: object
}

/** How one attempt of a step or compensation ended. The value is its result or its error. */
export interface OutcomeEntry extends StepEnding {
  readonly is: 'outcome'
  readonly key: string
  readonly value?: string | undefined
  /** The last value that the attempt has reported, if its outcome is unknown. */
  readonly progress?: string | undefined
  /** For the compensation of a child: the reply of its undo run, and what that has left in effect. */
  readonly signal?: number
  readonly finalStep?: string | undefined
}

/** What a child leaves in effect, apart from a pivot. */
export interface Remains {
  /** The key of an operation that cannot be undone. */
  readonly finalStep?: string | undefined
  readonly hasCompensations?: true | undefined
}

/** An operation has ended. The value is what the schema of an event returned. */
export interface End {
  readonly is: 'end'
  readonly key: string
  readonly status: 'succeeded' | 'failed' | 'timedOut' | 'cancelled'
  /** The index of the event or reply that the operation consumed. */
  readonly signal?: number
  /** The branch that gives a scope its result or error. A scope that has timed out has none. */
  readonly winner?: string | undefined
  /** The code gets a cancellation, although the child, start or signal has succeeded. */
  readonly hasEffect?: true
  /** The child has passed a pivot, which binds this workflow too. */
  readonly hasPivot?: true
  /** The child, start or signal has failed without a remaining effect. */
  readonly leavesNothing?: true
}

/** A cancellation was accepted. */
export interface Cancel {
  readonly is: 'cancel'
  /** Absent if the time limit has cancelled the workflow. */
  readonly signal?: number
  readonly isTimeout?: true
  readonly reason: string
  /** The function was stuck, so it does not receive the cancellation. */
  readonly isForced?: true
}

/**
 * The function has ended, and gets no further outcome. The value is its result, its error, or the
 * payload of the next generation, which is a firing of `job`.
 */
export interface Close {
  readonly is: 'close'
  readonly how: 'returned' | 'failed' | 'cancelled' | 'continued'
  readonly reason?: string
  /** After a failure: the operation whose error has left the function, if any. */
  readonly key?: string | undefined
  readonly stack?: string | undefined
  readonly job?: string
  /** In an external workflow: the indexes of the processed signals that the next generation gets again. */
  readonly kept?: readonly number[]
}

export type EntryData = { readonly value?: string | undefined } &
  /** The value is what the workflow's schema returned for the input, in a list. */
  (
    | {
        readonly is: 'start'
        readonly format: number
        readonly seed: string
        /** Set if the history may get the entry `headerKeys`. Release 0.3.0 does not set it. */
        readonly keyForm?: 2
        /** The pivot of an earlier generation. */
        readonly pivot?: string | undefined
        /** Its parent may compensate it. */
        readonly isChild?: true | undefined
        /** For such a child: an operation that an earlier generation has left in effect. */
        readonly finalStep?: string | undefined
        readonly [externalMark]?: true
      }
    /**
     * Precedes the first attempt whose idempotency key needs the form of `toHeaderKey`. Workers of
     * 0.3.0 would use other keys, and refuse this kind of entry.
     */
    | { readonly is: 'headerKeys' }
    /** Precedes the first use of a feature, so that a worker without it refuses the history. */
    | { readonly is: 'feature'; readonly name: Feature }
    /** The scheduler writes it before `start`, for a start with `ifEnded` or `timeoutMs`. */
    | RunEntry
    /** The time limit has passed after a pivot, or an operator has then lifted it. */
    | { readonly is: 'overdue'; readonly isLifted?: true }
    /** Follows `finish`: these unread signals go to the next run of the id. */
    | { readonly is: 'nextRun'; readonly signals: readonly number[] }
    | Begin
    | ExternalEntry
    | ExternalRetryEntry
    /** Durable before a step or compensation is called. `code` is the hash of the release. */
    | {
        readonly is: 'attempt'
        readonly key: string
        readonly code?: number
        readonly failsIfInterrupted?: true
      }
    /** An operator has retried the step or compensation, which now waits for a permit of its limit. */
    | { readonly is: 'queue'; readonly key: string }
    /** The value is a note that the running attempt has stored. */
    | { readonly is: 'note'; readonly key: string }
    | OutcomeEntry
    | End
    | { readonly is: 'patch'; readonly name: string }
    | Cancel
    | RequestEntry
    | AnswerEntry
    /** These branches of the scope `key` have lost or timed out. */
    | { readonly is: 'abort'; readonly key: string; readonly branches: readonly string[] }
    /** The scope `key` begins to compensate its branches, except for the winner. */
    | { readonly is: 'undo'; readonly key: string; readonly winner?: string | undefined }
    /** In an undo run, this follows the child's entries, and turns its success into a failure. */
    | { readonly is: 'revoke' }
    /** The child `key` was asked to cancel. */
    | { readonly is: 'cancelChild'; readonly key: string }
    /** An action was applied, or with `refusal`, an action or event was not. */
    | {
        readonly is: 'processed'
        readonly signal: number
        readonly refusal?: string
        /** The keys of the unread outcomes that an operator has dismissed. */
        readonly dismissed?: readonly string[]
        /** An operator allows the compensation in spite of the pivots of children. */
        readonly releasesChildren?: true
        /** An operator allows the compensations that wait only for that. */
        readonly allowsUndo?: true
      }
    /** The operations from the step `key` on are discarded, and the function starts again. */
    | ({ readonly is: 'rewind'; readonly key: string; readonly signal: number } & Pick<
        Signal,
        'failedKey'
      >)
    | Close
    | {
        readonly is: 'finish'
        readonly status: FinalStatus
        readonly report?: Report | undefined
        readonly remains?: Remains | undefined
      }
  )

/** `at` is in ms since the Unix epoch, by the clock of the control plane. */
export type Entry = EntryData & { readonly at: number }
export type EntryOf<Kind extends Entry['is']> = Extract<Entry, { readonly is: Kind }>

/** An event, an action (stored as `order`), or the scheduler's reply. `readSignal` decodes it. */
export interface Signal {
  readonly at: number
  /** The length of the stored text. */
  readonly length: number
  readonly event?: string
  /** The key of a request. */
  readonly request?: string
  /** The event raises no incident if it stays unread. */
  readonly mayBeUnused?: boolean
  /**
   * `retry` repeats a waiting step or compensation now, and rewinds to a step that has ended. `skip`
   * ends a step, compensation or sleep. `dismiss` drops the events that are invalid, and `withdraw` an
   * operator's event whose name is `key`. A `cancel` with the `key` of a pivot step says that the
   * step, whose outcome is unknown, had no effect. Only an external workflow gets `suspend` and `resume`.
   */
  readonly order?: 'cancel' | 'retry' | 'skip' | 'dismiss' | 'withdraw' | 'suspend' | 'resume'
  readonly key?: string
  /** The step was waiting when this `retry` was sent, so the retry never rewinds. */
  readonly isRepeat?: boolean
  /** For a retry that keeps the outcomes which still hold: the operation that has failed, or ''. */
  readonly failedKey?: string | undefined
  /** The operator who sent the signal. Absent if an application sent it. */
  readonly by?: string
  /** The data of an event, the reason of a cancellation, or the result of a skipped step. */
  readonly value?: unknown
  /** The run to start for this signal, if the current one ends without reading it. */
  readonly restart?: {
    readonly job: string
    readonly payload: string
    /** The caller's headers, with the attributes of the start. */
    readonly trace: string
    readonly timeoutMs?: number | undefined
  }
  /** Marks the cancellation of a child, which must not hit a later run of its id. */
  readonly isFromParent?: true
  readonly reply?: { readonly tag: string; readonly kind: string; readonly result: string }
}

/** The kinds that release 0.3.0 refuses. */
type LaterKind =
  | 'abort'
  | 'undo'
  | 'revoke'
  | 'daprRetry'
  | 'headerKeys'
  | 'feature'
  | 'run'
  | 'overdue'
  | 'nextRun'
  | 'queue'
  | 'request'
  | 'answer'

// prettier-ignore
export const entryKinds: Record<Exclude<Entry['is'], ExternalEntry['is'] | LaterKind>, true> = {
  start: true, begin: true, attempt: true, note: true, outcome: true, end: true, patch: true,
  cancel: true, cancelChild: true, processed: true, rewind: true, close: true, finish: true,
}

const readableKinds = {
  ...entryKinds,
  [externalEntryKind]: true,
  abort: true,
  undo: true,
  revoke: true,
  request: true,
  answer: true,
  daprRetry: true,
  headerKeys: true,
  feature: true,
  queue: true,
  run: true,
  overdue: true,
  nextRun: true,
}

/** Writes an object as one line of JSON, followed by its `value`. */
export function writeRecord(record: {
  readonly value?: string | undefined
  readonly report?: Report | undefined
}): string {
  const { value, report } = record
  const stored = report === undefined ? record : { ...record, report: toStoredForm(report) }
  if (value === undefined) return JSON.stringify(stored)
  // A copy without the value would cost more than the JSON (measured).
  const fields: { value?: string | undefined } = stored
  fields.value = undefined
  const head = JSON.stringify(fields)
  fields.value = value
  return `${head}\n${value}`
}

export function readRecord(subject: string, text: string): unknown {
  refuseNewerMarker(subject, text)
  const lineEnd = text.indexOf('\n')
  const record = JSON.parse(lineEnd < 0 ? text : text.slice(0, lineEnd)) as { report?: object }
  if (record?.report) record.report = fromStoredForm(record.report)
  return lineEnd < 0 ? record : { ...record, value: text.slice(lineEnd + 1) }
}

/** @throws SETTEE_FORMAT_NEWER for an unknown entry, because skipping it could run a step twice. */
export function readEntry(text: string): Entry {
  const subject = 'an entry of this workflow'
  const entry = readRecord(subject, text) as Entry
  refuseUnknownKind(subject, entry.is, readableKinds)
  if (entry.is === 'feature') refuseUnknownKind(subject, entry.name, features)
  if (entry.is === 'start') refuseNewerVersion('this workflow', entry.format, historyFormat)
  return entry
}
