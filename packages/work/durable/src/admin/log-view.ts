/** The log lines and stacks of a saga or workflow, as operators see them. */
import { hideSecretsOf } from '@settee/kit/internal'
import { callName, isErased, type Firing } from '@settee/scheduler/internal/module'
import type { Diagnosis } from '../api.ts'
import type { Monitor } from '../server/monitor.ts'

const maxLines = 100
const maxTextLength = 4000

/** Returns the newest lines of all runs of the firing's id. */
export function logViewOf({ scheduler }: Monitor, firing: Firing): Diagnosis['log'] {
  if (isErased(firing)) return []
  const lines = scheduler.attemptLogs.linesOf(callName(firing.job.name, firing.key))
  return lines.slice(-maxLines).map(({ at, text }) => ({ at, text: sanitizeLines(text) }))
}

/** Limits a worker's text and hides its secrets, but keeps its line breaks. */
export function sanitizeLines(text: unknown): string {
  return typeof text === 'string'
    ? hideSecretsOf('', text).slice(0, maxTextLength).toWellFormed()
    : ''
}
