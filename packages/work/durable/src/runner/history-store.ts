/** Saves the entries of a workflow history in batches, and builds its checkpoints. */
import { isSetteeError, sleep } from '@settee/kit/internal'
import { never, type StoredSignal } from '@settee/scheduler/internal/durable'
import type { WorkflowCheckpoint } from '@settee/scheduler/internal/histories'
import { problemWithFormat } from '../core/problem.ts'
import { encodeProblem, type Problem } from '../core/problem.ts'
import { awaitNewCode } from './back-off.ts'
import type { HistoryChannel } from './history-channel.ts'
import type { Calls, Store } from './run-loop.ts'
import { emptyBatch, type Batch, type Unsaved } from './unsaved.ts'

/** The history in a worker's memory. */
export interface LoadedHistory {
  readonly unsaved: Unsaved
  readonly signals: { readonly length: number }
  addSignals(signals: readonly StoredSignal[]): void
}

/** What the store needs from its engine. */
export interface CheckpointSource {
  readonly calls: Calls
  readonly problem: Problem | undefined
  /** Whether this attempt has started a call. */
  readonly hasCalled: boolean
  readonly isEnding: boolean
  summarize(): string | undefined
  /** All entries are durable. */
  onSaved(): void
}

const fullPauseMs = 2000

export class HistoryStore implements Store {
  readonly #channel: HistoryChannel
  readonly #history: LoadedHistory
  readonly #source: CheckpointSource
  #savedProblem = ''

  constructor(channel: HistoryChannel, history: LoadedHistory, source: CheckpointSource) {
    this.#channel = channel
    this.#history = history
    this.#source = source
  }

  get seenCount(): number {
    return this.#history.signals.length
  }

  get isBehind(): boolean {
    return this.#channel.signalCount > this.seenCount
  }

  async save(): Promise<void> {
    while (!this.#history.unsaved.isEmpty) await this.saveBatch()
    this.#source.onSaved()
  }

  async flush(): Promise<void> {
    await this.save()
    if (encodeProblem(this.#source.problem) !== this.#savedProblem) await this.append(emptyBatch)
  }

  async refresh(): Promise<void> {
    const history = this.#history
    history.addSignals(await this.#channel.readSignals(history.unsaved.savedCount, this.seenCount))
  }

  /** While the control plane has no room, the workflow keeps its entries and raises an incident. */
  async saveBatch(): Promise<void> {
    const { unsaved } = this.#history
    for (;;) {
      const message = await this.append(unsaved.nextBatch())
      if (message === undefined) return unsaved.confirmBatch()
      await this.append(emptyBatch, { key: '', kind: 'full', message })
      await sleep(fullPauseMs, this.#channel.clock)
    }
  }

  /** Returns the reason if the control plane has no room. */
  async append(
    batch: Batch,
    problem: Problem | undefined = this.#source.problem,
  ): Promise<string | undefined> {
    try {
      const checkpoint = this.buildCheckpoint(batch, problem)
      this.#history.addSignals(
        await this.#channel.append(checkpoint, this.#source.calls.endTimedOut),
      )
      this.#savedProblem = checkpoint.problemJson
      return undefined
    } catch (error) {
      if (isSetteeError(error, 'SETTEE_JOB_TOO_LARGE')) return error.message
      throw error
    }
  }

  buildCheckpoint(batch: Batch, problem?: Problem): WorkflowCheckpoint {
    const { unsaved } = this.#history
    return {
      from: unsaved.savedCount,
      entries: batch.entries,
      effects: batch.effects,
      seen: this.seenCount,
      wakeAt: 0,
      problemJson: encodeProblem(problem),
      summary: unsaved.isLastBatch ? this.#source.summarize() : undefined,
      // The end of a workflow frees its memory, so its result must not wait for others to end.
      usesReserve: !batch.needsRoom || this.#source.isEnding,
      followsWork: this.#source.hasCalled,
    }
  }
}

/** Returns the checkpoint for a history that a newer release has written. Rethrows any other error. */
export function suspendUnreadable(channel: HistoryChannel, error: unknown): WorkflowCheckpoint {
  const { entryCount: from, signalCount: seen } = channel.attempt.start.history!
  const checkpoint = { from, entries: [], seen, wakeAt: never, problemJson: '' }
  return awaitNewCode(channel, checkpoint, problemWithFormat(error))
}
