/**
 * Applies the access rules to one connection of the coordinator.
 *
 *     request                                 needs
 *     begin                                   `begin` for the transaction's name
 *     commit, rollback, report of a saga      the same, unless this caller has begun it
 *     register a branch                       `register` for the resource, and what its confirm needs
 *     report a branch, receive its phase two  `register`, unless this caller has registered it
 *     pause the commits on shards             `register` for the resource of each shard
 *
 * The confirm of a message or job acts with the rights of the process that runs it. So such a branch
 * stays with the caller that has registered it, unless a rule for its resource names others.
 */
import { hash } from 'node:crypto'
import {
  SetteeError,
  type InternalAccess,
  type AccessAction,
  type Caller,
} from '@settee/kit/internal'
import type { CoordinatorState } from '../core/state.ts'
import { applicationOf, splitClientId, type Branch, type Transaction } from '../core/transaction.ts'
import { unmarkXid } from '../protocol/carried.ts'
import { readRequiredRight } from '../protocol/denial.ts'
import { GlobalStatus, MessageType } from '../protocol/index.ts'
import type { BranchRegisterRequest, RequestMessage } from '../protocol/index.ts'
import { decodeReservation } from '../protocol/reservation.ts'
import { shardResourceId, type PauseRequest } from '../protocol/snapshot.ts'
import { lockHolderName } from '../protocol/transaction-name.ts'

/** The hash of the caller that began each transaction. A new leader knows only the rules. */
const starters = new WeakMap<Transaction, string>()

export function noteStarter(transaction: Transaction, callerHash: string): void {
  starters.set(transaction, callerHash)
}

/** Each `check` method returns SETTEE_ACCESS_DENIED, or undefined if the client may proceed. */
export class ClientRights {
  /** See {@link splitClientId}. */
  readonly callerHash: string
  readonly #access: InternalAccess
  readonly #caller: Caller | undefined

  constructor(access: InternalAccess, caller: Caller | undefined) {
    this.#access = access
    this.#caller = caller
    this.callerHash = caller ? hash('sha256', caller.name, 'base64url').slice(0, 16) : ''
  }

  get hasOwnToken(): boolean {
    return this.#caller?.verifiedBy === 'token'
  }

  get restrictsResources(): boolean {
    return this.#isEnforced('register')
  }

  /** Whether a report can be refused, depending on its branch. */
  get restrictsReports(): boolean {
    return this.restrictsResources || this.#isEnforced('send') || this.#isEnforced('enqueue')
  }

  /** Whether the branches of this resource stay with the caller that has registered them. */
  isBoundToCaller(resourceId: string): boolean {
    const action = confirmActionOf(resourceId)
    if (action === undefined || !this.#isEnforced(action)) return false
    return this.#access.hasOwnRule?.('register', resourceId) === false
  }

  /** A write that waits for a global lock begins a transaction that its user has not asked for. */
  checkBegin(name: string): SetteeError | undefined {
    return name === lockHolderName ? undefined : this.#check('begin', ruleNameOf(name))
  }

  noteBegin(transaction: Transaction | undefined): void {
    if (transaction !== undefined) starters.set(transaction, this.callerHash)
  }

  checkEnd(transaction: Transaction): SetteeError | undefined {
    if (starters.get(transaction) === this.callerHash) return undefined
    return this.#check('begin', ruleNameOf(transaction.name))
  }

  checkResource(resourceId: string): SetteeError | undefined {
    return this.#check('register', resourceId)
  }

  checkPause({ ruleSet, shards }: PauseRequest): SetteeError | undefined {
    const denials = shards.values().map((one) => this.checkResource(shardResourceId(ruleSet, one)))
    return denials.find((denial) => denial !== undefined)
  }

  checkRegistration(
    { resourceId, applicationData }: Pick<BranchRegisterRequest, 'resourceId' | 'applicationData'>,
    transaction: Transaction | undefined,
  ): SetteeError | undefined {
    const right = readRequiredRight(applicationData)
    // Anybody may begin a lock holder, so it must not serve as a transaction for other services.
    const isLockHolder = transaction?.name === lockHolderName
    return (
      (right && this.#check(...right)) ??
      this.checkResource(resourceId) ??
      (isLockHolder ? this.checkEnd(transaction) : undefined)
    )
  }

  /** Whoever has registered a branch keeps its rights to it, so that it can always be ended. */
  checkBranch(branch: Pick<Branch, 'resourceId' | 'clientId'>): SetteeError | undefined {
    const { resourceId } = branch
    if (this.#hasRegistered(branch)) return undefined
    if (!this.isBoundToCaller(resourceId)) return this.checkResource(resourceId)
    const message = `this branch of "${resourceId}" belongs to the service that has registered it; to share it, add a rule for that resource`
    return new SetteeError('SETTEE_ACCESS_DENIED', false, message)
  }

  #hasRegistered(branch: Pick<Branch, 'clientId'>): boolean {
    if (branch.clientId === '') return false
    const { callerHash } = splitClientId(branch.clientId)
    if (callerHash === this.callerHash) return true
    // The application has got its identity since, or a coordinator of release 0.2.0 has the record.
    return callerHash === '' && this.#caller?.name === applicationOf(branch)
  }

  #isEnforced(action: AccessAction): boolean {
    return this.#access.isEnforced?.(action) ?? true
  }

  #check(action: AccessAction, resource: string): SetteeError | undefined {
    return this.#access.permission(action, resource).check(this.#caller)
  }
}

/** Checks a request before it is served. Reports of branches are checked later. */
export function findDenial(
  rights: ClientRights,
  { transactions }: CoordinatorState,
  message: RequestMessage,
): SetteeError | undefined {
  switch (message.type) {
    case MessageType.GlobalBegin:
      return rights.checkBegin(decodeReservation(message)?.name ?? message.transactionName)
    case MessageType.BranchRegister:
      return rights.checkRegistration(
        message,
        transactions.get(unmarkXid(message.xid) ?? message.xid),
      )
    case MessageType.GlobalCommit:
    case MessageType.GlobalRollback: {
      // After the decision these requests only ask for the outcome.
      const transaction = transactions.get(unmarkXid(message.xid) ?? message.xid)
      const isOpen = transaction?.status === GlobalStatus.Begin
      return isOpen ? rights.checkEnd(transaction) : undefined
    }
    case MessageType.GlobalReport: {
      const transaction = transactions.get(message.xid)
      return transaction && rights.checkEnd(transaction)
    }
    default:
      return undefined
  }
}

function confirmActionOf(resourceId: string): AccessAction | undefined {
  if (resourceId.startsWith('mq:')) return 'send'
  return resourceId.startsWith('job:') ? 'enqueue' : undefined
}

/** Omits the business key, and the parameter types that Seata adds to the name of a method. */
function ruleNameOf(transactionName: string): string {
  // The key is the user's text, and may contain brackets itself.
  const keyAt = transactionName.endsWith(']') ? transactionName.indexOf(' [') : -1
  const name = keyAt > 0 ? transactionName.slice(0, keyAt) : transactionName
  return name.endsWith(')') ? name.replace(/(?<=[\w$])\([\w$.;<>?[\], ]*\)$/, '') : name
}
