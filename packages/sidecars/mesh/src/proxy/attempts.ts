/**
 * The attempts of a request that has a route and has passed its limits. At most one is running.
 *
 *     forward ─► cluster ─► endpoint ─► send ─► onResponse or failAttempt
 *        ▲                                                 │
 *        └───────────────────── retry ─────────────────────┘
 *
 * A request is repeated only if it provably was not executed, or if its route says that it is
 * idempotent. This is a base class of `Exchange`, so that an attempt allocates no object.
 */
import { backoffMs, type BackoffOptions, type Span } from '@settee/kit/internal'
import type { Candidate } from '@settee/rpc/internal/routing'
import type { LogEntry } from '../access-log/entry.ts'
import type { Protocol } from '../config/model.ts'
import { createFailure, quote, type Cause, type Failure } from '../core/failure.ts'
import type { MeshRequest } from '../core/request.ts'
import type { Verdict } from '../core/verdict.ts'
import { Cluster, type Member } from '../upstream/cluster.ts'
import type { Endpoint } from '../upstream/endpoint.ts'
import type { Upstream } from '../upstream/upstream.ts'
import { chooseMirrorEndpoint, readPreferences } from './endpoint-choice.ts'
import { explainNoEndpoint } from './explanations.ts'
import type { Source } from './listener-state.ts'
import type { Placement } from './placement.ts'
import type { Route } from './route.ts'
import { TimedRequest } from './timed-request.ts'

/** What an attempt shows about its endpoint. One that is `abandoned` shows nothing. */
export type AttemptOutcome = 'succeeded' | 'failed' | 'abandoned'

/** How long a request waits for the first list of a registry. */
const maxResolveMs = 3000
/** The pause before an attempt at an endpoint that has already failed: 25 ms ± 50 %, doubling. */
const retryBackoff: BackoffOptions = { minMs: 37.5, maxMs: Infinity, jitter: 2 / 3 }
/** A request that has less time left is not repeated. */
const minRetryTimeMs = 50

export abstract class Attempts extends TimedRequest implements MeshRequest {
  /** The contract for which the sidecar has added its proof. */
  provenContract?: string | undefined
  abstract readonly protocol: Protocol
  abstract readonly service: string
  abstract readonly method: string
  abstract readonly host: string
  abstract readonly path: string
  abstract readonly tag: string
  abstract readonly xid: string
  abstract readonly span: Span | undefined
  readonly source: Source
  route: Route | undefined
  /** Set if the listener has an access log. The subclass adds the response and counts the bytes. */
  logEntry?: LogEntry | undefined
  #upstream: Upstream | undefined
  #cluster: Cluster | undefined
  #tagKey = ''
  /** The endpoint of the running attempt. */
  #candidate: Candidate<Member> | undefined
  #attemptStartMs = 0
  #attemptCount = 0
  /** Whether the balancer waits for the latency of the running attempt. */
  #isTimed = false
  #failedEndpoints: Endpoint[] | undefined
  /** The first failure after which the upstream may have executed the request. */
  #uncertainFailure: Failure | undefined
  #stopWaiting: (() => void) | undefined

  constructor(source: Source) {
    super(source.listener.runtime)
    this.source = source
  }

  abstract header(name: string): string | undefined

  /** Ends the request with a failure that the proxy has caused. */
  abstract fail(latest: Failure): void

  /** Read before each attempt. If true, the request fails unless an endpoint has its tag. */
  protected abstract readonly isTagStrict: boolean

  /** Read after a failed attempt: whether the whole request is still available for another one. */
  protected abstract readonly canResend: boolean

  /**
   * Starts an attempt, once its endpoint is chosen. The subclass reports its result with
   * `onResponse` or `failAttempt`, unless `abortAttempt` is called first.
   */
  protected abstract send(endpoint: Endpoint): void

  /**
   * Runs before the first `send` of a mirrored request, and sends a copy whose response is discarded.
   * @returns true if the copy is sent, false if it is skipped, and undefined if the subclass decides
   *   later and then calls `countMirrored` itself.
   */
  protected abstract sendCopy(endpoint: Endpoint): boolean | undefined

  /**
   * Gives up the running attempt: after a timeout, after a response that is not forwarded, and when
   * the request fails or is cancelled. The subclass reports nothing more about that attempt.
   */
  protected abstract abortAttempt(): void

  /** Runs once. It returns the upstream to use if the client's connection is bound to one. */
  protected findBoundUpstream?(route: Route): Upstream | undefined

  /** Runs before each attempt. It returns the endpoint to which the client's connection is bound. */
  protected findBoundCandidate?(cluster: Cluster, tagKey: string): Candidate<Member> | undefined

  get destination(): string {
    return this.source.destination
  }

  get remoteAddress(): string {
    return this.source.remoteAddress
  }

  get subject(): string {
    return this.source.tls?.subject ?? ''
  }

  /** The time that was left when the attempt started, to pass on; Infinity without a deadline. */
  get remainingMs(): number {
    return Math.max(Math.ceil(this.deadlineMs - this.#attemptStartMs), 1)
  }

  protected get attemptCount(): number {
    return this.#attemptCount
  }

  /** Only while an attempt is running. */
  protected get placement(): Placement {
    return {
      upstream: this.#upstream!,
      cluster: this.#cluster!,
      candidate: this.#candidate!,
      tagKey: this.#tagKey,
    }
  }

  protected get isAttemptRunning(): boolean {
    return this.#candidate !== undefined
  }

  /**
   * Reports the upstream's response, or its head. Returns true if the subclass forwards it and then
   * calls `finish`. Returns false if the request is repeated; `abortAttempt` has then been called.
   */
  onResponse(verdict: Verdict, httpStatus?: number): boolean {
    if (httpStatus !== undefined) this.span?.set('http.response.status_code', httpStatus)
    if (verdict === 'ok') return true
    const mayHaveRun = verdict === 'failed'
    const uncertain = this.#uncertainFailure
    const mayRetry = this.#takeRetry(mayHaveRun)
    if (!mayRetry && (mayHaveRun || uncertain === undefined)) return true
    const failure = mayHaveRun
      ? this.#describe('BAD_RESPONSE', 'answered with a failure')
      : uncertain
    this.abortAttempt()
    this.recordAttempt('failed')
    this.#uncertainFailure ??= failure
    // A refusal of the last attempt must not hide that an earlier one may have been executed.
    if (mayRetry) this.#retry()
    else this.fail(uncertain!)
    return false
  }

  /**
   * Reports that the running attempt has ended without a complete response. Use CONNECT_FAILED or
   * OVERLOADED only if the endpoint has provably not executed the request.
   *
   * @param problem continues "the endpoint … has", such as "closed the connection".
   * @param isHarmless whether the protocol allows a repetition even if the route is not idempotent.
   */
  failAttempt(cause: Cause, problem: string, isHarmless = false): void {
    if (this.#candidate === undefined) return
    const failure = this.#describe(cause, problem)
    // Only on a new connection can the client resolve the name again, and find another address.
    if (cause === 'CONNECT_FAILED' && this.#upstream!.config.source.kind === 'original')
      this.source.drain?.()
    const mayRetry = this.#takeRetry(failure.mayHaveRun && !isHarmless)
    this.recordAttempt('failed')
    if (failure.mayHaveRun) this.#uncertainFailure ??= failure
    if (mayRetry) this.#retry()
    else this.fail(failure)
  }

  /** Ends the timeouts, for a response or tunnel that may stream for any time. */
  clearDeadline(): void {
    this.deadlineMs = Infinity
    this.runtime.wheel.disarm(this)
    if (this.#isTimed) this.#candidate!.needsTiming = true
    this.#isTimed = false
  }

  /** Finds the cluster of the request, and starts an attempt as soon as its endpoints are known. */
  protected forward(nowMs: number): void {
    const upstream = this.#chooseUpstream()
    const cluster = upstream.isClosed
      ? this.#lackOfEndpoints('has been removed')
      : upstream.clusterFor(this, this.runtime.interceptor?.clusterNameOf(this))
    if (!(cluster instanceof Cluster)) return this.fail(cluster)
    this.#cluster = cluster
    cluster.lastUsedMs = nowMs
    cluster.provenContract = this.provenContract ?? cluster.provenContract
    if (cluster.isResolved) this.#attempt(cluster, nowMs)
    else this.#awaitEndpoints(cluster)
  }

  protected forwardAfter(delayMs: number): void {
    this.runAfter(delayMs, () => this.forward(this.runtime.clock.monotonic()))
  }

  /** Lets the timeout of the running attempt count from now. */
  protected startAttemptTimer(nowMs: number): void {
    const { isIdempotent, attemptTimeoutMs } = this.route!.config.retry
    this.#attemptStartMs = nowMs
    this.armTimeout(nowMs, (isIdempotent && attemptTimeoutMs) || Infinity)
  }

  protected onTimeout(nowMs: number): void {
    if (this.#candidate === undefined) {
      const waitedMs = Math.round(nowMs - this.startMs)
      const activity =
        this.route === undefined ? 'its filters' : 'a filter, limit, registry or retry'
      const message = `the request has waited ${waitedMs} ms for ${activity}`
      return this.fail(createFailure(this.route ? 'NO_ENDPOINT' : 'FILTER_FAILED', message))
    }
    const waitedMs = Math.round(nowMs - this.#attemptStartMs)
    this.abortAttempt()
    this.failAttempt('TIMEOUT', `not answered in ${waitedMs} ms`)
  }

  /** The caller must learn that an earlier attempt may have been executed, whatever came after it. */
  protected chooseFailure(latest: Failure): Failure {
    return latest.mayHaveRun ? latest : (this.#uncertainFailure ?? latest)
  }

  /** Ends the running attempt after its response, so that a later `fail` does not blame the endpoint. */
  protected endAttempt(hasFailed: boolean): void {
    this.recordAttempt(hasFailed ? 'failed' : 'succeeded', this.runtime.clock.monotonic())
  }

  /**
   * Ends the running attempt, if there is one, and reports its outcome to the balancer.
   * @param nowMs is needed only for a success.
   */
  protected recordAttempt(outcome: AttemptOutcome, nowMs = 0): void {
    const candidate = this.#candidate
    if (candidate === undefined) return
    this.#candidate = undefined
    candidate.endpoint.pendingCount--
    this.span?.set('server.address', candidate.endpoint.address)
    if (outcome !== 'abandoned') candidate.recordCall(outcome === 'failed')
    if (outcome === 'failed') (this.#failedEndpoints ??= []).push(candidate.endpoint)
    if (!this.#isTimed) return
    this.#isTimed = false
    candidate.needsTiming = candidate.isTimed
    if (outcome === 'succeeded') candidate.statistics.recordLatency(nowMs - this.#attemptStartMs)
  }

  /** Runs when the request ends. No attempt follows. */
  protected stopAttempts(outcome: AttemptOutcome, nowMs: number): void {
    this.runtime.wheel.disarm(this)
    this.#stopWaiting?.()
    this.recordAttempt(outcome, nowMs)
  }

  #chooseUpstream(): Upstream {
    const route = this.route!
    this.#upstream ??= this.findBoundUpstream?.(route) ?? route.pickUpstream(this.runtime.random)
    const upstream = this.#upstream
    return upstream.isClosed ? this.#replaceUpstream(upstream) : upstream
  }

  /** The configuration has changed while the request was waiting. */
  #replaceUpstream(closed: Upstream): Upstream {
    const { config, headerChanges } = this.route!
    // A request whose headers its route has changed could now match another route.
    const current = this.source.listener.routes.find((route) =>
      headerChanges.length > 0 ? route.config.name === config.name : route.matches(this),
    )
    if (current === undefined || current.answer !== undefined) return closed
    return (this.#upstream = current.pickUpstream(this.runtime.random))
  }

  #awaitEndpoints(cluster: Cluster): void {
    const wake = (): void => {
      this.cancelPause()
      this.#stopWaiting = undefined
      this.forward(this.runtime.clock.monotonic())
    }
    cluster.waiters.add(wake)
    this.#stopWaiting = () => cluster.waiters.delete(wake)
    this.runAfter(maxResolveMs, () =>
      this.fail(this.#lackOfEndpoints('has no answer from the registry')),
    )
  }

  #attempt(cluster: Cluster, nowMs: number): void {
    // A slow filter has used up the route's timeout, so nobody would wait for the response.
    if (nowMs >= this.deadlineMs) return this.expire()
    const route = this.route!
    const avoided = this.#failedEndpoints
    const preferences = readPreferences(this, route, cluster, this.isTagStrict, avoided)
    this.#tagKey =
      preferences?.tag === undefined ? '' : `${preferences.isStrict} ${preferences.tag}`
    const candidate =
      this.findBoundCandidate?.(cluster, this.#tagKey) ?? cluster.router.pick(nowMs, preferences)
    if (candidate === undefined)
      return this.fail(this.#lackOfEndpoints(explainNoEndpoint(this, this.#upstream!.config)))
    const { endpoint } = candidate
    const { maxPendingRequests } = endpoint.upstream.config
    if (endpoint.pendingCount >= maxPendingRequests) {
      const problem = `${maxPendingRequests} pending requests (maxPendingRequests)`
      return this.fail(this.#describe('OVERLOADED', problem, endpoint))
    }
    this.#candidate = candidate
    this.#isTimed = candidate.needsTiming
    candidate.needsTiming = false
    endpoint.pendingCount++
    if (endpoint.isRetired) this.runtime.endpoints.add(endpoint)
    this.startAttemptTimer(nowMs)
    if (this.#attemptCount++ === 0) {
      cluster.retryBudget.add()
      if (route.mirror !== undefined) this.#mirror(route, nowMs)
    }
    this.logEntry?.onAttempt(endpoint.upstream.config.name, endpoint.address)
    this.send(endpoint)
  }

  #mirror({ config, mirror, statistics }: Route, nowMs: number): void {
    if (100 * this.runtime.random.float() >= config.mirror!.percent) return
    const endpoint = chooseMirrorEndpoint(this, mirror!, nowMs)
    const isSent = endpoint !== undefined && this.sendCopy(endpoint)
    if (isSent !== undefined) statistics.countMirrored(isSent ? 'sent' : 'skipped')
  }

  #takeRetry(mayHaveRun: boolean): boolean {
    const { attempts, isIdempotent } = this.route!.config.retry
    if (this.#attemptCount >= attempts || (mayHaveRun && !isIdempotent)) return false
    const hasTime = this.runtime.clock.monotonic() + minRetryTimeMs < this.deadlineMs
    return hasTime && this.canResend && this.#cluster!.retryBudget.take()
  }

  #retry(): void {
    const { clock, random } = this.runtime
    this.route!.statistics.retries.add()
    const failedCount = this.#failedEndpoints!.length
    if (failedCount < this.#cluster!.members.length) this.forward(clock.monotonic())
    else this.forwardAfter(backoffMs(failedCount, retryBackoff, random))
  }

  #describe(cause: Cause, problem: string, endpoint = this.#candidate!.endpoint): Failure {
    const subject = `the endpoint ${endpoint.address} of the upstream "${endpoint.upstream.config.name}"`
    const attempts = this.#attemptCount > 1 ? ` (attempt ${this.#attemptCount})` : ''
    return createFailure(cause, `${subject} has ${problem}${attempts}`)
  }

  #lackOfEndpoints(problem: string): Failure {
    const service = this.#cluster?.name ? ` (${quote(this.#cluster.name)})` : ''
    return createFailure(
      'NO_ENDPOINT',
      `the upstream "${this.#upstream!.config.name}"${service} ${problem}`,
    )
  }
}
