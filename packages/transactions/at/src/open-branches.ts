/**
 * Reads from the undo logs of a database which rows its branches have changed, and derives their
 * global locks. A branch commits its rows and its undo log together, so whoever holds a row's lock
 * in the database sees the log of each branch that has changed the row.
 *
 * A log stays for a moment after its transaction has committed. Only the coordinator can tell such a
 * branch from an open one.
 */
import { anyValue, ConstraintLocks, type KeyValue } from './constraint-locks.ts'
import { needsOperator } from './dirty-report.ts'
import { lockIdsOf, type LockableRecords } from './lock-keys.ts'
import type { BranchKey, Row, StatementUndoLog, UndoValue } from './undo/undo-log.ts'

/** The database-specific operations. None of them takes or waits for a lock. */
export interface UndoSource<Session> {
  /**
   * Runs `work` on a connection that sees all commits so far.
   * @param caller the application's connection, whose snapshot may be older.
   */
  connect<Result>(caller: Session, work: (session: Session) => Promise<Result>): Promise<Result>
  /** The branches that have an undo log; none if the undo table does not exist. */
  list(session: Session, limit: number): Promise<readonly BranchKey[]>
  /**
   * The records of a branch; none if its log has been deleted.
   * @throws SETTEE_TX_BAD_UNDO_LOG.
   */
  read(session: Session, branch: BranchKey): Promise<readonly StatementUndoLog[]>
  /** @param name as an undo log has it. A Java client writes it as its statement did. */
  findTable(session: Session, name: string): Promise<LoggedTable | undefined>
}

/** How the locks of a table are derived from the values in an undo log. */
export interface LoggedTable {
  /** The table's name in lock keys. */
  readonly name: string
  readonly keyColumns: readonly string[]
  readonly lockTextsOf: (key: readonly UndoValue[]) => readonly (readonly string[])[]
  readonly constraints: readonly LoggedConstraint[]
}

export interface LoggedConstraint {
  readonly method: Exclude<keyof ConstraintLocks, 'records'>
  readonly key: string
  /** The stored columns on which its value depends. */
  readonly columns: readonly string[]
  /** Absent if only the database can compute the value. The lock then covers all values. */
  readonly keyValueOf?: ((values: readonly UndoValue[]) => KeyValue) | undefined
}

/** The tables that a statement may concern, if its rows are not known. They are named as in locks. */
export interface Reach {
  readonly changes: (tableName: string) => boolean
  /** Whether a foreign key may connect the table with one that the statement changes. */
  readonly isRelated: (tableName: string) => boolean
}

export const allTables: Reach = { changes: () => true, isRelated: () => true }

export interface OpenBranch {
  readonly xid: string
  /** Undefined if the log cannot be read. The branch may then have changed any row. */
  readonly changes: readonly TableLocks[] | undefined
}

interface TableLocks {
  readonly rows: LockableRecords
  readonly lockIds: ReadonlySet<string>
  /** Whether the undo depends on a value of a foreign key. */
  readonly hasReferences: boolean
}

/** With more undo logs than this, every row counts as changed. */
const maxBranches = 10_000

export class OpenBranches<Session> {
  readonly #source: UndoSource<Session>
  /** The branches of the last listing. The rows of a log never change. */
  #known = new Map<string, OpenBranch>()

  constructor(source: UndoSource<Session>) {
    this.#source = source
  }

  /** Whether the database has an undo log. It reads none. */
  async hasAny(caller: Session): Promise<boolean> {
    const source = this.#source
    return (await source.connect(caller, (session) => source.list(session, 1))).length > 0
  }

  list(caller: Session): Promise<readonly OpenBranch[]> {
    return this.#source.connect(caller, async (session) => {
      const keys = await this.#source.list(session, maxBranches + 1)
      if (keys.length > maxBranches) return [{ xid: keys[0]!.xid, changes: undefined }]
      const [earlier, current] = [this.#known, new Map<string, OpenBranch>()]
      for (const key of keys) {
        const id = `${key.xid} ${key.branchId}`
        current.set(id, earlier.get(id) ?? (await this.#read(session, key)))
      }
      this.#known = current
      return [...current.values()]
    })
  }

  async #read(session: Session, key: BranchKey): Promise<OpenBranch> {
    const { xid } = key
    const changes: TableLocks[] = []
    try {
      for (const record of await this.#source.read(session, key)) {
        const table = await this.#source.findTable(session, record.tableName)
        if (table === undefined) continue
        const locks = locksOf(table, record)
        if (locks === undefined) return { xid, changes: undefined }
        changes.push(locks)
      }
    } catch (error) {
      if (!needsOperator(error)) throw error
      return { xid, changes: undefined }
    }
    return { xid, changes }
  }
}

/** Whether the branch holds one of the locks, as far as its undo log tells. */
export function holdsAny({ changes }: OpenBranch, wanted: readonly LockableRecords[]): boolean {
  if (changes === undefined) return true
  const ids = wanted.flatMap((one) => [
    ...lockIdsOf(one),
    ...(one.use === undefined ? [] : lockIdsOf({ ...one, rows: [anyValue.row] })),
  ])
  return changes.some(({ lockIds }) => ids.some((id) => lockIds.has(id)))
}

export function isWithinReach({ changes }: OpenBranch, reach: Reach): boolean {
  const isReached = ({ rows: { tableName }, hasReferences }: TableLocks): boolean =>
    reach.changes(tableName) || (hasReferences && reach.isRelated(tableName))
  return changes?.some(isReached) ?? true
}

/** One row that stays locked as long as the branch is open; undefined if no row with a key is known. */
export function lockedRowOf({ changes }: OpenBranch): LockableRecords | undefined {
  const records = changes?.find(({ rows }) => rows.rows.length > 0)?.rows
  return records && { ...records, rows: records.rows.slice(0, 1) }
}

/** Undefined if an image lacks a column of the key. */
function locksOf(table: LoggedTable, record: StatementUndoLog): TableLocks | undefined {
  const [beforeRows, afterRows] = [record.beforeImage.rows, record.afterImage.rows]
  const keyed = []
  for (const row of table.keyColumns.length === 0 ? [] : [...beforeRows, ...afterRows]) {
    const key = valuesIn(row, table.keyColumns)
    if (key.includes(undefined)) return undefined
    keyed.push({ fields: [], lockTexts: table.lockTextsOf(key as UndoValue[]) })
  }
  const locks = new ConstraintLocks()
  let hasReferences = false
  for (const constraint of table.constraints) {
    for (let i = 0; i < Math.max(beforeRows.length, afterRows.length); i++) {
      const [before, after] = [beforeRows[i], afterRows[i]].map(
        (row) => row && valuesIn(row, constraint.columns),
      )
      if (JSON.stringify(before) === JSON.stringify(after)) continue
      const { method, key } = constraint
      locks[method](key, keyValueOf(constraint, before), keyValueOf(constraint, after))
      hasReferences ||=
        method === 'changeReference' ? !!before : method === 'changeParentKey' && !!after
    }
  }
  const rows = { tableName: table.name, rows: keyed }
  const held = [rows, ...locks.records.filter(({ use }) => use === 'hold')]
  return { rows, lockIds: new Set(held.flatMap(lockIdsOf)), hasReferences }
}

type Values = readonly (UndoValue | undefined)[]

/** The image of an UPDATE lacks the columns that stay the same. */
function valuesIn({ fields }: Row, columns: readonly string[]): Values {
  return columns.map((column) => {
    const field =
      fields.find(({ name }) => name === column) ??
      fields.find(({ name }) => name.toLowerCase() === column.toLowerCase())
    return field?.value
  })
}

function keyValueOf(constraint: LoggedConstraint, values: Values | undefined): KeyValue {
  if (values === undefined) return undefined
  if (constraint.keyValueOf === undefined || values.includes(undefined)) return anyValue.value
  return constraint.keyValueOf(values as UndoValue[])
}
