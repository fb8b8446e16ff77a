/** Reads and appends to a history for one attempt. Each method returns all signals that it finds. */
import { AttemptChannel } from '@settee/durable/internal/runner'
import { sleep, type Clock, type LogFields, type Random } from '@settee/kit/internal'
import { encodeJobTrace, type Attempt, type StoredSignal } from '@settee/scheduler/internal/durable'
import type { LongCheckpoint, LongHistoryApi } from '@settee/scheduler/internal/long-history'
import type { Driver } from './instance.ts'

export interface ChannelOptions {
  readonly link: Pick<LongHistoryApi, 'append' | 'read' | 'listen'>
  readonly clock: Clock
  readonly random: Random
}

export interface Tail {
  readonly entries: readonly string[]
  readonly signals: readonly StoredSignal[]
}

const listenPauseMs = 1000

export class HistoryChannel extends AttemptChannel implements Driver {
  readonly attempt: Attempt
  /** The number of signals that the control plane is known to have. */
  signalCount = 0
  readonly #options: ChannelOptions
  #isListening = false
  #onNews: (() => void) | undefined

  constructor(options: ChannelOptions, attempt: Attempt) {
    super(options, attempt, attempt.start.history!.at)
    this.#options = options
    this.attempt = attempt
  }

  get trace(): string {
    return encodeJobTrace(this.attempt.context)
  }

  log(level: 'info' | 'warn', message: unknown, fields?: LogFields): void {
    this.attempt.writeLog(level, message, { id: this.attempt.start.key, ...fields })
  }

  /** For the start of the attempt, whose message may have brought the whole history. */
  load(entryIndex: number, signalIndex: number): Tail | Promise<Tail> {
    const { entries, entryCount, signals, signalCount } = this.attempt.start.history!
    const hasEntries = entries.length === entryCount || entryIndex >= entryCount
    if (hasEntries && (signals.length === signalCount || signalIndex >= signalCount))
      return { entries: entries.slice(entryIndex), signals: signals.slice(signalIndex) }
    return this.#read(entryIndex, signalIndex)
  }

  async readSignals(entryCount: number, signalIndex: number): Promise<readonly StoredSignal[]> {
    return (await this.#read(entryCount, signalIndex)).signals
  }

  /** @throws SETTEE_JOB_TOO_LARGE. */
  async append(
    checkpoint: LongCheckpoint,
    afterPause: () => void,
  ): Promise<readonly StoredSignal[]> {
    const { link } = this.#options
    if (this.isAhead && (await this.propose(checkpoint))) return []
    const receipt = await this.request((token) => link.append(token, checkpoint), afterPause)
    const seen = checkpoint.seen + receipt.signals.length
    if (seen >= receipt.signalCount) return receipt.signals
    const entryCount = checkpoint.from + checkpoint.entries.length
    return [...receipt.signals, ...(await this.readSignals(entryCount, seen))]
  }

  /** Calls `onNews` when there may be further signals, or when the attempt is stopped. */
  listen(seen: number, onNews: () => void): void {
    if (this.#onNews === undefined)
      this.attempt.signal.addEventListener('abort', () => this.#onNews!(), { once: true })
    this.#onNews = onNews
    if (this.signalCount > seen || this.attempt.stopReason !== undefined) onNews()
    else if (!this.#isListening) void this.#listenOnce(seen)
  }

  async #listenOnce(seen: number): Promise<void> {
    const { link, clock } = this.#options
    this.#isListening = true
    const receipt = await link.listen(this.attempt.start.token, seen).catch(() => undefined)
    // The next save or heartbeat tells whether the run is lost.
    if (receipt !== undefined) this.signalCount = Math.max(this.signalCount, receipt.signalCount)
    else if (this.#isOpen) await sleep(listenPauseMs, clock)
    this.#isListening = false
    this.#onNews!()
  }

  get #isOpen(): boolean {
    return this.attempt.stopReason === undefined && this.attempt.checkpoint === undefined
  }

  async #read(entryIndex: number, signalIndex: number): Promise<Tail> {
    const { link } = this.#options
    const entries: string[] = []
    const signals: StoredSignal[] = []
    for (;;) {
      const page = await this.request((token) =>
        link.read(token, entryIndex + entries.length, signalIndex + signals.length),
      )
      for (const entry of page.entries) entries.push(entry)
      for (const signal of page.signals) signals.push(signal)
      const hasEntries = entryIndex + entries.length >= page.entryCount
      if (hasEntries && signalIndex + signals.length >= page.signalCount)
        return { entries, signals }
    }
  }
}
