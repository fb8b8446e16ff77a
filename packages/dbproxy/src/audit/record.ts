/**
 * What `settee dbproxy audit` hears from the processes of a test suite. Each engine appends a line
 * of JSON for each statement to one file, before the statement runs: test runners kill their workers.
 */
import { appendFileSync, statSync } from 'node:fs'
import type { Finding } from '../engine/options.ts'

/** Names the file. Not `SETTEE_…`: an application refuses those that are no setting of its own. */
export const auditVariable = 'DBPROXY_AUDIT_FILE'

/** Nothing is added to a file of this size, and the report says that it is incomplete. */
export const maxAuditBytes: number = 128 * 2 ** 20
const maxTextLength = 2000

/** For an engine without `onStatement`; undefined unless this process runs under an audit. */
export function auditListener(): ((finding: Finding) => void) | undefined {
  const file = process.env[auditVariable]
  return file === undefined || file === '' ? undefined : (finding) => record(file, finding)
}

function record(file: string, { text, verdict, reason }: Finding): void {
  // A process may outlive its audit, which has then removed the file.
  const size = statSync(file, { throwIfNoEntry: false })?.size
  if (size === undefined || size >= maxAuditBytes) return
  const line = {
    verdict,
    text: verdict === 'one' ? '' : text.slice(0, maxTextLength),
    // Without its literals the text has other positions.
    reason: reason?.replace(/^at character \d+: /, ''),
  }
  appendFileSync(file, `${JSON.stringify(line)}\n`)
}
