/**
 * Tells a write outside of global transactions whether it would break the rollback of a branch. The
 * coordinator knows that best. While it is away, the undo logs in the database decide.
 */
import type { Conflict } from '@settee/drivers/internal'
import { messageOf, type Timer } from '@settee/kit/internal'
import { txError } from '@settee/tx/internal/resource'
import { outsideHolderXid, type LockEnvironment, type PolledConflict } from './global-lock.ts'
import { describeLockKeys, lockKeysOf, type LockableRecords } from './lock-keys.ts'
import {
  holdsAny,
  isWithinReach,
  lockedRowOf,
  OpenBranches,
  type OpenBranch,
  type Reach,
  type UndoSource,
} from './open-branches.ts'

/** After this long without an answer of the coordinator, the undo logs are read; in ms. */
const promptAnswerMs = 200
/** The further wait for the coordinator if an undo log has the row, because it may be committed. */
const lateAnswerMs = 1000
/** How long the database's stamp is reused, in ms. */
const stampTtlMs = 60_000
/** Maximum number of rows in one lock query to the coordinator, whose frames have a size limit. */
const rowsPerLockQuery = 5000

const defaultRemedy =
  'try again after that transaction has ended, or use a plain INSERT, UPDATE or DELETE, which waits only for its own rows'

/** A statement whose rows are not known. */
export interface UnknownRows {
  readonly reach: Reach
  /** Why they are not known: a refusal, or a text. */
  readonly reason: unknown
  readonly remedy?: string
}

export class OutsideLocks<Session> {
  readonly branches: OpenBranches<Session>
  /** Identifies the database, so that its locks count under any resource id. Default: none. */
  readStamp: ((session: Session) => string | Promise<string>) | undefined
  readonly #environment: LockEnvironment
  #stamp: { readonly value: string | undefined; readonly expiresMs: number } | undefined
  /** The lock queries that the coordinator has not answered promptly, and that are still pending. */
  #overdueCount = 0

  constructor(environment: LockEnvironment, source: UndoSource<Session>) {
    this.#environment = environment
    this.branches = new OpenBranches(source)
  }

  /**
   * Whether a global transaction holds one of the rows. The result stays valid while the caller
   * holds their row locks, because no branch can change the rows then.
   */
  async findHeld(
    session: Session,
    tables: readonly LockableRecords[],
  ): Promise<Conflict | PolledConflict | undefined> {
    // A write outside of global transactions is never undone, so it holds no constraint locks.
    const checkedTables = tables.filter(({ use }) => use === undefined || use === 'await')
    for (const batch of splitIntoQueries(checkedTables)) {
      const state = await this.#stateOf(session, batch)
      if (state === 'free') continue
      const lockKeys = lockKeysOf(batch)
      const { resourceId } = this.#environment
      const away = state === 'logged' ? ', and the coordinator cannot be reached to end it' : ''
      const error = txError(
        'SETTEE_TX_LOCK_CONFLICT',
        `a global transaction holds a row of ${describeLockKeys(lockKeys)} in ${resourceId}${away}, ` +
          'so the statement has changed nothing; try again after that transaction has ended',
        { details: { resourceId } },
      )
      if (state === 'held') return { error, lockKeys, isRead: true }
      const isFree = async (): Promise<boolean> => (await this.#stateOf(session, batch)) === 'free'
      return { error, lockKeys, isRead: true, isFree }
    }
    return undefined
  }

  /**
   * Whether an open branch has changed a table that a statement with unknown rows may concern.
   * @param describe is called only if the database has undo logs.
   */
  async findAffected(
    session: Session,
    describe: () => UnknownRows | Promise<UnknownRows>,
  ): Promise<Conflict | PolledConflict | undefined> {
    const branches = await this.#listOthers(session)
    if (branches.length === 0) return undefined
    const unknownRows = await describe()
    const affected = branches.filter((branch) => isWithinReach(branch, unknownRows.reach))
    const rows = affected.map(lockedRowOf)
    const keyless = affected.find((_, i) => rows[i] === undefined)
    if (keyless !== undefined) {
      const isFree = async (): Promise<boolean> =>
        !(await this.#listOthers(session)).some(({ xid }) => xid === keyless.xid)
      return { error: this.#unknownRowsError(unknownRows), lockKeys: '', isRead: true, isFree }
    }
    const conflict = await this.findHeld(session, rows as LockableRecords[])
    return conflict && { ...conflict, error: this.#unknownRowsError(unknownRows) }
  }

  async #listOthers(session: Session): Promise<readonly OpenBranch[]> {
    const ownXid = outsideHolderXid()
    return (await this.branches.list(session)).filter(({ xid }) => xid !== ownXid)
  }

  #unknownRowsError({ reason, remedy = defaultRemedy }: UnknownRows): Conflict['error'] {
    // Drops the remedy of a refusal, and the parser's excerpt, which may contain values.
    const text = messageOf(reason)
      .replace(' was refused inside a global transaction', '')
      .replace(/(?:;| \().*/s, '')
    const { resourceId } = this.#environment
    return txError(
      'SETTEE_TX_LOCK_CONFLICT',
      `a statement may change rows that a global transaction holds in ${resourceId}, and cannot be ` +
        `checked row by row (${text}). It has changed nothing; ${remedy}`,
      { details: { resourceId } },
    )
  }

  /** `logged` means that the coordinator is away, and that an undo log has one of the rows. */
  async #stateOf(
    session: Session,
    rows: readonly LockableRecords[],
  ): Promise<'free' | 'held' | 'logged'> {
    const { port, resourceId, clock } = this.#environment
    if (this.#stamp === undefined || this.#stamp.expiresMs < clock.monotonic())
      this.#stamp = {
        value: await this.readStamp?.(session),
        expiresMs: clock.monotonic() + stampTtlMs,
      }
    const stamp = this.#stamp.value
    const ask = (): Promise<boolean | undefined> =>
      port
        .isLockable(outsideHolderXid(), resourceId, lockKeysOf(rows), stamp)
        .catch(() => undefined)
    const answer = this.#overdueCount === 0 ? ask() : undefined
    let isLockable = answer && (await this.#within(promptAnswerMs, answer))
    if (isLockable === undefined) {
      if (answer !== undefined) {
        this.#overdueCount++
        void answer.then(() => this.#overdueCount--)
      }
      if (!(await this.#listOthers(session)).some((one) => holdsAny(one, rows))) return 'free'
      isLockable = await this.#within(lateAnswerMs, answer ?? ask())
    }
    return isLockable === undefined ? 'logged' : isLockable ? 'free' : 'held'
  }

  #within<Value>(limitMs: number, answer: Promise<Value>): Promise<Value | undefined> {
    let timer: Timer
    return new Promise<Value | undefined>((resolve) => {
      timer = this.#environment.clock.after(limitMs, () => resolve(undefined))
      void answer.then(resolve)
    }).finally(() => timer.cancel())
  }
}

function* splitIntoQueries(tables: readonly LockableRecords[]): Generator<LockableRecords[]> {
  let batch: LockableRecords[] = []
  let rowCount = 0
  for (const table of tables) {
    for (let from = 0; from < table.rows.length; from += rowsPerLockQuery) {
      const rows = table.rows.slice(from, from + rowsPerLockQuery)
      if (rowCount + rows.length > rowsPerLockQuery) {
        yield batch
        batch = []
        rowCount = 0
      }
      batch.push({ ...table, rows })
      rowCount += rows.length
    }
  }
  if (rowCount > 0) yield batch
}
