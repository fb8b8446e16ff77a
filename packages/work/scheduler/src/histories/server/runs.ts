/** The scheduler's side of protocol/runs.ts. */
import { callName, idOfCall } from '../../core/call-ids.ts'
import {
  countRuns,
  findLatestRun,
  findRunOfRequest,
  isLatestRunRecent,
} from '../core/run-numbers.ts'
import { checkId } from '../../protocol/call.ts'
import type { HistoryApi } from '../protocol/api.ts'
import type { FiringOutcome } from '../protocol/history.ts'
import { readRunFacts, readRunHead } from '../protocol/runs.ts'
import type { RunApi, RunFacts, RunReceipt } from '../protocol/runs.ts'
import type { Eviction } from '../../server/eviction/eviction.ts'
import { ignoreLostHistory } from '../../server/eviction/failures.ts'
import { checkWorkflowJob } from './effects.ts'
import type { SchedulerCore } from '../../server/scheduler-core.ts'

interface Dependencies extends Pick<SchedulerCore, 'state' | 'writer'> {
  readonly eviction: Pick<Eviction, 'recall'>
}
type Histories = Pick<HistoryApi, 'launch' | 'outcome'>

export class WorkflowRuns implements RunApi {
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
    checkWorkflowJob(job)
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
    const history = state.durables.get(callName(job, key))?.history
    const isReadable = history !== undefined && !history.isTrimmed && history.entries[0] !== ''
    const found = isReadable
      ? (readRunFacts(history.entries) ?? { number: 1 })
      : await this.findArchived?.(job, key)
    if (found === undefined) return
    const latest = { number: found.number, requestHash: found.requestHash }
    await writer.submit('prepareRun', { job, key, wasUsed, latest })
  }
}
