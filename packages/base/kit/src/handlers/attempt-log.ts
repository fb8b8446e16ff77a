/** The log lines and the progress of one attempt, buffered until the control plane has them. */
import { describeEntry } from '../telemetry/log-fields.ts'
import type { LogFields } from '../telemetry/logger.ts'

export interface AttemptLine {
  /** In ms since the Unix epoch, by the clock of the handler's process. */
  readonly at: number
  readonly text: string
}

export interface AttemptNote {
  /** Both are 0 until the handler reports progress. */
  readonly done: number
  readonly total: number
  /** How many lines the attempt logged before `lines`. It reveals duplicates and gaps. */
  readonly linesBefore: number
  readonly lines: readonly AttemptLine[]
}

/** In characters. A longer line is cut. */
export const maxAttemptLineLength = 4000
/** Older lines that have not been sent appear only in the application's log. */
const maxUnsentLines = 200

export class AttemptLog {
  /** Whether there are lines or progress that no note has contained. */
  hasNews = false
  readonly #lines: AttemptLine[] = []
  #linesBefore = 0
  #done = 0
  #total = 0

  write(now: number, message: unknown, fields?: LogFields): void {
    const text = formatLogLine(message, fields).slice(0, maxAttemptLineLength)
    this.#lines.push({ at: Math.floor(now), text })
    this.#dropLinesUpTo(this.#linesBefore + this.#lines.length - maxUnsentLines)
    this.hasNews = true
  }

  progress(done: number, total = 100): void {
    this.#done = toSafeCount(done)
    this.#total = toSafeCount(total)
    this.hasNews = true
  }

  /** The lines stay until `onNoted`, so that the next note repeats those of a lost one. */
  takeNote(): AttemptNote {
    this.hasNews = false
    const lines = [...this.#lines]
    return { done: this.#done, total: this.#total, linesBefore: this.#linesBefore, lines }
  }

  onNoted({ linesBefore, lines }: AttemptNote): void {
    this.#dropLinesUpTo(linesBefore + lines.length)
  }

  #dropLinesUpTo(lineCount: number): void {
    this.#linesBefore += this.#lines.splice(0, lineCount - this.#linesBefore).length
  }
}

function formatLogLine(message: unknown, fields: LogFields | undefined): string {
  const entry = describeEntry(message, fields)
  return [entry.message, ...formatFields('', entry.fields)].join(' ')
}

/** Strings are not escaped, so that a stack trace keeps its line breaks. */
function formatFields(prefix: string, fields: object): string[] {
  return Object.entries(fields).flatMap(([name, value]: [string, unknown]) =>
    typeof value === 'object' && value !== null && !Array.isArray(value)
      ? formatFields(`${prefix}${name}.`, value)
      : `${prefix}${name}=${typeof value === 'string' ? value : JSON.stringify(value)}`,
  )
}

function toSafeCount(count: number): number {
  return count > 0 ? Math.min(Math.round(Number(count)), Number.MAX_SAFE_INTEGER) : 0
}
