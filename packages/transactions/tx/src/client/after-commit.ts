/**
 * `tx.afterCommit`. The process that has begun a transaction knows its outcome. Any other asks the
 * coordinator, because a branch could be confirmed in a process that does not have the function.
 */
import {
  backoffMs,
  currentContext,
  currentPart,
  runWithContext,
  systemClock,
  withoutXid,
  type Logger,
  type TransactionScope,
} from '@settee/kit/internal'
import { txError } from '../errors.ts'
import { readStatus, type TransactionStatus } from './by-xid.ts'
import type { CoordinatorLink } from './coordinator-link.ts'
import type { TransactionManager } from './transaction-manager.ts'

interface AfterCommitPorts {
  readonly manager: TransactionManager
  readonly link: Pick<CoordinatorLink, 'random'>
  readonly log: Logger
}

type Outcome = Exclude<TransactionStatus['status'], 'active'>

interface Waiting {
  readonly isWanted: () => boolean
  readonly start: () => void
}

const pollBackoff = { minMs: 10, maxMs: 500 }

/** Shared by all clients, because one may be asked inside the transaction of another. */
const ofOwnTransactions = new WeakMap<TransactionScope, ((outcome: Outcome) => void)[] | Outcome>()

export class AfterCommit {
  readonly #ports: AfterCommitPorts
  /** The work whose transaction is being watched, by xid. */
  readonly #waiting = new Map<string, Waiting[]>()
  readonly #running = new Set<Promise<unknown>>()
  readonly #wakeUps = new Set<() => void>()
  #isClosing = false

  constructor(ports: AfterCommitPorts) {
    this.#ports = ports
  }

  add(work: () => unknown): void {
    const context = currentContext()
    const { xid } = context
    const { deadlineMs: _deadlineMs, ...outside } = withoutXid(context)
    const start = (): void => this.#track(xid, async () => runWithContext(outside, work))
    if (xid === undefined) return start()
    const part = currentPart(context)
    const deferred = { isDropped: false }
    part?.addDeferredWork(deferred)
    const isWanted = (): boolean => !deferred.isDropped && part?.hasFailed !== true
    let scope = part?.scope
    while (scope?.outer !== undefined) scope = scope.outer
    if (scope?.owner === undefined) return this.#watch(xid, { isWanted, start })
    const onOutcome = (outcome: Outcome): void => {
      if (outcome === 'unknown') this.#watch(xid, { isWanted, start })
      else if (outcome === 'committed' && isWanted()) start()
    }
    const state = ofOwnTransactions.get(scope)
    if (typeof state === 'string') onOutcome(state)
    else if (state !== undefined) state.push(onOutcome)
    // Few transactions have such work, so `settle` keeps nothing for the others.
    else if (scope.hasEnded) this.#watch(xid, { isWanted, start })
    else ofOwnTransactions.set(scope, [onOutcome])
  }

  /** Called by the `tx.run` that has begun the transaction. */
  settle(scope: TransactionScope, outcome: Outcome): void {
    const listeners = ofOwnTransactions.get(scope)
    if (typeof listeners !== 'object') return
    ofOwnTransactions.set(scope, outcome)
    for (const listener of listeners) listener(outcome)
  }

  /** Asks once more for the outcomes that are missing, and waits for the work that has started. */
  async close(): Promise<void> {
    this.#isClosing = true
    for (const wakeUp of this.#wakeUps) wakeUp()
    while (this.#running.size > 0) await Promise.all(this.#running)
  }

  #track(xid: string | undefined, work: () => Promise<unknown>): void {
    const running = work()
      .catch((error: unknown) => this.#ports.log.error(error, { in: 'tx.afterCommit', xid }))
      .finally(() => this.#running.delete(running))
    this.#running.add(running)
  }

  #watch(xid: string, work: Waiting): void {
    if (this.#waiting.get(xid)?.push(work) !== undefined) return
    const waiting = [work]
    this.#waiting.set(xid, waiting)
    this.#track(xid, async () => {
      const outcome = await runWithContext({}, () => this.#awaitOutcome(xid))
      this.#waiting.delete(xid)
      const wanted = waiting.filter(({ isWanted }) => isWanted())
      if (outcome === 'committed') for (const { start } of wanted) start()
      if (outcome !== 'unknown' || wanted.length === 0) return
      const why = this.#isClosing
        ? 'the client was closed first'
        : 'the coordinator has forgotten it'
      const message = `the work of tx.afterCommit did not run, because the outcome of ${xid} is unknown: ${why}`
      throw txError('SETTEE_TX_OUTCOME_UNKNOWN', message, { details: { xid } })
    })
  }

  async #awaitOutcome(xid: string): Promise<Outcome> {
    const { manager, link } = this.#ports
    for (let polls = 1; ; polls++) {
      const isLast = this.#isClosing
      const answer = await readStatus(manager, xid).catch(() => undefined)
      if (answer !== undefined && answer.status !== 'active') return answer.status
      if (isLast) return 'unknown'
      if (this.#isClosing) continue
      const pause = Promise.withResolvers<void>()
      // The manual clock of a test does not stop the caller's transaction.
      const timer = systemClock.after(backoffMs(polls, pollBackoff, link.random), pause.resolve)
      this.#wakeUps.add(pause.resolve)
      await pause.promise
      this.#wakeUps.delete(pause.resolve)
      timer.cancel()
    }
  }
}
