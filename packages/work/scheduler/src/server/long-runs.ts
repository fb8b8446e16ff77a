/** The scheduler's side of protocol/runs.ts. */
import { callName, idOfCall } from '../core/call-ids.ts'
import {
  countRuns,
  findLatestRun,
  findRunOfRequest,
  isLatestRunRecent,
} from '../core/run-numbers.ts'
import { checkId } from '../protocol/call.ts'
import type { LongHistoryApi } from '../protocol/long-api.ts'
import type { FiringOutcome } from '../protocol/long-history.ts'
import { readRunFacts, readRunHead } from '../protocol/runs.ts'
import type { RunApi, RunFacts, RunReceipt } from '../protocol/runs.ts'
import type { Eviction } from './eviction/eviction.ts'
import { ignoreLostHistory } from './eviction/failures.ts'
import { checkLongJob } from './long-effects.ts'
import type { SchedulerCore } from './scheduler-core.ts'

interface Dependencies extends Pick<SchedulerCore, 'state' | 'writer'> {
  readonly eviction: Pick<Eviction, 'recall'>
}
type Histories = Pick<LongHistoryApi, 'launch' | 'outcome'>

export class LongRuns implements RunApi {
  /** Finds the latest run of an id in the archives. The module that has them sets it. */
  findArchived: ((job: string, id: string) => Promise<RunFacts | undefined>) | undefined
  readonly #scheduler: Dependencies
  readonly #histories: Histories
  /** By `callName`. Concurrent calls share one, and so keep their order. */
  readonly #lookups = new Map<string, Promise<void>>()

  constructor(scheduler: Dependencies, histories: Histories) {
    this.#scheduler = scheduler
    this.#histories = histories
  }

  async launchRun(...[call, signal]: Parameters<RunApi['launchRun']>): Promise<RunReceipt> {
    const { state } = this.#scheduler
    const { job, id, payload } = call
    const verdict = await this.#histories.launch(call, signal)
    const request = signal?.signalId ?? readRunHead(payload)?.requestHash ?? ''
    return { verdict, run: findRunOfRequest(state, job, id, request) ?? countRuns(state, job, id) }
  }

  async prepareRun(job: string, id: string, mayRestart: boolean): Promise<void> {
    checkLongJob(job)
    checkId(id, job)
    await this.prepare(job, id, mayRestart)
  }

  /** Returns undefined if there is nothing to wait for, so that no later request overtakes a start. */
  prepare(job: string, key: string, mayRestart: boolean): Promise<void> | undefined {
    const { state, writer } = this.#scheduler
    if (!state.hasRuns) writer.decide('prepareRun', { job, key, wasUsed: false, latest: undefined })
    const name = callName(job, key)
    if (mayRestart && !this.#lookups.has(name) && !isLatestRunRecent(state, job, key))
      this.#lookups.set(
        name,
        this.#lookUp(job, key).finally(() => this.#lookups.delete(name)),
      )
    return this.#lookups.get(name)
  }

  async runOutcome(job: string, id: string, run: number): Promise<FiringOutcome | undefined> {
    const latest = findLatestRun(this.#scheduler.state, job, id) ?? run
    return latest === run ? this.#histories.outcome(job, id) : undefined
  }

  async #lookUp(job: string, key: string): Promise<void> {
    const { state, writer, eviction } = this.#scheduler
    const wasUsed = idOfCall(state, job, key) !== undefined
    await eviction.recall(job, key)?.catch(ignoreLostHistory)
    const memory = state.durables.get(callName(job, key))?.memory
    const isReadable = memory !== undefined && !memory.isTrimmed && memory.entries[0] !== ''
    const found = isReadable
      ? (readRunFacts(memory.entries) ?? { number: 1 })
      : await this.findArchived?.(job, key)
    if (found === undefined) return
    const latest = { number: found.number, requestHash: found.requestHash }
    await writer.submit('prepareRun', { job, key, wasUsed, latest })
  }
}
