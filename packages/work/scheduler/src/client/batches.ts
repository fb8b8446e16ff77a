/** Gathers the runs of one job in a worker, and gives each the outcome that its batch has for it. */
import { AsyncLocalStorage } from 'node:async_hooks'
import {
  currentWork,
  handlerInfo,
  messageOf,
  repetitionError,
  runRequest,
} from '@settee/kit/internal'
import type { Clock, HandlerInfo, SetteeError, Timer } from '@settee/kit/internal'
import { badOption } from '../errors.ts'
import { HandledRun, NotAttemptedError, type Run } from './run.ts'

/** The option `batch` of {@link schedule}. */
export interface BatchOptions {
  /** The most runs in one call, from 2 to 1,000. */
  readonly size: number
  /** How long a run waits for its batch to fill. Default 100. */
  readonly maxWaitMs?: number
}

/** One item of a batch. */
export interface BatchRun<Payload = void> extends Run<Payload> {
  /**
   * Calls `work` as a part of this run alone: with its trace, inside the functions of `wrapHandlers`,
   * and with its keys. Messages, jobs, calls and transactions need that, because the next attempt of
   * the run may be in another batch.
   */
  readonly within: <Result>(work: () => Result) => Result
}

/**
 * Returns nothing if all runs have succeeded, or an array with an outcome for each: a result, an
 * Error, a promise, or an entry of `Promise.allSettled`. If it throws, all runs have failed.
 */
export type BatchHandler<Payload = void, Result = unknown> = (
  runs: readonly BatchRun<Payload>[],
) => BatchOutcomes<Result> | PromiseLike<BatchOutcomes<Result>>

type BatchOutcomes<Result> = unknown extends Result
  ? unknown
  : | readonly (Result | Error | PromiseLike<Result> | PromiseSettledResult<Result>)[]
    | Extract<Result, void>

interface Item<Payload> extends PromiseWithResolvers<unknown> {
  readonly run: BatchRun<Payload>
  readonly sinceMs: number
  readonly leave: () => void
}

export class Batches<Payload> {
  readonly #handler: BatchHandler<Payload>
  readonly #options: Required<BatchOptions> & { readonly concurrency: number }
  readonly #clock: Clock
  /** No batch may inherit the context of one of its runs, which may be that of another tenant. */
  readonly #outsideOfRuns = AsyncLocalStorage.snapshot()
  readonly #waiting = new Set<Item<Payload>>()
  #runningCount = 0
  #timer: Timer | undefined

  constructor(
    handler: BatchHandler<Payload>,
    options: Required<BatchOptions> & { readonly concurrency: number },
    clock: Clock,
  ) {
    this.#handler = handler
    this.#options = options
    this.#clock = clock
  }

  /** Settles like a handler of this run alone. */
  readonly add = (plain: Run<Payload>): Promise<unknown> => {
    const run = Object.assign(plain, { within: AsyncLocalStorage.snapshot() })
    const leave = (): void => {
      this.#waiting.delete(item)
      const isTimeout = (run.signal.reason as SetteeError).details['why'] === 'timeout'
      item.reject(isTimeout ? run.signal.reason : new NotAttemptedError())
    }
    const item = { ...Promise.withResolvers(), run, sinceMs: this.#clock.monotonic(), leave }
    run.signal.addEventListener('abort', leave)
    this.#waiting.add(item)
    this.#outsideOfRuns(this.#startBatches)
    return item.promise
  }

  readonly #startBatches = (): void => {
    const { size, maxWaitMs, concurrency } = this.#options
    while (this.#waiting.size > 0 && this.#runningCount < concurrency) {
      const oldest = this.#waiting.values().next().value!
      const leftMs = oldest.sinceMs + maxWaitMs - this.#clock.monotonic()
      if (this.#waiting.size < size && leftMs > 0) {
        this.#timer ??= this.#clock.after(leftMs, this.#onTimer)
        return
      }
      const items = runsAlone(oldest)
        ? [oldest]
        : this.#waiting
            .values()
            .filter((one) => !runsAlone(one))
            .take(size)
            .toArray()
      void runRequest({ [currentWork]: new BatchWork(items) }, this.#run, items, undefined)
    }
    this.#timer?.cancel()
    this.#timer = undefined
  }

  readonly #onTimer = (): void => {
    this.#timer = undefined
    this.#outsideOfRuns(this.#startBatches)
  }

  readonly #run = async (items: readonly Item<Payload>[]): Promise<void> => {
    for (const item of items) {
      this.#waiting.delete(item)
      item.run.signal.removeEventListener('abort', item.leave)
    }
    this.#runningCount++
    try {
      const outcomes: unknown = await this.#handler(items.map(({ run }) => run))
      if (Array.isArray(outcomes) && outcomes.length !== items.length) {
        await Promise.allSettled(outcomes)
        // The work may be done, so it must not be retried.
        for (const { run } of items) HandledRun.attemptOf(run).hasSucceeded = true
        throw badOption(
          `the handler returned ${outcomes.length} outcomes for ${items.length} runs; return one for each run, or nothing`,
        )
      }
      const shared = typeof outcomes === 'function' ? outcomes : undefined
      const read = Array.isArray(outcomes) && outcomes.every(isSettled) ? readSettled : readOutcome
      for (const [i, { resolve, run }] of items.entries())
        resolve(Array.isArray(outcomes) ? read(outcomes[i], run) : shared)
    } catch (error) {
      for (const { reject } of items) reject(error)
    }
    await Promise.allSettled(items.map(({ promise }) => promise))
    this.#runningCount--
    this.#outsideOfRuns(this.#startBatches)
  }
}

/** One bad run may have failed the whole batch each time, so a last retry takes no other along. */
function runsAlone({ run }: Item<unknown>): boolean {
  return run.isLastAttempt && run.attempt > 1
}

async function readOutcome(pending: unknown): Promise<unknown> {
  const outcome: unknown = await pending
  if (outcome instanceof Error) throw outcome
  return outcome
}

function isSettled(outcome: unknown): boolean {
  const { status, ...rest } = { ...(outcome as PromiseSettledResult<unknown>) }
  return ['fulfilled value', 'rejected reason'].includes(`${status} ${Object.keys(rest).join()}`)
}

async function readSettled(outcome: unknown, run: Run<unknown>): Promise<unknown> {
  const settled = outcome as PromiseSettledResult<unknown>
  if (settled.status === 'fulfilled') return readOutcome(settled.value)
  if (settled.reason instanceof Error) throw settled.reason
  // It may be a result of the application, such as a declined payment, which must not be repeated.
  HandledRun.attemptOf(run).hasSucceeded = true
  throw badOption(
    `the outcome { status: 'rejected', reason } may mean a failure or a result (${messageOf(settled.reason)}); reject with an Error, or return the result in a promise`,
  )
}

/** A batch is repeated like any handler, but has no key from which an id could be derived. */
class BatchWork {
  readonly [handlerInfo]: HandlerInfo

  constructor(items: readonly Item<unknown>[]) {
    const infos = items.map(({ run }) => (run as unknown as HandledRun<unknown>)[handlerInfo])
    const attempts = items.map(({ run }) => HandledRun.attemptOf(run))
    this[handlerInfo] = {
      kind: 'job',
      createdAtMs: infos[0]!.createdAtMs,
      get mayRepeat() {
        return attempts.some(({ hasSucceeded }) => !hasSucceeded)
      },
      isOnlyAttemptOf: (method) => infos.every((one) => one.isOnlyAttemptOf!(method)),
    }
  }

  get idempotencyKey(): never {
    throw repetitionError(
      'SETTEE_UNSAFE_REPETITION',
      'nothing was sent, because a batch has no idempotency key: its runs may be retried in other batches; write run.within(() => …) for the run that this belongs to',
    )
  }
}
