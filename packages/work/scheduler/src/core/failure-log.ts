/**
 * Stores the last log lines of an attempt that left its run dead. They are appended to the failure
 * reason, so they survive restarts.
 *
 *     reason | marker | JSON: { lineCount, lines: [{ at, text }] }
 */
import type { Line } from '../protocol/worker-api.ts'

export interface StoredLog {
  /** The newest lines. The last of these lines has the line number `lineCount`. */
  readonly lines: readonly Line[]
  readonly lineCount: number
}

const markerStart = '\n#settee-log-v'
const marker = `${markerStart}1\n`
/** The maximum number of characters of JSON for one attempt. */
const maxLogLength = 8000
/**
 * Once this many runs are dead, further dead runs store no log, so that a mass failure cannot
 * exhaust the memory.
 */
export const maxRunsWithLog = 1000

export function appendLog(reason: string, log: StoredLog | undefined): string {
  if (log === undefined) return reason
  const lines: Line[] = []
  let length = 0
  for (const line of log.lines.toReversed()) {
    length += JSON.stringify(line).length
    if (length > maxLogLength) break
    lines.unshift(line)
  }
  return reason + marker + JSON.stringify({ lineCount: log.lineCount, lines })
}

export function stripLog(storedReason: string): string {
  const end = storedReason.indexOf(markerStart)
  return end < 0 ? storedReason : storedReason.slice(0, end)
}

/** Returns undefined if no log is stored, or if a newer release wrote it. */
export function readLog(storedReason: string): StoredLog | undefined {
  const start = storedReason.lastIndexOf(marker)
  if (start < 0) return undefined
  return JSON.parse(storedReason.slice(start + marker.length)) as StoredLog
}
