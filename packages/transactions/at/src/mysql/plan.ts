/** What to do with a statement inside a global transaction. */
import type { TransactionStatement } from '@settee/sql/internal/mysql'
import type { Source } from '../reads/statement-reads.ts'
import type { NamedCall } from './expressions.ts'
import type { Equalities } from './named-keys.ts'
import type { Fragment } from './sql-fragment.ts'

export type Plan = PassPlan | TransactionPlan | AutocommitPlan | ChangePlan
export type ChangePlan = UpdatePlan | DeletePlan | InsertPlan | LockPlan

interface PlanBase {
  /** The unchanged statement. */
  readonly text: Fragment
  /** The functions that the statement calls and that may be stored functions. */
  readonly calls: readonly NamedCall[]
  /** Its calls and its tables, through which it may run stored functions; absent if it has none. */
  readonly names?: readonly NamedCall[]
  /** The tables that it names; absent if there are none. */
  readonly sources?: readonly Source[]
}

/** A statement that changes no rows and runs unchanged. */
export interface PassPlan extends PlanBase {
  readonly kind: 'PASS'
  /**
   * The construct in the statement that reports on the previous statement, such as `ROW_COUNT()`;
   * undefined if there is none.
   */
  readonly question: string | undefined
}

export interface TransactionPlan extends PlanBase {
  readonly kind: 'TRANSACTION'
  readonly action: TransactionStatement['action']
  readonly savepoint: string
}

/** SET autocommit, which begins and ends transactions. */
export interface AutocommitPlan extends PlanBase {
  readonly kind: 'AUTOCOMMIT'
  readonly isOn: boolean
}

/** A table as a statement names it. */
export interface NamedTableUse {
  readonly schema: string | undefined
  readonly name: string
  /** The name that expressions use for the table. */
  readonly alias: string
}

/** The target of an assignment: `a`, `t.a` or `db.t.a`. */
export interface ColumnName {
  readonly table: string | undefined
  readonly name: string
}

/** How to find the rows that a statement is going to change. */
export interface RowSource {
  /** The WITH clause, which the image query needs too. */
  readonly with: Fragment
  /** The table references. */
  readonly from: Fragment
  /** WHERE, ORDER BY and LIMIT. Subqueries lock the rows that they read, as they do in a change. */
  readonly tail: Fragment
  readonly hasLimit: boolean
  readonly hasOrder: boolean
  /** The clause that locks the rows. */
  readonly lock: string
}

interface RowChangePlan extends PlanBase {
  /** All tables of the statement, except derived tables. */
  readonly tables: readonly NamedTableUse[]
  readonly isMultiTable: boolean
  readonly rows: RowSource
  /** The statement up to its WHERE. */
  readonly head: Fragment
  /** The condition alone; empty when there is none. */
  readonly condition: Fragment
  /** ORDER BY, and RETURNING of a DELETE. */
  readonly order: Fragment
}

export interface UpdatePlan extends RowChangePlan {
  readonly kind: 'UPDATE'
  readonly columns: readonly ColumnName[]
  /** Undefined for a statement with joins, subqueries or side effects. */
  readonly equalities?: Equalities | undefined
  /**
   * The expression assigned to the column at this index; undefined if a SELECT cannot safely
   * evaluate it.
   */
  readonly assignedAt: (index: number) => Fragment | undefined
  /**
   * The expression that gives the new value of the named column when a SELECT evaluates it on the
   * old row; undefined if the statement has none.
   */
  readonly finalValueOf: (column: string) => Fragment | undefined
}

export interface DeletePlan extends RowChangePlan {
  readonly kind: 'DELETE'
  /** The tables whose rows are deleted. */
  readonly targets: readonly NamedTableUse[]
}

/** A value of a row that is inserted. */
export interface InsertValue {
  readonly kind: 'default' | 'null' | 'constant' | 'expression'
  readonly text: Fragment
  /** The index of the parameter; undefined if the value is not a parameter. */
  readonly parameter: number | undefined
  readonly namesColumns: boolean
}

export type InsertRows =
  | { readonly kind: 'rows'; readonly rows: readonly (readonly InsertValue[])[] }
  /** The source query, with share locks on the rows that it reads. */
  | { readonly kind: 'query'; readonly query: Fragment }

export interface InsertPlan extends PlanBase {
  readonly kind: 'INSERT'
  readonly table: NamedTableUse
  readonly isReplace: boolean
  readonly isIgnore: boolean
  /** Undefined if the statement has no column list, which means all columns of the table. */
  readonly columns: readonly string[] | undefined
  readonly source: InsertRows
  /**
   * The columns that ON DUPLICATE KEY UPDATE sets; undefined if the statement has no such clause.
   */
  readonly onDuplicate: readonly DuplicateAssignment[] | undefined
  /** Returns the statement with the given values replaced. */
  readonly rewrite: (values: ReadonlyMap<InsertValue, Fragment>) => Fragment
}

export interface DuplicateAssignment extends ColumnName {
  /** True for `id = id` and `id = LAST_INSERT_ID(id)`, which leave the column unchanged. */
  readonly isSame: boolean
  /**
   * True for `id = VALUES(id)` and for a constant in a one-row statement. Such an assignment
   * usually leaves the column unchanged.
   */
  readonly mayBeSame: boolean
}

/** SELECT … FOR UPDATE: the global locks of its rows are checked. */
export interface LockPlan extends PlanBase {
  readonly kind: 'LOCK'
  /** The tables whose rows it locks. */
  readonly tables: readonly NamedTableUse[]
  /** Returns the statement with extra columns appended to its select list. */
  readonly rewrite: (columns: string) => Fragment
}
