/** The client's side of protocol/held-permits.ts. */
import type { Caller } from '@settee/bolt/internal'
import { isSetteeError, messageOf, runWithContext, SetteeError } from '@settee/kit/internal'
import type { Clock, Logger, Timer } from '@settee/kit/internal'
import { jobError } from '../errors.ts'
import { watchWaitMs } from '../protocol/durable.ts'
import { holdExchanges, maxHeldClaims } from '../protocol/held-permits.ts'
import type { HoldRequest, HoldResponse } from '../protocol/held-permits.ts'
import { checkLimit, checkLimitKey, type Limit } from '../protocol/limit.ts'

/** The right to run one attempt under a limit. */
export interface Permit {
  /** Aborts if the scheduler may have given the permit to another. Release it all the same. */
  readonly signal: AbortSignal
  /** Further calls do nothing. */
  release(): void
}

export interface PermitSource {
  /**
   * Waits for a permit, also while the scheduler is away.
   *
   * @param key '' for work without a key.
   * @throws the reason of `signal`, SETTEE_ACCESS_DENIED, SETTEE_JOB_BAD_OPTION, SETTEE_JOB_FULL,
   *   SETTEE_JOB_REFUSED if the control plane is too old, and SETTEE_JOB_CLOSED.
   */
  acquire(limit: Limit, key: string, signal?: AbortSignal): Promise<Permit>
}

export interface PermitClientOptions {
  readonly caller: Pick<Caller, 'call' | 'poll'>
  readonly clock: Clock
  readonly log: Logger
}

class Claim implements Permit {
  readonly id: number
  readonly limit: Limit
  readonly key: string
  readonly release: () => void
  /** Undefined when the wait has ended. */
  settle: ((error?: unknown) => void) | undefined
  #controller: AbortController | undefined

  constructor(id: number, limit: Limit, key: string, end: (claim: Claim) => void) {
    this.id = id
    this.limit = limit
    this.key = key
    this.release = () => end(this)
  }

  get signal(): AbortSignal {
    return (this.#controller ??= new AbortController()).signal
  }

  /** Ends the wait, or aborts the permit. */
  fail(error: unknown): void {
    if (this.settle !== undefined) this.settle(error)
    else (this.#controller ??= new AbortController()).abort(error)
  }
}

const retryMs = 250
const finalRefusalPattern = /^SETTEE_JOB_(?:REFUSED|BAD_OPTION|TOO_LARGE)$/

export class PermitClient implements PermitSource {
  readonly #options: PermitClientOptions
  readonly #claims = new Map<number, Claim>()
  readonly #checkedLimits = new WeakMap<Limit, Limit>()
  /** The changes since the last request. */
  readonly #unsent = new Set<Claim>()
  #endedIds: number[] = []
  #mustSendAll = true
  #lastId = 0
  #sequence = 0
  #isDue = false
  #isSending = false
  #isPolling = false
  #isClosed = false
  #leaseEndMs = 0
  #leaseTimer: Timer | undefined
  #retryTimer: Timer | undefined

  constructor(options: PermitClientOptions) {
    this.#options = options
  }

  acquire(limit: Limit, key: string, signal?: AbortSignal): Promise<Permit> {
    return new Promise((resolve, reject) => {
      signal?.throwIfAborted()
      if (this.#isClosed) throw closedError()
      if (this.#claims.size >= maxHeldClaims) {
        const message = `this process already holds or awaits ${maxHeldClaims} permits`
        throw jobError('SETTEE_JOB_FULL', message)
      }
      const claim = new Claim(++this.#lastId, this.#check(limit), checkLimitKey(key), this.#end)
      const onAbort = (): void => claim.fail(signal!.reason)
      claim.settle = (error) => {
        claim.settle = undefined
        signal?.removeEventListener('abort', onAbort)
        if (error === undefined) return resolve(claim)
        this.#end(claim)
        reject(error as Error)
      }
      signal?.addEventListener('abort', onAbort)
      this.#claims.set(claim.id, claim)
      this.#unsent.add(claim)
      this.#schedule()
    })
  }

  /** Gives up all claims. Call it just before the connection closes. */
  close(): void {
    this.#isClosed = true
    this.#leaseTimer?.cancel()
    this.#retryTimer?.cancel()
    this.#failAll(closedError())
    if (this.#sequence === 0) return
    this.#mustSendAll = true
    // If it does not arrive, the lease ends.
    this.#options.caller.call(holdExchanges.holdPermits, this.#takeRequest()).catch(() => {})
  }

  #check(limit: Limit): Limit {
    const checked = this.#checkedLimits.get(limit) ?? checkLimit(limit)
    this.#checkedLimits.set(limit, checked)
    return checked
  }

  readonly #end = (claim: Claim): void => {
    if (!this.#claims.delete(claim.id)) return
    if (!this.#unsent.delete(claim)) this.#endedIds.push(claim.id)
    this.#schedule()
  }

  #failAll(error: unknown): void {
    const claims = [...this.#claims.values()]
    this.#claims.clear()
    for (const claim of claims) claim.fail(error)
  }

  #schedule(): void {
    this.#isDue = true
    if (this.#isSending) return
    this.#isSending = true
    runWithContext({}, () => queueMicrotask(this.#send))
  }

  readonly #send = (): void => {
    if (!this.#isDue || this.#isClosed) return void (this.#isSending = false)
    this.#isDue = false
    const { caller, clock } = this.#options
    const [request, sentMs] = [this.#takeRequest(), clock.monotonic()]
    caller.call(holdExchanges.holdPermits, request).then((response) => {
      if (this.#isClosed) return
      if (response === undefined) this.#isDue = this.#mustSendAll = true
      else if (request.isComplete && request.claims.length === 0) this.#mustSendAll = true
      else this.#onResponse(response, sentMs)
      // A handler that has got its permit may release it, or ask for the next, in this turn.
      queueMicrotask(this.#send)
    }, this.#onFailure)
  }

  #takeRequest(): HoldRequest {
    const isComplete = this.#mustSendAll
    const indexes = new Map<Limit, number>()
    const claims = Array.from(isComplete ? this.#claims.values() : this.#unsent, (claim) => {
      const { id, limit, key } = claim
      if (!indexes.has(limit)) indexes.set(limit, indexes.size)
      return { id, limitIndex: indexes.get(limit)!, key, isHeld: claim.settle === undefined }
    })
    const endedIds = isComplete ? [] : this.#endedIds
    this.#unsent.clear()
    this.#endedIds = []
    this.#mustSendAll = false
    return { sequence: ++this.#sequence, isComplete, limits: [...indexes.keys()], claims, endedIds }
  }

  #onResponse({ grantedIds, refusals, leaseMs }: HoldResponse, sentMs: number): void {
    this.#leaseEndMs = sentMs + leaseMs
    for (const id of grantedIds) this.#claims.get(id)?.settle?.()
    for (const { id, isDenied, message } of refusals) {
      const claim = this.#claims.get(id)
      this.#claims.delete(id)
      claim?.fail(
        isDenied
          ? new SetteeError('SETTEE_ACCESS_DENIED', false, message, { status: 403 })
          : jobError('SETTEE_JOB_FULL', message),
      )
    }
    if (this.#leaseTimer === undefined) this.#watchLease()
    if (this.#isPolling) return
    this.#isPolling = true
    const poll = this.#options.caller.poll(holdExchanges.awaitPermits, {}, watchWaitMs)
    poll.then(this.#onPolled, this.#onPolled)
  }

  /** Without claims the process signs off, so that no restart waits for it. */
  readonly #onPolled = (): void => {
    this.#isPolling = false
    this.#mustSendAll ||= this.#claims.size === 0
    this.#schedule()
  }

  readonly #onFailure = (error: unknown): void => {
    if (this.#isClosed) return
    this.#mustSendAll = true
    if (isSetteeError(error) && finalRefusalPattern.test(error.code)) {
      const message = `the scheduler gives no permits to this process: ${error.message}`
      this.#isSending = false
      return this.#failAll(jobError('SETTEE_JOB_REFUSED', message, { cause: error }))
    }
    this.#options.log.debug(`the claims on limits were not sent: ${messageOf(error)}`)
    this.#isDue = true
    this.#retryTimer = this.#options.clock.after(retryMs, this.#send)
  }

  /** A lost permit is reported until its release, so it counts again when the scheduler is back. */
  readonly #watchLease = (): void => {
    const { clock } = this.#options
    const remainingMs = this.#leaseEndMs - clock.monotonic()
    this.#leaseTimer = remainingMs > 0 ? clock.after(remainingMs, this.#watchLease) : undefined
    if (remainingMs > 0) return
    for (const claim of this.#claims.values()) {
      if (claim.settle !== undefined) continue
      const message = `the permit of limit "${claim.limit.name}" was lost, because the scheduler has not renewed it in time`
      claim.fail(jobError('SETTEE_JOB_UNREACHABLE', message))
    }
  }
}

function closedError(): Error {
  return jobError('SETTEE_JOB_CLOSED', 'the application has stopped')
}
