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

/**
 * An operator has retried the failed workflow, and the activities `keys` run again. It is a kind of
 * its own so that workers of 0.3.0 refuse the history. @format
 */
export interface ExternalRetryEntry {
  readonly is: 'daprRetry'
  readonly keys: readonly string[]
  readonly signal: number
}

export const externalMessages = {
  'workflow.externalNoRewind': {
    text: 'a Dapr workflow cannot run again from a step that has ended',
  },
  'workflow.externalRetry': {
    text: 'unless a Dapr workflow has failed or waits after a mistake, only an activity that has run for an hour without a result can be retried',
    former: [
      'in a Dapr workflow, only an activity that has run for an hour without a result can be retried',
    ],
  },
  'workflow.externalRelatives': {
    text: 'a Dapr workflow cannot be retried if it has a parent, or has failed at a child or in another application; start it again',
  },
} as const

export function isExternalJob(job: string): boolean {
  return job.startsWith(jobPrefix + externalPrefix)
}
