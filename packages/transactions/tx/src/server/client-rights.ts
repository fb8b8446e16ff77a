/**
 * Applies the access rules to one connection of the coordinator.
 *
 *     request                                 needs
 *     begin                                   `begin` for the transaction's name
 *     commit, rollback, report of a saga      the same, unless this caller has begun it
 *     register a branch                       `register` for the resource, and what its confirm needs
 *     report a branch, receive its phase two  `register`, unless this caller has registered it
 */
import { hash } from 'node:crypto'
import type { Access, AccessAction, Caller, SetteeError } from '@settee/kit/internal'
import { applicationOf, splitClientId, type Branch, type Transaction } from '../core/transaction.ts'
import { readRequiredRight } from '../protocol/denial.ts'
import type { BranchRegisterRequest } from '../protocol/index.ts'
import { lockHolderName } from '../protocol/transaction-name.ts'

/** The hash of the caller that began each transaction. A new leader knows only the rules. */
const starters = new WeakMap<Transaction, string>()

/** Each `check` method returns SETTEE_ACCESS_DENIED, or undefined if the client may proceed. */
export class ClientRights {
  /** See {@link splitClientId}. */
  readonly callerHash: string
  readonly #access: Access
  readonly #caller: Caller | undefined

  constructor(access: Access, caller: Caller | undefined) {
    this.#access = access
    this.#caller = caller
    this.callerHash = caller ? hash('sha256', caller.name, 'base64url').slice(0, 16) : ''
  }

  get restrictsResources(): boolean {
    return this.#access.isEnforced?.('register') ?? true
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

  checkRegistration(
    { resourceId, applicationData }: BranchRegisterRequest,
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
    return this.#hasRegistered(branch) ? undefined : this.checkResource(branch.resourceId)
  }

  #hasRegistered(branch: Pick<Branch, 'clientId'>): boolean {
    if (branch.clientId === '') return false
    const { callerHash } = splitClientId(branch.clientId)
    if (callerHash === this.callerHash) return true
    // The application has got its identity since, or a coordinator of release 0.2.0 has the record.
    return callerHash === '' && this.#caller?.name === applicationOf(branch)
  }

  #check(action: AccessAction, resource: string): SetteeError | undefined {
    return this.#access.permission(action, resource).check(this.#caller)
  }
}

/** Omits the business key, and the parameter types that Seata adds to the name of a method. */
function ruleNameOf(transactionName: string): string {
  // The key is the user's text, and may contain brackets itself.
  const keyAt = transactionName.endsWith(']') ? transactionName.indexOf(' [') : -1
  const name = keyAt > 0 ? transactionName.slice(0, keyAt) : transactionName
  return name.replace(/(?<=[\w$])\([\w$.;<>?[\], ]*\)$/, '')
}
