/**
 * Decides whether workflow histories may start and grow. As they fill `--job.max-history-size`, the
 * scheduler refuses more and more:
 *
 *     75 %   starts        100 %   entries and signals        125 %   also those of a clean-up
 */
import { defaultHistoryLimits, describeEvictedLimit, findIdShortage } from '../../core/limits.ts'
import { shortageOf, totalShortageOf } from '../../core/limits.ts'
import type { SignalLimits } from '../core/signal-content.ts'
import { overheadBytes } from '../core/history.ts'
import { jobError } from '../../errors.ts'
import { maxHistoryLength, maxRecordBytes } from '../protocol/history.ts'
import type { SchedulerCore } from '../../server/scheduler-core.ts'

export type AdmissionDependencies = Pick<SchedulerCore, 'state' | 'limits' | 'writer' | 'steadyMs'>

/** What a command adds when it is applied. */
export interface Cost {
  sizeBytes: number
  startCount: number
}

const shares = { start: 0.75, growth: 1, reserve: 1.25 } as const

export class HistoryAdmission {
  readonly #scheduler: AdmissionDependencies
  /** The cost of the commands that are being written. */
  readonly #pending: Cost = { sizeBytes: 0, startCount: 0 }

  constructor(scheduler: AdmissionDependencies) {
    this.#scheduler = scheduler
  }

  get signalLimits(): SignalLimits {
    const { maxUnseenSignals = defaultHistoryLimits.maxUnseenSignals } = this.#scheduler.limits
    return { maxUnseen: maxUnseenSignals, maxLength: maxHistoryLength }
  }

  /** Returns why the histories cannot take `sizeBytes` more, or an empty string if they can. */
  findMemoryShortage(sizeBytes: number, use: keyof typeof shares): string {
    const { state, limits } = this.#scheduler
    const { maxHistoryBytes = defaultHistoryLimits.maxHistoryBytes } = limits
    const usedBytes = (state.histories?.sizeBytes ?? 0) + this.#pending.sizeBytes
    const maxBytes = Math.floor(shares[use] * maxHistoryBytes)
    if (usedBytes + sizeBytes <= maxBytes) return ''
    const subject = use === 'start' ? 'the limit for starts' : 'their limit'
    return `the histories of open workflows have ${usedBytes} bytes, and ${sizeBytes} more would exceed ${subject} of ${maxBytes}${describeEvictedLimit(state, limits)}; let workflows end, or raise --job.max-history-size`
  }

  /** Refusals keep the histories just below the limit for starts, so this has a margin of 1 %. */
  describeShortage(): string {
    const { maxHistoryBytes = defaultHistoryLimits.maxHistoryBytes } = this.#scheduler.limits
    return this.findMemoryShortage(overheadBytes.firing + Math.ceil(maxHistoryBytes / 100), 'start')
  }

  /**
   * Returns why the job cannot take another firing, or an empty string if it can.
   *
   * @param earlier the cost of the command up to and including this firing's payload.
   */
  findStartShortage(name: string, earlier: Cost): string {
    const { state, limits } = this.#scheduler
    const job = state.jobs.get(name)
    const addedCount = this.#pending.startCount + earlier.startCount
    if (job === undefined && state.jobs.size >= limits.maxJobs)
      return `the limit of ${limits.maxJobs} jobs is reached; remove some, or raise --job.max-jobs`
    const count = (job?.backlog?.firings.size ?? 0) + addedCount
    let shortage = job ? shortageOf(state, limits, job) : totalShortageOf(state, limits)
    if (addedCount > 0 && 4 * count >= limits.maxOpen)
      shortage ||= `job "${name}" has ${count} open firings, which is the limit for one job`
    if (shortage !== '') return `${shortage}; add workers, or raise --job.max-open`
    const idShortage = findIdShortage(state, limits, this.#scheduler.steadyMs)
    if (idShortage !== '') return idShortage
    const firingBytes = (earlier.startCount + 1) * overheadBytes.firing
    return this.findMemoryShortage(earlier.sizeBytes + firingBytes, 'start')
  }

  /** Counts the cost against the limits until the write has ended. */
  async during<Result>({ sizeBytes, startCount }: Cost, write: Promise<Result>): Promise<Result> {
    const totalBytes = sizeBytes + startCount * overheadBytes.firing
    this.#pending.sizeBytes += totalBytes
    this.#pending.startCount += startCount
    try {
      return await write
    } finally {
      this.#pending.sizeBytes -= totalBytes
      this.#pending.startCount -= startCount
    }
  }

  /**
   * Returns the result of `find`. A refusal says that nothing was stored, so before one, this waits
   * for the commands in flight, which may include an earlier attempt of the same request.
   */
  async confirmShortage(find: () => string): Promise<string> {
    const { writer } = this.#scheduler
    if (writer.pendingCount > 0) await writer.durable()
    return find()
  }
}

/** Throws SETTEE_JOB_TOO_LARGE. */
export function checkLargeText(subject: string, text: string): void {
  if (3 * text.length <= maxRecordBytes || Buffer.byteLength(text) <= maxRecordBytes) return
  throw jobError('SETTEE_JOB_TOO_LARGE', `${subject} exceeds ${maxRecordBytes} bytes`)
}
