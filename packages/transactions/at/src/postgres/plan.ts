/** What to do with a statement inside a global transaction. */
import { quoteIdentifier, type TransactionPlan } from '@settee/drivers/internal/postgres'
import type { RangeVar } from '@settee/sql/internal/postgres'
import type { Source } from '../reads/statement-reads.ts'
import type { FunctionCall } from './function-calls.ts'

export type Plan = SinglePlan | ManyPlan

/** What to do with one statement. */
export type SinglePlan = ChangePlan | TransactionPlan | PassPlan

interface Reading {
  /** The tables that it names; absent if there are none. */
  readonly sources?: readonly Source[] | undefined
}

/** A statement that runs unchanged. It changes no rows, unless a function that it calls does. */
export interface PassPlan extends Reading {
  readonly kind: 'PASS'
  readonly calls: readonly FunctionCall[]
  /** True if its query runs while the rows are fetched, where AT mode cannot watch it. */
  readonly isStreamed?: boolean
  /** For SET ROLE and SET CONSTRAINTS. */
  readonly sets?: 'role' | 'constraints'
}

/** A statement that runs unchanged and may write. Only capture triggers can record its rows. */
export interface OpaquePlan extends Reading {
  readonly kind: 'OPAQUE'
  readonly calls: readonly FunctionCall[]
  /** Creates the error for a database without them. If it is absent, only a write is an error. */
  readonly refusal?: () => Error
  /**
   * Set outside of global transactions for what they would refuse: one `statement`, or a `text` that
   * may also begin or end a transaction.
   */
  readonly isUnplanned?: 'statement' | 'text'
}

/** Statements whose rows are recorded, or checked for global locks. */
export type ChangePlan = WritePlan | WithPlan | LockPlan | OpaquePlan

/** The rows of a table that a statement may change, and how. */
export interface Target {
  readonly relation: Relation
  /** UPSERT is INSERT … ON CONFLICT DO UPDATE. */
  readonly verb: 'INSERT' | 'UPDATE' | 'DELETE' | 'UPSERT' | 'MERGE'
  /** The columns that the statement sets in existing rows. */
  readonly columns: readonly string[]
  /**
   * The assigned columns that may keep their value, as in `id = $1`. Only the images show whether
   * the value has changed.
   */
  readonly possiblyUnchanged: readonly string[]
  /** Whether it may delete rows. */
  readonly deletes: boolean
  /** The states of each row that the statement's RETURNING provides. */
  readonly image: ImageForm
}

/**
 * The row states that RETURNING provides. `after` and `before`: only the named state. `both`: old.*
 * and new.*, in PostgreSQL 18 and later. `touched`: whether the row existed before, and its new
 * state.
 */
export type ImageForm = 'after' | 'before' | 'both' | 'touched'

/** Whether the before image is the `old` of an UPDATE, which `Table.mayReturnStaleOld` rules out. */
export function readsOldOfUpdate({ verb, image }: Target): boolean {
  return verb === 'UPDATE' && image === 'both'
}

interface HasFallback {
  /** The plan for servers whose RETURNING has no `old`. Set if a target {@link readsOldOfUpdate}. */
  readonly withoutOld?: () => ChangePlan
}

interface Preparable {
  /** The columns by which it finds its row; undefined if it is never prepared (preparable.ts). */
  readonly lookupColumns?: readonly string[] | undefined
}

/** A statement that changes one table, spliced so that it returns the image too. */
export interface WritePlan extends Target, HasFallback, Preparable, Reading {
  readonly kind: 'WRITE'
  readonly calls: readonly FunctionCall[]
  readonly text: string
  /** How to read the rows before an UPDATE, on servers whose RETURNING does not support old.*. */
  readonly pin: BeforeImagePlan | undefined
  /** Set if the statement may name one row, so that it can take the global lock first. */
  readonly keyed?: KeyedForm | undefined
}

export type Constant = { readonly parameter: number } | { readonly literal: unknown }

/** The parts of `head body WHERE condition RETURNING returning`. The body starts with the table. */
export interface KeyedForm {
  readonly head: string
  readonly body: string
  readonly condition: string
  readonly returning: readonly string[]
  readonly alias: string
  readonly parameterCount: number
  /** What the row's columns equal, by name. For an INSERT that names no columns, by index. */
  readonly constants: ReadonlyMap<string | number, Constant | undefined>
}

export interface BeforeImagePlan {
  readonly imageText: string
  /** Numbers of the statement's parameters that {@link imageText} uses, in its order. */
  readonly imageParameters: readonly number[]
  /** The number of the last parameter, which receives the ctids of the rows. */
  readonly parameter: number
  /**
   * The same row lock that the UPDATE takes, so that foreign key checks on the rows are not
   * blocked.
   */
  readonly lock: string
}

/** A statement with WITH clauses that write. */
export interface WithPlan extends HasFallback, Reading {
  readonly kind: 'WITH'
  readonly calls: readonly FunctionCall[]
  /** In the order of the SQL text. The main statement is last, if it writes. */
  readonly targets: readonly Target[]
  /** The command of the main statement, as the driver reports it. */
  readonly command: 'SELECT' | 'INSERT' | 'UPDATE' | 'DELETE' | 'MERGE'
  /** Whether the main statement returns columns. */
  readonly returnsColumns: boolean
  /**
   * Builds the SQL. `columns` has the column names of each table, in the order of {@link targets}.
   */
  buildText(columns: readonly (readonly string[])[]): string
}

export interface LockPlan extends Preparable, Reading {
  readonly kind: 'LOCK'
  readonly relations: readonly Relation[]
  readonly calls: readonly FunctionCall[]
  readonly text: string
  /** True for NOWAIT: the statement does not wait for a global lock either. */
  readonly isNoWait: boolean
}

/** Several statements in one string, each with its plan. */
export interface ManyPlan {
  readonly kind: 'MANY'
  readonly statements: readonly { readonly text: string; readonly plan: SinglePlan }[]
}

export interface Relation {
  readonly schema: string | undefined
  readonly name: string
}

export function relationOf(target: RangeVar): Relation {
  return { schema: target.schemaname, name: target.relname! }
}

/** The table's name as SQL. */
export function referenceOf({ schema, name }: Relation): string {
  const table = quoteIdentifier(name)
  return schema === undefined ? table : `${quoteIdentifier(schema)}.${table}`
}

/** The name that the statement's expressions use for the table. */
export function aliasOf(target: RangeVar): string {
  return quoteIdentifier(target.alias?.aliasname ?? target.relname!)
}

export function isChangePlan(plan: Plan): plan is ChangePlan {
  return (
    plan.kind === 'WRITE' || plan.kind === 'WITH' || plan.kind === 'LOCK' || plan.kind === 'OPAQUE'
  )
}

export function isTransactionPlan(plan: Plan): plan is TransactionPlan {
  return !isChangePlan(plan) && plan.kind !== 'PASS' && plan.kind !== 'MANY'
}

export function plansOf(plan: Plan): readonly SinglePlan[] {
  return plan.kind === 'MANY' ? plan.statements.map((one) => one.plan) : [plan]
}

export function targetsOf(plan: ChangePlan): readonly Target[] {
  return plan.kind === 'WRITE' ? [plan] : plan.kind === 'WITH' ? plan.targets : []
}

/** The tables that a statement is known to change or lock. */
export function relationsOf(plan: ChangePlan): readonly Relation[] {
  return plan.kind === 'LOCK' ? plan.relations : targetsOf(plan).map(({ relation }) => relation)
}
