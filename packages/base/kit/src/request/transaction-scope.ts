/**
 * What the code of one process has done in a global transaction, so that half of a failed function
 * never commits. A scope is the function of `tx.run`, a served call or route, or `runWithXid`. A part
 * is a function within a scope that can fail by itself, such as a `tx.run` that has joined.
 *
 *     open ─► closing: the function has returned, and its statements end ─► returned
 *       └────────┴─► failed
 */
import { errorsWithin, messageOf, type SetteeError } from '../errors.ts'
import { branchError } from './branch-errors.ts'
import { currentContext, scopePart, type RequestContext } from './context.ts'
import { tolerateRefusal } from './tolerated-refusals.ts'

export type ScopedContext = RequestContext & { [scopePart]?: ScopePart }

/** Runs when the work of a scope has ended. If it rejects, the transaction cannot commit. */
export interface ScopeCheck {
  run(): Promise<void>
}

/** The connection of a process to the coordinator. */
export interface ScopeCoordinator {
  /** Keeps a transaction that another process has begun from committing. Never rejects. */
  veto(xid: string, reason: string): Promise<boolean>
  /** How many branches all processes have registered; undefined if unknown. Never rejects. */
  countRegistrations(xid: string): Promise<number | undefined>
}

/** The header or attachment of a response that has the {@link callReport}. @format */
export const reportHeader = 'settee-tx'

/** What a called service tells its caller, as words that are separated by commas. @format */
export const callReport = {
  /** The call has left nothing in the transaction. */
  clean: 'clean',
  written: 'written',
  /** The call has met a global lock, so the transaction may succeed if it runs again. */
  conflict: 'conflict',
  /** The call has written in a transaction of its own, so the caller's must not run again. */
  separate: 'separate',
} as const

const coordinatorsKey: unique symbol = Symbol.for('settee.scopeCoordinators')
type SharedState = { [coordinatorsKey]?: Set<ScopeCoordinator> }

/** The open connections of this process, whichever copy of this package has created them. */
export const scopeCoordinators: Set<ScopeCoordinator> = ((globalThis as SharedState)[
  coordinatorsKey
] ??= new Set())

/** The innermost part of the scope of the context's transaction. */
export function currentPart(context: ScopedContext = currentContext()): ScopePart | undefined {
  const part = context[scopePart]
  return part !== undefined && part.scope.xid === context.xid ? part : undefined
}

/** Also a database's deadlock or serialization failure: as SQLSTATE, and as Prisma's code. */
const conflictCodes: ReadonlySet<unknown> = new Set([
  'SETTEE_TX_LOCK_CONFLICT',
  '40001',
  '40P01',
  'P2034',
])

/** The running scope of `xid` whose function has started the caller, even if that has left it. */
export function findEnclosingScope(xid: string): TransactionScope | undefined {
  let scope = (currentContext() as ScopedContext)[scopePart]?.scope
  while (scope !== undefined && scope.xid !== xid) scope = scope.enclosing
  return scope?.hasEnded === false ? scope : undefined
}

/** Whether a lock conflict has caused `error`, however it was wrapped. */
export function isConflict(error: unknown): boolean {
  return errorsWithin(error)
    .keys()
    .some((one) =>
      ['code', 'sqlState'].some((name) => conflictCodes.has(Reflect.get(Object(one), name))),
    )
}

/** A call of `tx.afterCommit`. */
interface DeferredWork {
  /** Set when a local transaction that was open during the call has been rolled back. */
  isDropped: boolean
}

const noWork: readonly DeferredWork[] = []

export class ScopePart {
  readonly scope: TransactionScope
  readonly #parent: ScopePart | undefined
  /** The branches, and the calls that may have registered some. */
  #writeCount = 0
  #hasCalled = false
  #deferredWork: DeferredWork[] | undefined
  #failure: { readonly name: string; readonly error: unknown } | undefined

  constructor(scope: TransactionScope, parent: ScopePart | undefined) {
    this.scope = scope
    this.#parent = parent
  }

  get writeCount(): number {
    return this.#writeCount
  }

  /** Whether it has left a branch, a message or a job in the transaction, or a call may have. */
  get hasWritten(): boolean {
    return this.#writeCount > 0
  }

  /** Whether it has written, or has made any call that carries the xid. */
  get hasEffects(): boolean {
    return this.#hasCalled || this.hasWritten
  }

  /** What the function of this part has thrown. */
  get error(): unknown {
    return this.#failure?.error
  }

  /** Whether this part or one around it has failed. */
  get hasFailed(): boolean {
    return this.#failure !== undefined || this.#parent?.hasFailed === true
  }

  /** The work of this part and of those within it, in the order of the calls. */
  get deferredWork(): readonly DeferredWork[] {
    return this.#deferredWork ?? noWork
  }

  addDeferredWork(work: DeferredWork): void {
    ;(this.#deferredWork ??= []).push(work)
    this.#parent?.addDeferredWork(work)
  }

  /** Returns a new part within this one, and the context in which its function must run. */
  openPart(context: RequestContext): { part: ScopePart; context: RequestContext } {
    const part = new ScopePart(this.scope, this)
    return { part, context: { ...context, [scopePart]: part } as ScopedContext }
  }

  /**
   * Call it before a branch is registered or held.
   *
   * @param name such as `a write to "orders"`.
   * @throws SETTEE_TX_NOT_AWAITED if the function of the scope has ended.
   */
  beginWrite(name: string): void {
    this.scope.checkOpen(name)
    this.#count(1)
  }

  /** The write or call has certainly left nothing. */
  cancelWrite(): void {
    this.#count(-1)
  }

  /**
   * Call it before a call is sent with the xid. Afterwards, call `endCall` if it was answered,
   * `cancelWrite` if it was certainly not executed, and `loseCall` otherwise.
   */
  beginCall(): void {
    this.#count(1, true)
  }

  /**
   * @param report see {@link callReport}. Java services and earlier releases send none.
   * @param error undefined if the call has succeeded.
   */
  endCall(name: string, report: string | undefined, error?: unknown): void {
    if (error !== undefined && report?.includes(callReport.conflict)) this.scope.hasConflict = true
    if (report?.includes(callReport.separate)) this.scope.countSeparate(1)
    if (report?.includes(callReport.clean)) return this.cancelWrite()
    if (error === undefined) return
    if (report === undefined) this.#askCoordinator(name, error)
    else this.scope.doom(`${name} failed after it had written`, error)
  }

  /** A call that has failed without a report is harmless if only this scope has any branches. */
  #askCoordinator(name: string, error: unknown): void {
    this.scope.findOtherBranches((exist) => {
      if (exist === false) this.cancelWrite()
      else this.scope.doom(`${name} failed, and may have written`, error)
    })
  }

  /**
   * The application may have sent the xid through a transport of its own. While there has been no
   * other call, such calls show as further branches at the coordinator.
   */
  doomIfUnseenCalls(reason: string, cause: unknown): void {
    const { scope } = this
    if (!scope.isXidTaken || scope.owner === undefined || scope.whole.#hasCalled) return
    scope.findOtherBranches((exist) => {
      if (exist) scope.doom(reason, cause)
    })
  }

  /** The outcome of a call is unknown, and the call may still be running. */
  loseCall(name: string, error: unknown): void {
    this.scope.doom(`the outcome of ${name} is unknown`, error)
  }

  /** The function of this part has thrown. If it has written, the transaction cannot commit. */
  fail(name: string, error: unknown): void {
    this.#failure ??= { name, error }
    if (this.hasWritten) this.scope.doom(`${name} failed after it had written`, error)
  }

  #count(change: number, isCall = false): void {
    this.#writeCount += change
    this.#hasCalled ||= isCall
    // Work that the failed function has left running goes on to write.
    if (change > 0 && this.#failure !== undefined)
      this.fail(this.#failure.name, this.#failure.error)
    if (this.#parent !== undefined) this.#parent.#count(change, isCall)
  }
}

export class TransactionScope {
  readonly xid: string
  /** The part that contains all others. */
  readonly whole: ScopePart
  /** Work that outlasts the scope does not inherit this deadline. */
  readonly deadlineMs: number | undefined
  /** The scope of the same transaction in which this one runs, as with `runWithXid`. */
  readonly outer: TransactionScope | undefined
  /** The scope of any transaction whose running function has started this one. */
  readonly enclosing: TransactionScope | undefined
  /** How many REQUIRES_NEW transactions within it are running, or may have committed writes. */
  separateCount = 0
  state: 'open' | 'closing' | 'returned' | 'failed' = 'open'
  hasEnded = false
  /** Set by the `tx.run` that has begun the transaction. Other scopes have only joined it. */
  owner: { readonly name: string; readonly timeoutMs: number } | undefined
  /** The connection through which the scope has begun the transaction, or has written. */
  coordinator: ScopeCoordinator | undefined
  /** The registrations of this scope that the coordinator has confirmed. */
  registrationCount = 0
  /** Why the transaction must not commit. */
  doomedBy: SetteeError | undefined
  /** Names the first write that the function of the scope has not awaited. */
  missingAwait: string | undefined
  /** Whether a statement or call has failed with a lock conflict. */
  hasConflict = false
  /** Whether the latest registration was refused for a lock. Its statement may still try again. */
  isLockRefused = false
  hasRefused = false
  /** Whether the application has asked for the xid. */
  isXidTaken = false
  checks: Map<unknown, ScopeCheck> | undefined

  /** @param context the context in which the function will run. It must not be shared yet. */
  constructor(xid: string, context: ScopedContext) {
    const parent = currentPart(context)
    this.xid = xid
    this.outer = parent?.scope
    const enclosing = context[scopePart]?.scope
    this.enclosing = enclosing?.hasEnded === false ? enclosing : undefined
    this.deadlineMs = context.deadlineMs
    this.whole = context[scopePart] = new ScopePart(this, parent)
  }

  countSeparate(change: number): void {
    this.separateCount += change
    this.enclosing?.countSeparate(change)
  }

  /** Whether a lock conflict may be why the scope has failed with `error`, which may hide it. */
  hasMetConflict(error: unknown): boolean {
    return this.hasConflict || this.isLockRefused || isConflict(error)
  }

  /** Returns the check of `key`. `create` attaches one if there is none yet. */
  checkOf<Check extends ScopeCheck>(key: unknown, create: () => Check): Check
  checkOf<Check extends ScopeCheck>(key: unknown): Check | undefined
  checkOf(key: unknown, create?: () => ScopeCheck): ScopeCheck | undefined {
    if (create !== undefined && this.checks?.has(key) !== true)
      (this.checks ??= new Map()).set(key, create())
    return this.checks?.get(key)
  }

  /**
   * Asks the coordinator for branches that this scope has not registered. The scope does not end
   * before `decide` has the answer, which is undefined if the coordinator cannot tell.
   */
  findOtherBranches(decide: (exist: boolean | undefined) => void): void {
    const { coordinator, registrationCount, xid } = this
    if (coordinator === undefined) return decide(undefined)
    const answer = coordinator
      .countRegistrations(xid)
      .then((count) => decide(count === undefined ? undefined : count !== registrationCount))
    const run = async (): Promise<void> => {
      await answer
      if (this.doomedBy !== undefined) throw this.doomedBy
    }
    this.checkOf(answer, () => ({ run }))
  }

  /** Keeps the transaction from committing, even if the application catches `cause`. */
  doom(reason: string, cause: unknown): void {
    const { xid } = this
    this.doomedBy ??= branchError(
      'SETTEE_TX_ROLLED_BACK',
      `${xid} cannot commit, although the error was caught, because ${reason}: ${messageOf(cause)}; ` +
        "let the error end the transaction, or give that work its own with propagation: 'REQUIRES_NEW' if it may stay committed after this one rolls back",
      { cause, details: { xid } },
    )
    this.outer?.doom(reason, cause)
  }

  /**
   * After a scope that has only joined has returned, the coordinator decides about a write.
   *
   * @throws SETTEE_TX_NOT_AWAITED if the write comes too late.
   */
  checkOpen(name: string): void {
    const { state, xid } = this
    if (state === 'open' || (state === 'returned' && this.owner === undefined))
      return this.outer?.checkOpen(name)
    if (state === 'closing') this.noteMissingAwait(name)
    const message = `${name} was refused, because it came after its function in the global transaction ${xid} had ended; ${missingAwaitAdvice}`
    throw tolerateRefusal(branchError('SETTEE_TX_NOT_AWAITED', message, { details: { xid } }))
  }

  noteMissingAwait(name: string): void {
    this.missingAwait ??= name
  }

  /**
   * Settee has refused work, which may have only inherited the context. If nobody handles the
   * refusal, the process goes on, and the transaction does not commit without that work.
   */
  noteRefusal<Refusal extends Error>(name: string, refusal: Refusal): Refusal {
    this.hasRefused = true
    return tolerateRefusal(refusal, () => this.noteMissingAwait(name))
  }

  end(state: 'returned' | 'failed'): void {
    this.state = state
    this.hasEnded = true
  }

  /** What to tell the caller when the scope has ended; see {@link callReport}. */
  get report(): string {
    const isClean = this.hasEnded && !this.whole.hasWritten && this.doomedBy === undefined
    const words: string[] = [isClean ? callReport.clean : callReport.written]
    if (this.separateCount > 0) words.push(callReport.separate)
    if (this.state === 'failed' && this.hasMetConflict(this.whole.error))
      words.push(callReport.conflict)
    return words.join()
  }
}

export const missingAwaitAdvice: string =
  'await it there. If it is not part of the transaction, as with the background work of a ' +
  'framework, list its table in outsideTables, or start it with tx.afterCommit() or tx.outside()'
