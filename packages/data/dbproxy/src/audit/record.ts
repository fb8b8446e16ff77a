/**
 * Records the statements of a test suite for `settee dbproxy audit`. Each engine appends one line
 * of JSON per statement to a shared file. It writes before the statement runs, because test runners
 * kill their workers.
 */
import { appendFileSync, statSync } from 'node:fs'
import { readVariable } from '@settee/kit/internal'
import type { Finding } from '../engine/options.ts'

/**
 * The environment variable with the path of the audit file. Its name has no `SETTEE_` prefix,
 * because applications reject unknown variables with that prefix.
 */
export const auditVariable = 'DBPROXY_AUDIT_FILE'

/** At this file size, recording stops and the report is marked as incomplete. */
export const maxAuditBytes: number = 128 * 2 ** 20
const maxTextLength = 2000

/**
 * Returns the listener for an engine that has no `onStatement` option, or undefined if this process
 * does not run under an audit.
 */
export function auditListener(): ((finding: Finding) => void) | undefined {
  const file = readVariable(auditVariable)
  return file === undefined ? undefined : (finding) => record(file, finding)
}

function record(file: string, { text, verdict, reason }: Finding): void {
  // The file may be missing, because this process can outlive the audit, which removes the file
  // when it ends.
  const size = statSync(file, { throwIfNoEntry: false })?.size
  if (size === undefined || size >= maxAuditBytes) return
  const line = {
    verdict,
    text: verdict === 'one' ? '' : text.slice(0, maxTextLength),
    // The position is removed, because it does not apply to the text without literals.
    reason: reason?.replace(/^at character \d+: /, ''),
  }
  appendFileSync(file, `${JSON.stringify(line)}\n`)
}
