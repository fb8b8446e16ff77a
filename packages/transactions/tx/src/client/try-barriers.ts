/**
 * Tells an empty rollback from a cancel whose try ran before a deployment added or renamed a barrier.
 * Neither finds a record. A branch is registered before its try, so it stores a hash of the action's
 * code and the barrier names that earlier tries of the process have used.
 */
import { hash } from 'node:crypto'
import { badOption } from '../errors.ts'

/** Seata and older releases ignore a field with this prefix. @format */
const fieldName = 'sys::barriers'
const maxNames = 16
const maxNameLength = 100

interface ActionCode {
  readonly name: string
  readonly try: object
  readonly cancel: object
}

export class TryBarriers {
  readonly #actionName: string
  readonly #codeHash: string
  readonly #names = new Set<string>()
  /** For the context of a new branch: the hash, and then the names. An unnamed call has ''. */
  field: Readonly<Record<string, readonly string[]>>

  constructor(action: ActionCode) {
    const texts = [action.try, action.cancel].map((one) => Function.prototype.toString.call(one))
    this.#actionName = action.name
    this.#codeHash = hash('sha256', texts.join('\n'), 'base64url').slice(0, 8)
    this.field = { [fieldName]: [this.#codeHash] }
  }

  noteTry(names: readonly string[]): void {
    for (const name of names) {
      if (this.#names.has(name) || this.#names.size >= maxNames || name.length > maxNameLength)
        continue
      this.#names.add(name)
      this.field = { [fieldName]: [this.#codeHash, ...this.#names] }
    }
  }

  /**
   * Called when the barrier of a cancel has found no record of its try.
   * @throws SETTEE_TX_BAD_OPTION if the try may have reserved without that record.
   */
  checkEmptyRollback(fields: Readonly<Record<string, unknown>>, name: string): 'skip' {
    const stored = fields[fieldName]
    if (!Array.isArray(stored) || stored[0] === this.#codeHash || stored.includes(name, 1))
      return 'skip'
    const barrier = name === '' ? 'barrier' : `barrier "${name}"`
    throw badOption(
      `the cancel of "${this.#actionName}" found no record in its ${barrier}, but the try ran in ` +
        'other code, which may have reserved without it; run a process with the earlier code until ' +
        'the branch has ended, or release the reservation yourself and run `settee tx resolve`',
    )
  }
}
