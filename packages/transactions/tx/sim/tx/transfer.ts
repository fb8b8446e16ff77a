/**
 * A transfer: work in a global transaction as an application writes it. Legs may run in another
 * process, which is called without a second try: when no answer comes, the transaction is rolled
 * back while that process may still be at work.
 */
import { isSetteeError, messageOf, sleep } from '@settee/kit'
import type { HeldBranches } from '@settee/tx/internal'
import { GlobalStatus, nameOf } from '@settee/tx/internal/protocol'
import type { ApplicationNode } from './application-node.ts'
import { decisionOf, type Answer } from './monitor.ts'
import type { Leg, TransferPlan } from './plan.ts'
import type { World } from './world.ts'

/** The outcome of one attempt. Its xid is empty if it could not begin. */
export interface Attempt {
  xid: string
  answer: Answer | undefined
}

export class Transfer {
  readonly plan: TransferPlan
  readonly attempts: Attempt[] = []
  #isDone = false
  /** The incarnation of the process in which the transfer began; undefined before. */
  #incarnation: number | undefined
  readonly #world: World
  readonly #applications: readonly ApplicationNode[]

  constructor(world: World, applications: readonly ApplicationNode[], plan: TransferPlan) {
    this.#world = world
    this.#applications = applications
    this.plan = plan
    world.queue.after(plan.startMs, () => this.#begin())
  }

  /** Whether the transfer has finished or its process has crashed. */
  get isOver(): boolean {
    return (
      this.#isDone ||
      (this.#incarnation !== undefined && !this.#home.process.isIn(this.#incarnation))
    )
  }

  get #home(): ApplicationNode {
    return this.#applications[this.plan.application] as ApplicationNode
  }

  #begin(): void {
    const { process } = this.#home
    this.#incarnation = process.incarnation
    if (!process.isAlive) {
      this.#isDone = true
      return
    }
    void this.#run().then(() => {
      this.#isDone = true
    })
  }

  async #run(): Promise<void> {
    for (let left = this.plan.retries; ; left--) {
      const attempt: Attempt = { xid: '', answer: undefined }
      this.attempts.push(attempt)
      await this.#attempt(attempt)
      if (attempt.answer !== 'rolledBack' || left === 0) return
      await sleep(20, this.#home.process.clock)
    }
  }

  /** Begin, work, commit; rollback when the work fails. */
  async #attempt(attempt: Attempt): Promise<void> {
    const { xids, process } = this.#home
    const { monitor, trace, queue } = this.#world
    const { timeoutMs, sagaDeltas, businessKey } = this.plan
    const isSaga = sagaDeltas.length > 0
    const name = isSaga ? '$Saga_transfer' : 'transfer'
    const opening = xids.open(name, businessKey, timeoutMs)
    const begun = await Promise.resolve(opening).catch(() => undefined)
    if (begun === undefined) return
    const { xid } = begun
    const held = this.#home.holdBranches(begun)
    attempt.xid = xid
    if (begun === opening) monitor.onReserved(xid, queue.nowMs + timeoutMs)
    monitor.onBegun(xid)
    trace.add(xid, `${process.name} has begun ${xid}, timeout ${timeoutMs} ms`)
    const timesOutAtMs = process.clock.monotonic() + timeoutMs
    try {
      await this.#home.withHolds(begun, () => this.#work(xid)).finally(() => held?.close())
      if (process.clock.monotonic() > timesOutAtMs) throw new Error('too late to commit')
    } catch (error) {
      trace.add(xid, `${process.name} rolls back: ${messageOf(error)}`)
      await this.#rollBack(attempt)
      return
    }
    trace.add(xid, `${process.name} commits`)
    await this.#commit(attempt, held)
    await this.#askStatus(xid)
  }

  /** A later status query must agree. */
  async #askStatus(xid: string): Promise<void> {
    const { monitor } = this.#world
    const asked = monitor.knownOf(xid)
    const { decision } = asked
    let status: GlobalStatus
    try {
      status = await this.#home.manager.getStatus(xid)
    } catch {
      return
    }
    if (asked.mayTurn || decision === undefined) return
    const text = `${decision}, but its status is ${nameOf(GlobalStatus, status)}`
    monitor.check(decisionOf(status) === decision, 'a status agrees with the decision', text, xid)
  }

  async #commit(attempt: Attempt, held: HeldBranches | undefined): Promise<void> {
    let wasRefused = false
    try {
      await (held?.commit(() => (wasRefused = true)) ?? this.#home.manager.commit(attempt.xid))
      this.#notify(attempt, 'committed')
    } catch (error) {
      const hasFailed = isSetteeError(error, 'SETTEE_TX_COMMIT_FAILED')
      const { monitor } = this.#world
      monitor.check(!hasFailed, 'a repeated commit succeeds', messageOf(error), attempt.xid)
      const isRolledBack = wasRefused || isSetteeError(error, 'SETTEE_TX_ROLLED_BACK')
      this.#notify(attempt, isRolledBack ? 'rolledBack' : 'unknown')
    }
  }

  async #rollBack(attempt: Attempt): Promise<void> {
    try {
      await this.#home.manager.rollback(attempt.xid, 'the work failed')
      this.#notify(attempt, 'rolledBack')
    } catch {
      this.#notify(attempt, 'unknown')
    }
  }

  #notify(attempt: Attempt, answer: Answer): void {
    attempt.answer = answer
    this.#world.trace.add(attempt.xid, `the manager received: ${answer}`)
    this.#world.monitor.onAnswer(attempt.xid, answer)
  }

  async #work(xid: string): Promise<void> {
    const { legs, sagaDeltas, thinkMs, failsBehind } = this.plan
    let count = 0
    for (const delta of sagaDeltas) {
      await this.#home.saga.run(xid, delta)
      if (++count >= failsBehind) throw new Error('the business logic refuses')
    }
    if (this.plan.isParallel) {
      await Promise.all(legs.map((leg) => this.#runLeg(xid, leg)))
      if (failsBehind !== Infinity) throw new Error('the business logic refuses')
    }
    for (const leg of this.plan.isParallel ? [] : legs) {
      await this.#sendAfter(count, xid)
      const { branches } = this.#world.monitor.knownOf(xid)
      const before = branches.length
      await this.#runLeg(xid, leg).catch((error: unknown) => {
        // A call to another process that has registered no branch cannot be detected as missing.
        const isKnown = branches.length > before || this.#ownerOf(leg) === this.#home
        if (!this.plan.swallows || !['TCC', 'XA'].includes(leg.mode) || !isKnown) throw error
        this.#world.trace.add(xid, `the application swallows: ${messageOf(error)}`)
      })
      if (++count >= failsBehind) throw new Error('the business logic refuses')
    }
    await this.#sendAfter(count, xid)
    if (thinkMs > 0) await sleep(thinkMs, this.#home.process.clock)
  }

  async #sendAfter(legCount: number, xid: string): Promise<void> {
    for (const send of this.plan.sends) {
      if (send.legCount !== legCount) continue
      const sender = this.#applications[send.application] as ApplicationNode
      if (sender === this.#home) await sender.send(xid)
      else await this.#callOther(sender, () => sender.send(xid))
    }
  }

  /** A leg runs in the process that owns its database: this one, or another. */
  #ownerOf({ database }: Leg): ApplicationNode {
    return this.#applications[database % this.#applications.length] as ApplicationNode
  }

  #runLeg(xid: string, leg: Leg): Promise<void> {
    const owner = this.#ownerOf(leg)
    const { lockWaitMs } = this.plan
    if (owner === this.#home) return owner.runLeg(xid, leg, lockWaitMs)
    return this.#callOther(owner, () => owner.runLeg(xid, leg, lockWaitMs))
  }

  #callOther(other: ApplicationNode, run: () => Promise<void>): Promise<void> {
    const { queue, network } = this.#world
    const caller = this.#home.process
    const callerLife = caller.incarnation
    const callTimeoutMs = 4000
    return new Promise((resolve, reject) => {
      const settle = (act: () => void): void => {
        if (caller.isIn(callerLife)) act()
      }
      caller.clock.after(callTimeoutMs, () => reject(new Error('no answer of the other service')))
      if (network.faults.isHarsh && network.chance.happens(0.03)) return
      queue.after(network.latencyMs(), () => {
        if (!other.process.isAlive) return
        const { incarnation } = other.process
        const answer = (act: () => void): void => {
          if (!other.process.isIn(incarnation)) return
          queue.after(network.latencyMs(), () => settle(act))
        }
        run().then(
          () => answer(resolve),
          (error: unknown) => answer(() => reject(error as Error)),
        )
      })
    })
  }
}
