/**
 * A report tells operators about a firing that has ended. It travels as a field of the JSON in the
 * last checkpoint's `trouble`.
 */
import type { Checkpoint } from './durable.ts'

/** Reports of one saga or workflow with equal `kind` and `cause` form a group. @format */
export interface FiringReport {
  readonly kind: string
  readonly cause: string
  /** The message. @format */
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
  const short = shorten(report)
  const problem =
    checkpoint.trouble === ''
      ? { key: '', sentence: short.sentence }
      : (JSON.parse(checkpoint.trouble) as object)
  return { ...checkpoint, trouble: JSON.stringify({ ...problem, report: short }) }
}

/** A worker has written the text, so it may be anything. */
export function readReport({ trouble }: Pick<Checkpoint, 'trouble'>): FiringReport | undefined {
  if (!trouble.includes('"report":')) return undefined
  try {
    return shorten((JSON.parse(trouble) as { report: FiringReport }).report)
  } catch {
    return undefined
  }
}

function shorten({ kind, cause, sentence: message }: FiringReport): FiringReport {
  return {
    kind: kind.slice(0, maxCauseLength).toWellFormed(),
    cause: cause.slice(0, maxCauseLength).toWellFormed(),
    sentence: message.slice(0, maxMessageLength).toWellFormed(),
  }
}
