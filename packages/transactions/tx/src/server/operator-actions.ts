/** The operator actions: retry and resolve for a phase two that keeps failing, and erase. */
import type { RepairChoice } from '../api.ts'
import type { Command } from '../core/commands.ts'
import { failingBranchesOf, buildResolution, displayIdOf } from '../core/failing-branch.ts'
import { nextBranches, type PhaseTwo } from '../core/phase-two.ts'
import type { CommandResult } from '../core/result.ts'
import type { CoordinatorState } from '../core/state.ts'
import { isFailed, type Transaction } from '../core/transaction.ts'
import { badOption, txError } from '../errors.ts'
import { GlobalStatus, nameOf } from '../protocol/status.ts'
import type { Reply } from './settle-waiters.ts'
import { txMessageCatalog } from '../message-catalog.ts'

export interface RetryRequest {
  readonly xid: string
  /** The operator's name, which is recorded in the timeline. */
  readonly by: string
  /** The reason; may be empty for a retry. */
  readonly note: string
}

export interface ResolveRequest extends RetryRequest {
  /** The id as the admin API shows it. */
  readonly branchId: string
}

export interface RepairRequest {
  readonly xid: string
  /** The id as the admin API shows it. */
  readonly branchId: string
  /**
   * The row values to keep: the values from before the branch, the values that the branch wrote, or
   * the current values.
   */
  readonly choice: RepairChoice
  /** The operator's name, which is recorded in the timeline. */
  readonly by: string
  /** The reason; may be empty. */
  readonly note: string
}

export interface OperatorPorts {
  readonly state: CoordinatorState
  readonly phaseTwo: PhaseTwo
  readonly now: () => number
  readonly propose: (command: Command, reply: Reply) => void
  /** Makes the calls that are due. */
  readonly pump: () => void
}

export class OperatorActions {
  readonly #ports: OperatorPorts

  constructor(ports: OperatorPorts) {
    this.#ports = ports
  }

  /** Calls the failing branches immediately, bypassing their backoff and the circuit breaker. */
  async retry({ xid, by, note }: RetryRequest): Promise<void> {
    const { phaseTwo, now, pump } = this.#ports
    const transaction = this.#find(xid)
    if (failingBranchesOf(transaction).length === 0) throw this.#noFailingBranchError(transaction)
    const reason =
      note === ''
        ? txMessageCatalog.format('tx.retried', { by })
        : txMessageCatalog.format('tx.retriedWithNote', { by, error: note })
    await this.#propose({ kind: 'resume', xid, reason, now: now() })
    phaseTwo.retryImmediately(xid)
    pump()
  }

  /** Ends a failing branch without a call. The rest of the transaction continues as decided. */
  async resolve({ xid, branchId, by, note }: ResolveRequest): Promise<void> {
    const { state, phaseTwo, now, pump } = this.#ports
    if (note.trim() === '') throw badOption('give the reason for resolving the branch, with --why')
    const transaction = this.#find(xid)
    const failingBranches = failingBranchesOf(transaction)
    if (failingBranches.length === 0) throw this.#noFailingBranchError(transaction)
    const branch = failingBranches.find((one) => displayIdOf(transaction, one) === branchId)
    if (branch === undefined) {
      throw refusal(
        `${xid} waits for branch ${displayIdOf(transaction, failingBranches[0]!)}, not ${branchId}`,
      )
    }
    const reason = txMessageCatalog.format('tx.resolved', { by, error: note })
    const outcome = buildResolution(transaction, branch, state.clip(reason))
    phaseTwo.suspend(xid)
    try {
      if (isFailed(transaction.status)) {
        await this.#propose({ kind: 'resume', xid, reason: '', now: now() })
      }
      const command = { kind: 'branchesEnded', outcomes: [outcome], now: now() } as const
      const { effects } = await this.#propose(command)
      if (effects.some(({ kind }) => kind === 'resolved')) return
      throw refusal(
        `branch ${branchId} answered meanwhile and was not resolved; check its status again`,
      )
    } finally {
      phaseTwo.unsuspend(xid)
      pump()
    }
  }

  /** @returns false if the transaction is open, so that nothing was erased. */
  async erase(xid: string, endedAt: number): Promise<boolean> {
    const now = Math.max(this.#ports.now(), endedAt)
    return (await this.#propose({ kind: 'erase', xid, now })).status === GlobalStatus.Finished
  }

  #find(xid: string): Transaction {
    const { state } = this.#ports
    const transaction = state.transactions.get(xid)
    if (transaction !== undefined) return transaction
    const end = state.endOf(xid)
    if (end === undefined) throw refusal(txMessageCatalog.format('tx.unknownTransaction', { xid }))
    throw refusal(`${xid} has ended already, as ${nameOf(GlobalStatus, end.status)}`)
  }

  #noFailingBranchError(transaction: Transaction): Error {
    const { xid, status } = transaction
    const [nextBranch] = nextBranches(transaction)
    const blockingTransaction = nextBranch && this.#ports.phaseTwo.order.findAhead(xid, nextBranch)
    return refusal(
      blockingTransaction === undefined
        ? `no branch of ${xid} has failed; its status is ${nameOf(GlobalStatus, status)}`
        : `${xid} only waits for ${blockingTransaction.xid}, which has the same order key; retry or resolve that one`,
    )
  }

  #propose(command: Command): Promise<CommandResult> {
    return new Promise((resolve, reject) => {
      this.#ports.propose(command, (error, result) => (result ? resolve(result) : reject(error)))
    })
  }
}

function refusal(message: string): Error {
  return txError('SETTEE_TX_REPAIR_REFUSED', message)
}
