/** Saves the log of a saga, and receives its signals. */
import { writeValue } from '@settee/bolt/internal'
import { encodeProblem, type Problem } from '@settee/durable/internal/core'
import type { AttemptChannel, Store } from '@settee/durable/internal/runner'
import {
  lengthOfEntries,
  maxEntriesLength,
  maxEntryBytes,
} from '@settee/scheduler/internal/durable'
import type { Checkpoint, DurableApi, StoredSignal } from '@settee/scheduler/internal/durable'
import type { SagaLog } from '../core/saga-log.ts'
import { sagaError } from '../errors.ts'
import { SagaNotes } from './saga-notes.ts'

export interface StoreOptions {
  readonly api: Pick<DurableApi, 'save'>
  readonly channel: AttemptChannel
  readonly onSignals: (signals: readonly StoredSignal[]) => void
  /** Called between the attempts of a save, while the control plane is down. */
  readonly afterPause: () => void
}

export class SagaStore implements Store {
  readonly notes: SagaNotes
  seenCount: number
  savedLength: number
  /** The problem that each save reports. */
  problem: Problem | undefined
  readonly #options: StoreOptions
  readonly #sagaLog: SagaLog
  #savedCount: number
  #savedProblem = ''

  constructor(options: StoreOptions, sagaLog: SagaLog) {
    const { entries, signals } = options.channel.attempt.start.sagaHistory!
    this.notes = new SagaNotes(sagaLog, entries)
    this.seenCount = signals.length
    this.savedLength = lengthOfEntries(entries)
    this.#options = options
    this.#sagaLog = sagaLog
    this.#savedCount = entries.length
  }

  /** A saga whose request to listen has failed polls for its signals. */
  get isBehind(): boolean {
    const { signalCount, hasFailedToListen } = this.#options.channel
    return signalCount > this.seenCount || hasFailedToListen
  }

  /** The length of all entries, saved or not, without the notes. */
  get stepsLength(): number {
    return this.savedLength + lengthOfEntries(this.#unsavedEntries()) - this.notes.length
  }

  async save(): Promise<void> {
    if (this.#sagaLog.entries.length > this.#savedCount) await this.refresh()
  }

  flush(): Promise<void> {
    return encodeProblem(this.problem) === this.#savedProblem ? this.save() : this.refresh()
  }

  /** The protocol of sagas has one request, which both saves and fetches. */
  async refresh(): Promise<void> {
    const { api, channel, onSignals, afterPause } = this.#options
    const checkpoint = this.buildCheckpoint(0, this.problem)
    const { signals } =
      channel.isAhead && (await channel.propose(checkpoint))
        ? { signals: [] }
        : await channel.request((token) => api.save(token, checkpoint), afterPause)
    channel.attempt.eager?.savedEntries.push(...checkpoint.entries)
    this.#savedCount += checkpoint.entries.length
    this.savedLength += lengthOfEntries(checkpoint.entries)
    this.#savedProblem = checkpoint.problemJson
    this.notes.onSaved(this.#savedCount)
    this.seenCount += signals.length
    onSignals(signals)
  }

  buildCheckpoint(wakeAt: number, problem: Problem | undefined): Checkpoint {
    const entries = this.#unsavedEntries()
    if (
      entries.some(isTooLarge) ||
      this.savedLength + lengthOfEntries(entries) > maxEntriesLength
    ) {
      throw sagaError(
        'SETTEE_SAGA_BAD_OPTION',
        `the saga log exceeds ${maxEntriesLength} characters, or one of its entries exceeds ${maxEntryBytes} bytes`,
      )
    }
    return {
      from: this.#savedCount,
      entries,
      seen: this.seenCount,
      wakeAt,
      problemJson: encodeProblem(problem),
    }
  }

  #unsavedEntries(): string[] {
    return this.#sagaLog.entries.slice(this.#savedCount).map((entry) => writeValue(entry)!)
  }
}

export function isTooLarge(text: string): boolean {
  return 3 * text.length > maxEntryBytes && Buffer.byteLength(text) > maxEntryBytes
}
