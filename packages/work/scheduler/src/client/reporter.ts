/**
 * Sends a worker's outcomes, log lines and progress to the scheduler, until they are acknowledged.
 * The scheduler may delay its response to share a flush, so a small report does not hold
 * back the next one.
 */
import { runRequest, type Logger } from '@settee/kit/internal'
import { lengthOfEntries } from '../protocol/durable.ts'
import { maxEncodedBytes, measureBytes } from '../histories/protocol/fields.ts'
import { batchLength, maxLingeringOutcomes } from '../protocol/worker-api.ts'
import type { Note, Outcome, Report, ReportReceipt, WorkerApi } from '../protocol/worker-api.ts'
import type { Attempt } from './run.ts'

export interface ReporterOptions {
  readonly api: Pick<WorkerApi, 'report'>
  readonly log: Logger
  /** By token. The reporter deletes what the scheduler has acknowledged. */
  readonly attempts: Map<number, Attempt>
  readonly outcomes: Map<number, Outcome>
  /** Whether this reporter sends the notes of an attempt that is still running. */
  readonly owns: (token: number) => boolean
  readonly isStopped: () => boolean
  readonly onAcknowledged: () => void
  readonly backOff: (error: unknown, failures: number) => Promise<void>
}

/**
 * The maximum number of notes (log and progress updates) in one report, and also the maximum number
 * of outcomes.
 */
const maxReportItems = 1024
const maxOpenReports = 256

export class Reporter {
  readonly #options: ReporterOptions
  /** The tokens of the outcomes in open reports. */
  readonly #sentTokens = new Set<number>()
  /** The tokens of this reporter's outcomes, until they are acknowledged. */
  readonly #tokens = new Set<number>()
  #openCount = 0
  /** The open reports for whose response the next one waits. */
  #largeCount = 0
  #failures = 0
  #isScheduled = false

  constructor(options: ReporterOptions) {
    this.#options = options
  }

  /** Sends a report at the end of this turn of the event loop, or when an open one has ended. */
  schedule(): void {
    if (this.#isScheduled) return
    this.#isScheduled = true
    runRequest({}, setImmediate, this.#onTurnEnd, undefined)
  }

  /** Call this when `outcomes` has a new one. */
  add(token: number): void {
    this.#tokens.add(token)
    this.schedule()
  }

  isSent(token: number): boolean {
    return this.#sentTokens.has(token)
  }

  readonly #onTurnEnd = (): void => {
    this.#isScheduled = false
    const isFull =
      this.#openCount >= (this.#failures > 0 ? 1 : maxOpenReports) || this.#largeCount > 0
    if (!isFull && !this.#options.isStopped()) void this.#send()
  }

  async #send(): Promise<void> {
    const { attempts, backOff } = this.#options
    const { length, ...report } = this.#buildReport()
    const { notes, outcomes } = report
    if (notes.length + outcomes.length === 0) return
    this.#openCount++
    const isLarge = outcomes.length > maxLingeringOutcomes || length >= batchLength
    if (isLarge) this.#largeCount++
    for (const { token } of outcomes) this.#sentTokens.add(token)
    if (this.#tokens.size > this.#sentTokens.size) this.schedule()
    try {
      const eager = outcomes.map(this.#findAwaited).find((one) => one !== undefined)
      const { late, ended } = eager
        ? await eager.finish(report)
        : { late: await this.#options.api.report(report), ended: [] }
      this.#acknowledge(report, { late, ended })
    } catch (error) {
      for (const { token } of notes) if (attempts.has(token)) attempts.get(token)!.hasNews = true
      for (const { token } of outcomes) attempts.get(token)?.eager?.endWait(false)
      await backOff(error, ++this.#failures)
    }
    for (const { token } of outcomes) this.#sentTokens.delete(token)
    this.#openCount--
    if (isLarge) this.#largeCount--
    if (this.#tokens.size > this.#sentTokens.size) this.schedule()
  }

  readonly #findAwaited = ({ token }: Outcome): Attempt['eager'] => {
    const eager = this.#options.attempts.get(token)?.eager
    return eager?.isAwaited ? eager : undefined
  }

  #acknowledge(report: Report, { late, ended }: ReportReceipt): void {
    const { attempts, outcomes, log, onAcknowledged } = this.#options
    for (const token of late) {
      const message =
        'the scheduler refused the outcome of a run, because the run was already abandoned or taken over'
      log.warn(message, { job: attempts.get(token)?.start.job })
    }
    for (const note of report.notes) attempts.get(note.token)?.onNoted(note)
    for (const { token } of report.outcomes) {
      attempts.get(token)?.eager?.endWait(ended.includes(token))
      attempts.delete(token)
      outcomes.delete(token)
      this.#tokens.delete(token)
    }
    this.#failures = 0
    onAcknowledged()
  }

  /**
   * An attempt's last log lines are sent together with its outcome. Notes of other attempts fill
   * the remaining space.
   */
  #buildReport(): Report & { readonly length: number } {
    const { attempts, owns } = this.#options
    const notes: Note[] = []
    const outcomes: Outcome[] = []
    let length = 0
    const addNote = (attempt: Attempt | undefined): void => {
      if (attempt?.hasNews !== true) return
      notes.push(attempt.takeNote())
      for (const { text } of notes.at(-1)!.lines) length += text.length + 10
    }
    for (const token of this.#tokens) {
      if (length >= batchLength || outcomes.length >= maxReportItems) break
      if (this.#sentTokens.has(token)) continue
      const outcome = this.#options.outcomes.get(token)!
      const size = sizeOf(outcome)
      // Nothing else may fit into the frame of a large checkpoint or result.
      if (size > maxEncodedBytes / 2) {
        if (outcomes.length === 0) return { notes, outcomes: [outcome], length: size }
        break
      }
      outcomes.push(outcome)
      length += size
      const attempt = attempts.get(token)
      // An open report may have lines of this attempt, and may still fail.
      if (attempt?.wasNoted && this.#openCount > 0) attempt.hasNews = true
      addNote(attempt)
    }
    for (const [token, attempt] of attempts) {
      if (length >= batchLength || notes.length >= maxReportItems) break
      if (attempt.hasNews && owns(token)) addNote(attempt)
    }
    return { notes, outcomes, length }
  }
}

function sizeOf({ text, checkpoint }: Outcome): number {
  if (checkpoint?.effects) return text.length + measureBytes(checkpoint)
  return text.length + lengthOfEntries(checkpoint?.entries ?? [])
}
