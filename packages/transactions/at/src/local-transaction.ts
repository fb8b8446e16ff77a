/**
 * The changes and savepoints of a local transaction inside a global transaction. This class does no
 * I/O: the connection calls it after the server has run a statement.
 */
import type { Conflict, Outcome } from '@settee/drivers/internal'
import { changedRows } from './branch.ts'
import { ExpectedEnd } from './expected-end.ts'
import { lockKeysOf } from './lock-keys.ts'
import { LocalReads } from './reads/local-reads.ts'
import { SideEffects } from './side-effects.ts'
import type { StatementUndoLog } from './undo/undo-log.ts'

interface Savepoint {
  readonly name: string
  readonly statementCount: number
  readonly sideEffects: SideEffects
}

export class LocalTransaction {
  readonly xid: string
  readonly reads: LocalReads
  readonly expectedEnd: ExpectedEnd = new ExpectedEnd()
  readonly #sideEffects = new SideEffects()
  /**
   * The error after which the transaction can only be rolled back. The server may be unaware of it.
   */
  failure: Error | undefined
  /** The global lock conflict that made the transaction fail. */
  conflict: Conflict | undefined
  #statements: StatementUndoLog[] = []
  #savepoints: Savepoint[] = []

  /** @param beganMs the time on the monotonic clock. */
  constructor(xid: string, beganMs: number) {
    this.xid = xid
    this.reads = new LocalReads(beganMs, (index) => ({
      lockKeys: this.#lockKeysFrom(index),
      nextIndex: this.#statements.length,
    }))
  }

  /** The undo records, in execution order. */
  get statements(): readonly StatementUndoLog[] {
    return this.#statements
  }

  add(statements: readonly StatementUndoLog[]): void {
    this.#statements.push(...statements)
  }

  /** Call it after a statement within the application's own BEGIN has succeeded. */
  expectEnd(): void {
    if (this.#statements.length > 0) this.expectedEnd.expect()
    else this.expectedEnd.cancel()
  }

  savepoint(name: string): void {
    this.#savepoints.push({
      name,
      statementCount: this.#statements.length,
      sideEffects: new SideEffects(),
    })
  }

  /**
   * Records ROLLBACK TO: drops the changes after the latest savepoint of this name. The savepoint
   * itself is kept.
   */
  rollbackTo(name: string): void {
    const index = this.#savepoints.findLastIndex((savepoint) => savepoint.name === name)
    if (index === -1) return
    const { statementCount, sideEffects } = this.#savepoints[index]!
    if (this.failure !== undefined || this.#statements.length > statementCount)
      sideEffects.doom(this.failure)
    this.reads.noteUndone(() => this.#lockKeysFrom(statementCount))
    this.#statements.length = statementCount
    this.#savepoints.length = index
    this.savepoint(name)
    this.reads.forgetChangedRows()
    this.failure = undefined
    this.conflict = undefined
    this.expectEnd()
  }

  /** Call it when the application's transaction ends without a commit. */
  noteRolledBack(): void {
    this.expectedEnd.cancel()
    if (this.conflict !== undefined) this.reads.noteConflict(this.conflict)
    else this.reads.noteUndone(() => this.#lockKeysFrom(0))
    // Some ORMs end a transaction that has only read with ROLLBACK.
    if (this.failure !== undefined || this.#statements.length > 0)
      this.#sideEffects.doom(this.failure)
  }

  /** Commits with `commit`, and keeps the global transaction right if that fails. */
  async end<Result>(commit: () => Promise<Outcome<Result>>): Promise<Outcome<Result>> {
    this.expectedEnd.cancel()
    this.#sideEffects.close()
    try {
      const outcome = await commit()
      if ('result' in outcome) return outcome
      this.conflict = outcome.conflict
      this.failure = outcome.conflict.error
      this.noteRolledBack()
      return outcome
    } catch (error) {
      this.failure = error as Error
      this.noteRolledBack()
      throw error
    }
  }

  #lockKeysFrom(index: number): string {
    return lockKeysOf(this.#statements.slice(index).map(changedRows))
  }

  /** Records RELEASE: drops the latest savepoint of this name and all later savepoints. */
  release(name: string): void {
    const index = this.#savepoints.findLastIndex((savepoint) => savepoint.name === name)
    if (index !== -1) this.#savepoints.length = index
  }
}
