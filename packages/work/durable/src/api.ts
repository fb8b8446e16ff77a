/** The fields that the admin APIs of sagas and of workflows share. */
import { requestFields, type ShownBy } from '@settee/boot/internal/api'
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
  readonly kind: 'call' | 'retry' | 'sleep' | 'event' | 'person' | 'child'
}

/** What helps to find the cause of a failure. The responses of earlier releases lack it. */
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

export const defaultListLimit = 50
