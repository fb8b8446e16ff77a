/**
 * A report tells operators about a firing that has ended. It travels as a field of the JSON in the
 * last checkpoint's `problemJson`.
 */
import type { Checkpoint } from './durable.ts'

/** Reports of one saga or workflow with equal `kind` and `cause` form a group. */
export interface FiringReport {
  readonly kind: string
  readonly cause: string
  readonly message: string
}

/** @format */
interface StoredReport extends Omit<FiringReport, 'message'> {
  readonly sentence: string
}

/** @format */
export const scheduledIdPrefix = 'scheduled-'

const maxCauseLength = 200
const maxMessageLength = 1000

export function scheduledIdOf(at: number): string {
  return scheduledIdPrefix + new Date(at).toISOString()
}

/** For the last checkpoint of a firing, of a generation, or of a run of a schedule's job. */
export function attachReport<One extends Checkpoint>(
  checkpoint: One,
  report: FiringReport | undefined,
): One {
  if (report === undefined) return checkpoint
  const { kind, cause, message } = shorten(report)
  const stored: StoredReport = { kind, cause, sentence: message }
  const problem =
    checkpoint.problemJson === ''
      ? { key: '', sentence: message }
      : (JSON.parse(checkpoint.problemJson) as object)
  return { ...checkpoint, problemJson: JSON.stringify({ ...problem, report: stored }) }
}

/** A worker has written the text, so it may be anything. */
export function readReport({
  problemJson,
}: Pick<Checkpoint, 'problemJson'>): FiringReport | undefined {
  if (!problemJson.includes('"report":')) return undefined
  try {
    const { report } = JSON.parse(problemJson) as { report: StoredReport }
    return shorten({ ...report, message: report.sentence })
  } catch {
    return undefined
  }
}

function shorten({ kind, cause, message }: FiringReport): FiringReport {
  return {
    kind: kind.slice(0, maxCauseLength).toWellFormed(),
    cause: cause.slice(0, maxCauseLength).toWellFormed(),
    message: message.slice(0, maxMessageLength).toWellFormed(),
  }
}
