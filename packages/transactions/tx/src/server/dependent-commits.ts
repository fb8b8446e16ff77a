/** Keeps the requests of the commits that wait for other transactions (core/commit-dependencies.ts). */
import type { Clock, SetteeError, Timer } from '@settee/kit/internal'
import { declined } from '../core/carried-commit.ts'
import type { Command } from '../core/commands.ts'
import {
  CommitDependencies,
  maxDependencyWaitMs,
  readStoredDependencies,
  type Verdict,
} from '../core/commit-dependencies.ts'
import type { LockQueue } from '../core/lock-queue.ts'
import { branchNotStored, refuse } from '../core/refusal.ts'
import { answered } from '../core/result.ts'
import type { CoordinatorState } from '../core/state.ts'
import { txMessageCatalog } from '../message-catalog.ts'
import { ExceptionCode, GlobalStatus } from '../protocol/status.ts'
import type { Reply } from './settle-waiters.ts'

export interface DependentCommitsPorts {
  readonly state: CoordinatorState
  readonly lockQueue: LockQueue<unknown>
  readonly clock: Clock
  readonly now: () => number
  readonly propose: (command: Command, done: Reply) => void
  readonly rollback: (xid: string, reason: string, done: Reply) => void
  /** Whether the journal may have the record of a joint commit, which release 0.4.0 cannot read. */
  readonly canCommitJointly: () => boolean
}

export interface CommitRequest {
  readonly xid: string
  readonly dependsOn: readonly string[]
  /** Whether the commit carries branches, which a joint commit cannot store. */
  readonly isCarrying: boolean
  /** Proposes the commit, and replies. */
  readonly run: () => void
  readonly reply: Reply
}

interface WaitingRequest extends CommitRequest {
  readonly deadline: number
}

/** How often deadlines and deadlocks are checked, in ms. */
const checkPeriodMs = 20

export class DependentCommits {
  readonly #ports: DependentCommitsPorts
  readonly #dependencies: CommitDependencies
  /** A client that has lost its connection repeats its request. */
  readonly #requests = new Map<string, WaitingRequest[]>()
  #timer: Timer | undefined
  #isDecisionQueued = false

  constructor(ports: DependentCommitsPorts) {
    this.#ports = ports
    this.#dependencies = new CommitDependencies(ports.state, ports.lockQueue)
  }

  /** Runs the commit as soon as the transactions whose changes it has read have committed. */
  commit(request: CommitRequest): void {
    const stored = readStoredDependencies(this.#ports.state.transactions.get(request.xid))
    if (stored.length + request.dependsOn.length === 0) return request.run()
    const deadline = this.#ports.now() + maxDependencyWaitMs
    this.#wait({ ...request, dependsOn: [...stored, ...request.dependsOn], deadline })
  }

  /** Call it when the state has changed. */
  readonly reconsider = (): void => {
    if (this.#dependencies.size === 0 || this.#isDecisionQueued) return
    this.#isDecisionQueued = true
    queueMicrotask(() => {
      this.#isDecisionQueued = false
      this.#carryOut(this.#dependencies.decide(this.#ports.now()))
    })
  }

  /** Fails all waiting requests, when this node stops leading. */
  refuseAll(error: SetteeError): void {
    this.#dependencies.clear()
    this.#timer?.cancel()
    this.#timer = undefined
    for (const xid of this.#requests.keys())
      for (const one of this.#take(xid)) one.reply(error, undefined)
  }

  #wait(request: WaitingRequest): void {
    this.#requests.getOrInsert(request.xid, []).push(request)
    this.#dependencies.add(request.xid, request.dependsOn, request.deadline)
    this.#timer ??= this.#ports.clock.after(checkPeriodMs, this.#check)
    this.reconsider()
  }

  readonly #check = (): void => {
    const isIdle = this.#dependencies.size === 0
    this.#timer = isIdle ? undefined : this.#ports.clock.after(checkPeriodMs, this.#check)
    this.#carryOut(this.#dependencies.breakDeadlocks())
    this.reconsider()
  }

  #take(xid: string): readonly WaitingRequest[] {
    const requests = this.#requests.get(xid) ?? []
    this.#requests.delete(xid)
    return requests
  }

  #carryOut(verdicts: readonly Verdict[]): void {
    for (const verdict of verdicts) {
      if (verdict.kind === 'commit') for (const one of this.#take(verdict.xid)) one.run()
      else if (verdict.kind === 'rollBack') this.#rollBack(verdict.xid, verdict.reason)
      else this.#commitJointly(verdict.xids)
    }
  }

  #commitJointly(xids: readonly string[]): void {
    if (!this.#ports.canCommitJointly()) {
      for (const xid of xids) this.#rollBack(xid, txMessageCatalog.format('tx.readEachOther'))
      return
    }
    const requests = xids.flatMap((xid) => this.#take(xid))
    if (requests.some(({ isCarrying }) => isCarrying)) {
      for (const one of requests) {
        const refusal = branchNotStored({ xid: one.xid, branchId: 0 }, 'the commit is a joint one')
        // The client registers its branches, and commits again.
        if (one.isCarrying) one.reply(undefined, declined(refusal))
        else this.#wait(one)
      }
      return
    }
    this.#ports.propose({ kind: 'jointCommit', xids, now: this.#ports.now() }, (error, result) => {
      for (const one of requests) {
        if (result === undefined) one.reply(error, undefined)
        // This commit changes nothing, and replies when phase two allows it.
        else if (result.refusal === null) one.run()
        else this.#wait(one)
      }
    })
  }

  #rollBack(xid: string, reason: string): void {
    const requests = this.#take(xid)
    const { state } = this.#ports
    const text = `Global transaction[${xid}] was rolled back`
    // Seata's clients read only the status, and would treat Rollbacking as success.
    const veto = refuse(ExceptionCode.LockKeyConflict, text, reason)
    this.#ports.rollback(xid, reason, (error, result) => {
      const isCommitted = (state.transactions.get(xid) ?? state.endOf(xid))?.ending?.by === 'commit'
      for (const one of requests) {
        if (result === undefined) one.reply(error, undefined)
        else if (isCommitted) one.run()
        else one.reply(undefined, { ...answered(GlobalStatus.TimeoutRollbacking), veto })
      }
    })
  }
}
