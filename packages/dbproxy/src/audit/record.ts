/**
 * What `settee dbproxy audit` hears from the processes of a test suite. Each engine appends to one
 * file, a line of JSON for a kind of statement: when it is first seen, and its count when the
 * process ends. Lines are written before the call returns, because test runners kill their workers.
 */
import { appendFileSync } from 'node:fs'
import type { Finding } from '../engine/options.ts'

/** Names the file. */
export const auditVariable = 'SETTEE_DBPROXY_AUDIT'

export interface CountedFinding extends Finding {
  readonly count: number
}

/** Kinds of statements of one process. Further ones are counted under one text for each verdict. */
const maxKindCount = 2000
const maxTextLength = 1000

/** For an engine without `onStatement`; undefined unless this process runs under an audit. */
export function auditListener(): ((finding: Finding) => void) | undefined {
  const file = process.env[auditVariable]
  if (file === undefined || file === '') return undefined
  return (finding) => appendFileSync(file, JSON.stringify({ ...finding, count: 1 }) + '\n')
}
