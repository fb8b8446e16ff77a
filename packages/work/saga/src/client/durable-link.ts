/** The client's requests to the control plane, by job name and id, with the errors of sagas. */
import type { AppContext } from '@settee/boot/internal'
import { isSetteeError, Queue, sleep, systemClock, type SetteeError } from '@settee/kit/internal'
import { linkOf, type DurableApi } from '@settee/scheduler/internal/durable'
import type { Refusal, Requests, Responses } from '../client-protocol.ts'
import { sagaError } from '../errors.ts'
import { withDeadline } from './deadline.ts'

export type SignalCall = Parameters<DurableApi['signal']>[0]

const retryPauseMs = 200
const cancelPoll = { minMs: 5, maxMs: 200 }
/**
 * The maximum number of concurrent watch requests. Further requests are queued, so that they do not
 * block the requests that run sagas.
 */
const maxWatches = 1024

export class DurableLink {
  readonly #ctx: AppContext
  readonly #waiters = new Queue<() => void>()
  #watchCount = 0

  constructor(ctx: AppContext) {
    this.#ctx = ctx
  }

  /** Returns false if the signal id is known. */
  signal(call: SignalCall): Promise<boolean> {
    return linkOf(this.#ctx).signal(call).catch(throwAsSagaError)
  }

  /** @param feature names the call if the control plane is too old for it. */
  async query<Kind extends keyof Requests>(
    feature: string,
    job: string,
    kind: Kind,
    request: Requests[Kind],
  ): Promise<Responses[Kind]> {
    try {
      const json = await linkOf(this.#ctx).query(job, JSON.stringify({ kind, ...request }))
      return JSON.parse(json) as Responses[Kind]
    } catch (cause) {
      const isUnknown =
        isSetteeError(cause, 'SETTEE_JOB_REFUSED') &&
        /unknown to this server|^no module/.test(cause.message)
      if (!isUnknown) return throwAsSagaError(cause)
      const message = `${feature} needs a control plane of 0.3.0 or later with the saga module`
      throw sagaError('SETTEE_SAGA_UNSUPPORTED', message, { cause })
    }
  }

  /** Stores a cancellation, and waits up to `waitMs` for a worker's decision. */
  cancel({ job, ...request }: SignalCall, waitMs: number): Promise<Responses['cancel']> {
    return withDeadline(this.#ctx.clock, waitMs, async (deadline) => {
      for (let pauseMs = cancelPoll.minMs; ; pauseMs = Math.min(2 * pauseMs, cancelPoll.maxMs)) {
        const decision = await this.query('cancel()', job, 'cancel', request)
        if ('refusal' in decision || decision.outcome !== 'pending' || deadline.aborted)
          return decision
        // A worker decides without a manual clock having to move.
        await sleep(pauseMs, systemClock)
      }
    })
  }

  /** Returns the entries once the saga has ended, or undefined some time after `signal` aborts. */
  async watch(
    job: string,
    id: string,
    signal?: AbortSignal,
  ): Promise<readonly string[] | undefined> {
    while (signal?.aborted !== true) {
      try {
        const result = await this.#watchOnce(job, id, signal)
        if (result?.hasEnded) return result.entries
      } catch (error) {
        if (!isSetteeError(error) || !error.retryable) throwAsSagaError(error)
        await sleep(retryPauseMs, this.#ctx.clock)
      }
    }
    return undefined
  }

  async #watchOnce(job: string, id: string, signal: AbortSignal | undefined) {
    if (this.#watchCount++ >= maxWatches)
      await new Promise<void>((resolve) => this.#waiters.push(resolve))
    try {
      return signal?.aborted ? undefined : await linkOf(this.#ctx).watch(job, id)
    } finally {
      this.#watchCount--
      this.#waiters.shift()?.()
    }
  }
}

export function conflictError(message: string, cause: Refusal['cause']): SetteeError {
  const formerCode = cause === 'full' ? 'SETTEE_JOB_FULL' : 'SETTEE_JOB_CONFLICT'
  return sagaError('SETTEE_SAGA_CONFLICT', message, { status: 409, details: { cause, formerCode } })
}

/** `isSetteeError` still recognises the result by the scheduler's code. */
export function throwAsSagaError(error: unknown): never {
  if (!isSetteeError(error)) throw error
  const { code, message } = error
  const details = { formerCode: code }
  if (code === 'SETTEE_JOB_NOT_FOUND')
    throw sagaError('SETTEE_SAGA_NOT_FOUND', message, { status: 404, details })
  if (code === 'SETTEE_JOB_CONFLICT') throw conflictError(message, 'ended')
  // The same code also reports a shortage of the scheduler, which can pass.
  if (code === 'SETTEE_JOB_FULL' && message.startsWith('the signals of'))
    throw conflictError(message, 'full')
  if (code === 'SETTEE_JOB_TOO_LARGE' || code === 'SETTEE_JOB_BAD_OPTION')
    throw sagaError('SETTEE_SAGA_BAD_OPTION', message, { status: 400, details })
  throw error
}
