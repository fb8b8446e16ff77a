/**
 * An external workflow has a history in the format of this package, but an engine outside it runs
 * the code. `@settee/runtime` has the only such engine, so the stored names say Dapr.
 */
import { jobPrefix } from '../job.ts'

/** All external workflows of an application share one name, and so one set of ids. @format */
export const externalPrefix = 'dapr:'
/** @format */
export const externalEntryKind = 'dapr'
/** The field that marks the `start` entry. @format */
export const externalMark = 'isDapr'

/**
 * What only the history of an external workflow has. `turn`: the SDK has processed `count` new events, and
 * `size` entries follow for its actions. `status`: the value is the custom status. `fired`: the
 * timer `key` is due, after an event has ended its wait.
 */
export interface ExternalEntry {
  readonly is: typeof externalEntryKind
  readonly what: 'turn' | 'status' | 'fired'
  readonly key?: string
  readonly count?: number
  readonly size?: number
  readonly version?: { readonly name?: string | undefined; readonly patches: readonly string[] }
}

export const externalMessages = {
  'workflow.externalNoRewind': {
    text: 'a Dapr workflow cannot run again from a step that has ended',
  },
  'workflow.externalRetry': {
    text: 'in a Dapr workflow, only an activity that has run for an hour without a result can be retried',
  },
} as const

export function isExternalJob(job: string): boolean {
  return job.startsWith(jobPrefix + externalPrefix)
}
