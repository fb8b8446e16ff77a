/**
 * The connections of a node to the current server, lent by the rules of `connection-shares.ts`.
 *
 * A connection is opened for the pool and not for a caller, so no caller waits for a slow login
 * while another connection becomes free. If the server refuses a connection, the pool divides those
 * that it has.
 */
import type { Clock, Timer } from '@settee/kit/internal'
import { mayStart, minConnections, shareOf, sizeOfShare } from '../../core/connection-shares.ts'
import { isLogFirst, slowKinds, workKinds } from '../../core/connection-shares.ts'
import type { Share, WorkKind } from '../../core/connection-shares.ts'
import type { Profile } from './dialect.ts'
import { closedFailure, DatabaseFailure, toFailure } from './failure.ts'

export interface PoolSession {
  readonly isClosed: boolean
  destroy(): void
}

export interface Pooled<Session> {
  readonly session: Session
  /** The borrower updates it. */
  profile: Profile
  /** Undefined until it is first lent. */
  share: Share | undefined
  /** Undefined while it is idle. */
  kind: WorkKind | undefined
  /** In monotonic ms; undefined until it is first released. */
  releasedAtMs: number | undefined
}

/** The pool calls exactly one of the two functions, possibly before `request` returns. */
export interface Request<Session> {
  readonly kind: WorkKind
  /** Preferred, because it saves a statement. */
  readonly profile: Profile
  readonly waitMs: number
  /** Refuses the request instead of opening a connection. */
  readonly mustBeOpen: boolean
  onGranted(pooled: Pooled<Session>): void
  onRefused(failure: DatabaseFailure): void
}

interface PoolOptions<Session> {
  readonly clock: Clock
  readonly maxConnections: number
  /** Must have its own timeout. */
  connect(): Promise<Session>
}

/** The pause after a failed login, in ms. It doubles, but stays short enough for a failover. */
const pausesMs = { first: 100, longest: 500 }
/** A server may lock an account after some wrong passwords. */
const deniedPausesMs = { first: 1000, longest: 8000 }
/** The shortest pause while other connections work. */
const growAgainMs = 2000
const idleMs = 60_000

export class SessionPool<Session extends PoolSession> {
  readonly #options: PoolOptions<Session>
  /** The most recently released connection is last. */
  readonly #all = new Set<Pooled<Session>>()
  readonly #usage = byKind(() => 0)
  readonly #waiting = byKind(() => new Map<Request<Session>, Timer | undefined>())
  /** Of the slow kinds, the one that was served longest ago is first. */
  #order: readonly WorkKind[] = workKinds
  #wasLeaseLast = false
  /** Why the last attempt to connect has failed. */
  #refusal: DatabaseFailure | undefined
  #isConnecting = false
  #failedAtMs = -Infinity
  #pauseMs = 0
  #retryTimer: Timer | undefined
  #isClosed = false

  constructor(options: PoolOptions<Session>) {
    this.#options = options
  }

  get openCount(): number {
    return this.#all.size
  }

  get waitingCount(): number {
    return workKinds.reduce((sum, kind) => sum + this.#waiting[kind].size, 0)
  }

  request(request: Request<Session>): void {
    const { kind, waitMs } = request
    const waiting = this.#waiting[kind].set(request, undefined)
    this.#dispatch()
    if (!waiting.has(request)) return
    const timer = this.#options.clock.after(waitMs, () => {
      const isUnconnected = this.#isConnecting && this.#all.size === 0
      const failure = isUnconnected
        ? new DatabaseFailure('silent', `no answer within ${waitMs} ms`)
        : new DatabaseFailure('busy', `no connection was free for ${waitMs} ms`)
      this.#refuse(request, this.#refusal ?? failure)
    })
    waiting.set(request, timer)
  }

  /** The pool then calls neither function of the request. */
  withdraw(request: Request<Session>): void {
    const waiting = this.#waiting[request.kind]
    waiting.get(request)?.cancel()
    waiting.delete(request)
  }

  release(pooled: Pooled<Session>, isBroken: boolean): void {
    this.#usage[pooled.kind!]--
    pooled.kind = undefined
    pooled.releasedAtMs = this.#options.clock.monotonic()
    if (this.#all.delete(pooled) && !isBroken) this.#all.add(pooled)
    else pooled.session.destroy()
    this.#dispatch()
  }

  /** Closes the idle connections, or those of one share. */
  closeIdle(share?: Share): void {
    for (const pooled of this.#all)
      if (pooled.kind === undefined && (share ?? pooled.share) === pooled.share) this.#drop(pooled)
  }

  /** Also closes the connections that are in use. Their borrowers must still release them. */
  closeAll(): void {
    for (const pooled of this.#all) this.#drop(pooled)
  }

  /** Closes all connections, and refuses the requests that wait. */
  abort(): void {
    this.closeAll()
    this.#refuseAll(closedFailure())
  }

  /** Closes connections that have long been idle, and repeats a refused login. Call this regularly. */
  maintain(): void {
    const beforeMs = this.#options.clock.monotonic() - idleMs
    // Another program might take the place of a closed connection.
    const keptCount = this.#refusal === undefined ? 0 : minConnections
    for (const pooled of this.#all) {
      const isOld = pooled.kind === undefined && (pooled.releasedAtMs ?? 0) < beforeMs
      if (isOld && this.#all.size > keptCount) this.#drop(pooled)
    }
    if (this.#refusal !== undefined) this.#connectIfDue()
  }

  /** From now on, no connection stays open without work. */
  close(): void {
    this.#isClosed = true
    this.#dispatch()
  }

  /** The number of connections to divide. */
  get #total(): number {
    const isLimited = this.#refusal !== undefined && this.#all.size > 0
    return isLimited ? this.#all.size : this.#options.maxConnections
  }

  #dispatch(): void {
    for (const pooled of this.#all)
      if (pooled.kind === undefined && pooled.session.isClosed) this.#drop(pooled)
    let needsConnection = false
    if (isLogFirst(this.#usage, this.#total, this.#wasLeaseLast)) this.#serve('log', 1)
    for (const kind of this.#order) needsConnection = this.#serve(kind) || needsConnection
    if (needsConnection) this.#connectIfDue()
    else if (this.#isClosed) {
      this.#retryTimer?.cancel()
      this.#retryTimer = undefined
      this.closeIdle()
    }
  }

  /** @returns whether a request of this kind waits for a new connection. */
  #serve(kind: WorkKind, maxUsage = Infinity): boolean {
    const total = this.#total
    let needsConnection = false
    for (const request of this.#waiting[kind].keys()) {
      const isAllowed = this.#usage[kind] < maxUsage && mayStart(kind, this.#usage, total)
      const pooled = isAllowed ? this.#findIdle(request, total) : undefined
      if (pooled !== undefined) this.#grant(request, pooled)
      else if (sizeOfShare(shareOf(kind), total) === 0) this.#refuse(request, this.#refusal!)
      else if (request.mustBeOpen && !this.#hasSession(shareOf(kind)))
        this.#refuse(request, new DatabaseFailure('away', 'no connection is open'))
      else needsConnection ||= isAllowed && !request.mustBeOpen
      // Only the requests for a lease can differ from each other.
      if (pooled === undefined && kind !== 'lease' && this.#waiting[kind].has(request)) break
    }
    return needsConnection
  }

  #hasSession(share: Share): boolean {
    return this.#all.values().some((pooled) => pooled.share === share)
  }

  #findIdle({ kind, profile }: Request<Session>, total: number): Pooled<Session> | undefined {
    const share = shareOf(kind)
    let best: Pooled<Session> | undefined
    let foreign: Pooled<Session> | undefined
    let foreignCount = 0
    for (const pooled of this.#all) {
      const isForeign = (pooled.share ?? share) !== share
      if (isForeign) foreignCount++
      if (pooled.kind !== undefined) continue
      if (isForeign) foreign = pooled
      else if (pooled.profile === profile || best?.profile !== profile) best = pooled
    }
    const hasSurplus = foreignCount > total - sizeOfShare(share, total)
    return best ?? (hasSurplus ? foreign : undefined)
  }

  #grant(request: Request<Session>, pooled: Pooled<Session>): void {
    const { kind } = request
    this.withdraw(request)
    this.#usage[kind]++
    pooled.kind = kind
    pooled.share = shareOf(kind)
    if (pooled.share === 'journals') this.#wasLeaseLast = kind === 'lease'
    else if (slowKinds.some((one) => one === kind))
      this.#order = [...this.#order.filter((one) => one !== kind), kind]
    request.onGranted(pooled)
  }

  #refuse(request: Request<Session>, failure: DatabaseFailure): void {
    this.withdraw(request)
    request.onRefused(failure)
  }

  #refuseAll(failure: DatabaseFailure): void {
    for (const kind of workKinds)
      for (const request of this.#waiting[kind].keys()) this.#refuse(request, failure)
  }

  #drop(pooled: Pooled<Session>): void {
    this.#all.delete(pooled)
    pooled.session.destroy()
  }

  #connectIfDue(): void {
    const { clock, maxConnections } = this.#options
    if (this.#isConnecting || this.#all.size >= maxConnections) return
    const pauseMs = Math.max(this.#pauseMs, this.#all.size > 0 ? growAgainMs : 0)
    const delayMs = this.#failedAtMs + pauseMs - clock.monotonic()
    this.#retryTimer?.cancel()
    this.#retryTimer = delayMs > 0 ? clock.after(delayMs, () => this.#dispatch()) : undefined
    if (delayMs <= 0) void this.#connect()
  }

  async #connect(): Promise<void> {
    this.#isConnecting = true
    try {
      const session = await this.#options.connect()
      this.#refusal = undefined
      this.#failedAtMs = -Infinity
      this.#pauseMs = 0
      const unused = { share: undefined, kind: undefined, releasedAtMs: undefined }
      this.#all.add({ session, profile: 'journal', ...unused })
    } catch (error) {
      const failure = (this.#refusal = toFailure(error))
      const { first, longest } = failure.problem === 'denied' ? deniedPausesMs : pausesMs
      this.#pauseMs = Math.min(Math.max(2 * this.#pauseMs, first), longest)
      this.#failedAtMs = this.#options.clock.monotonic()
      if (this.#all.size === 0) this.#refuseAll(failure)
    }
    this.#isConnecting = false
    this.#dispatch()
  }
}

function byKind<Value>(create: () => Value): Record<WorkKind, Value> {
  return Object.fromEntries(workKinds.map((kind) => [kind, create()])) as Record<WorkKind, Value>
}
