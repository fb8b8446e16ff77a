/** Applies the access rules to state, locks and sequences, by their stored names. */
import type { Access, AccessAction, Caller } from '@settee/kit/internal'
import type { Change } from '../core/commands.ts'

/** The rights of one client. Its methods throw SETTEE_ACCESS_DENIED. */
export class StateRights {
  readonly #access: Access
  readonly #caller: Caller | undefined

  constructor(access: Access, caller: Caller | undefined) {
    this.#access = access
    this.#caller = caller
  }

  requireRead(keys: readonly string[]): void {
    for (const key of keys) this.#require('readState', key)
  }

  /** Renewing and releasing a lock need the right too, because the name of an owner is no secret. */
  requireChange(change: Change): void {
    if (change.kind === 'write') {
      for (const { key } of change.operations) this.#require('writeState', key)
    } else if (change.kind !== 'tick') {
      this.#require(change.kind === 'reserve' ? 'next' : 'acquire', change.name)
    }
  }

  #require(action: AccessAction, name: string): void {
    const denial = this.#access.permission(action, name).check(this.#caller)
    if (denial !== undefined) throw denial
  }
}
