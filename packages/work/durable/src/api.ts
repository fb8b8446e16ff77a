/** The fields that the admin APIs of sagas and of workflows share. */
import { forOperators, requestFields, type ShownBy } from '@settee/boot/internal/api'
import * as v from 'valibot'

const [number, string, boolean] = [v.number(), v.string(), v.boolean()]
const instant = v.nullable(number)
const { text } = requestFields

/** What the versions of sagas and of workflows share. */
export const versionFields = {
  version: string,
  /** The application that orchestrates the saga; empty if none has declared it. */
  app: string,
  workerCount: number,
  isPaused: boolean,
  /** Number of sagas per group, and of the `waiting` ones. Only the last few thousand ended sagas are counted. */
  counts: v.record(string, number),
}
export type VersionView = ShownBy<v.ObjectSchema<typeof versionFields, undefined>>

/** What the waits of sagas and of workflows share. */
export const waitFields = { step: string, event: string, since: number, until: instant }
export type WaitView = ShownBy<v.ObjectSchema<typeof waitFields, undefined>> & {
  readonly kind: 'call' | 'retry' | 'sleep' | 'event' | 'person' | 'child' | 'condition' | 'limit'
}

/** What helps to find the cause of a failure. */
export const diagnosisFields = {
  /** `errors` has the error and then its causes. Each field is empty if it is not known. */
  failure: v.optional(v.object({ step: string, errors: v.array(string), stack: string })),
  /** The newest 100 lines that the control plane still has in memory. */
  log: v.optional(v.array(v.object({ at: number, text: string }))),
}
export type Diagnosis = ShownBy<v.ObjectSchema<typeof diagnosisFields, undefined>>

/** The field `before` of a list of sagas or workflows. */
export const cursorField = v.optional(
  v.pipe(
    text('The "next" value of a page; continues after that page.', 1200),
    v.regex(/^((stuck|open)(\.\d+)+|ended\.\d+\.-?\d+)$/, 'must be the "next" value of a page'),
  ),
)

/** What a list can filter by. `errorCode` is that of the failure, or of what holds the work up. */
export const searchViewFields = {
  attributes: v.optional(v.record(string, string)),
  errorCode: v.optional(string),
  /** Present if it is open, and its version is paused. */
  isPaused: v.optional(boolean),
}

const maxAttributesLength = 8192
const filled = (summary: string, maxLength: number) =>
  v.optional(v.pipe(text(summary, maxLength), v.nonEmpty('must not be empty'), v.title('Strict')))

export const attributesField = filled(
  'Attributes, as NAME=VALUE,NAME=VALUE or in JSON.',
  maxAttributesLength,
)
export const searchFields = {
  group: filled('With --only stuck or reported: only those of the incident with this group.', 100),
  attributes: filled(
    'Only those with all these attributes, as NAME=VALUE,NAME=VALUE or in JSON.',
    maxAttributesLength,
  ),
  errorCode: filled('Only those that have failed with this error code, or are held up by it.', 100),
}

export const defaultListLimit = 50

/** The reports about ended runs that have one cause, and so are one incident. */
export const ReportView = v.object({
  /** Of the saga or workflow. */
  name: string,
  group: string,
  /** `failed`, `cleanUp`, `unreadError`, `leftEffect`, `unusedEvent`, `missedTime` or `other`. */
  kind: string,
  count: number,
  since: number,
  why: forOperators(string),
  /** The oldest ones. */
  ids: v.array(string),
  /** Changes when a report is added or removed. */
  digest: v.optional(number),
})
export type ReportView = ShownBy<typeof ReportView>

// A value that a script has left empty must not select all reports.
export const reportSelectionFields = {
  id: v.optional(
    v.pipe(text('Only the reports with this id.', 400), v.nonEmpty('must not be empty')),
  ),
  group: v.optional(
    v.pipe(
      text('Only the reports of this group, which have one cause.'),
      v.nonEmpty('must not be empty'),
    ),
  ),
}

export const reportListFields = {
  name: v.optional(text('Only the reports of the sagas or workflows with this name.')),
  ...reportSelectionFields,
  limit: v.optional(
    v.pipe(requestFields.whole('Number of ids for each cause.'), v.maxValue(100_000)),
    10,
  ),
}

/** What an operator has seen of the reports that `dismissReports` ends. */
export function summarizeReports(groups: readonly ReportView[]): unknown {
  return groups.map(({ group, count, digest }) => `${group} ${count} ${digest}`).sort()
}
