/**
 * Types and builders for the catalog of SQL forms, from which both the tests and
 * docs/reference/sql-support.md are generated. A form has a cell for each dialect: its statements and their
 * expected outcome.
 */
import { captureRemedy } from '../postgres/capture/names.ts'

/**
 * One statement, or a batch of the `mariadb` driver, which is one SQL text with many rows of
 * values.
 */
export type Step =
  | string
  | { readonly text: string; readonly values: readonly unknown[] }
  | { readonly text: string; readonly batch: readonly (readonly unknown[])[] }
  | { readonly text: string; readonly way: SendMethod }

/**
 * How a step is sent, other than as a plain query. `outside` means outside of the global
 * transaction.
 */
export type SendMethod = 'cursor' | 'binary' | 'outside'

export type Cell = UndoneCell | LockingCell | PassingCell | FailingCell | RefusedCell | AbsentCell

interface RunnableCell {
  /** A single step runs on the pool. Several steps run in order on one connection. */
  readonly steps: readonly Step[]
}

/** Behaves as without AT mode, and a rollback undoes all of its changes. */
export interface UndoneCell extends RunnableCell {
  readonly kind: 'undone'
  /** True if the statements generate random values, so that two runs have different results. */
  readonly isRandom: boolean
}

/** Changes nothing, but waits for the global locks of the rows that it locks. */
export interface LockingCell extends RunnableCell {
  readonly kind: 'locking'
}

/** Changes nothing, and does not contact the coordinator. */
export interface PassingCell extends RunnableCell {
  readonly kind: 'passing'
}

/** Fails with the server's error, as it does without AT mode. */
export interface FailingCell extends RunnableCell {
  readonly kind: 'failing'
}

/** AT mode refuses the last statement of the cell. */
export interface RefusedCell extends RunnableCell {
  readonly kind: 'refused'
  /** The whole message of the error. */
  readonly message: string
  /** The reason, as it appears in the message. */
  readonly why: string
  /** The remedy, as it appears in the message. SQLite's refusals have none. */
  readonly instead: string | undefined
  /** True if the form is undone once PostgreSQL has the capture triggers. */
  readonly needsCapture?: boolean
}

/** The dialect has no equivalent. */
export interface AbsentCell {
  readonly kind: 'absent'
  readonly reason: 'no such syntax'
}

export const dialects = ['postgres', 'mysql', 'sqlite'] as const
export type Dialect = (typeof dialects)[number]

export interface Form {
  /** The label in the documentation. It starts with the SQL keywords of the form. */
  readonly name: string
  readonly postgres: Cell
  readonly mysql: Cell
  /** Set only where MariaDB differs from MySQL. */
  readonly mariadb?: Cell
  readonly sqlite: Cell
}

export interface FormGroup {
  readonly title: string
  readonly forms: readonly Form[]
}

export const absent: AbsentCell = { kind: 'absent', reason: 'no such syntax' }

export function undone(...steps: readonly Step[]): UndoneCell {
  return { kind: 'undone', steps, isRandom: false }
}

export function undoneRandom(...steps: readonly Step[]): UndoneCell {
  return { kind: 'undone', steps, isRandom: true }
}

export function locking(...steps: readonly Step[]): LockingCell {
  return { kind: 'locking', steps }
}

export function passing(...steps: readonly Step[]): PassingCell {
  return { kind: 'passing', steps }
}

export function failing(...steps: readonly Step[]): FailingCell {
  return { kind: 'failing', steps }
}

/** A refusal of PostgreSQL, MySQL or MariaDB: what was refused, why, and what to do instead. */
export function refused(
  steps: string | readonly Step[],
  subject: string,
  reason: string,
  remedy: string,
): RefusedCell {
  const message = `${subject} was refused inside a global transaction: ${reason}; ${remedy}`
  return {
    kind: 'refused',
    steps: typeof steps === 'string' ? [steps] : steps,
    message,
    why: reason,
    instead: remedy,
  }
}

/** A refusal of PostgreSQL that the capture triggers remove. */
export function needsCapture(
  sql: string,
  subject: string,
  reason: string,
  otherRemedy?: string,
): RefusedCell {
  const remedy = otherRemedy === undefined ? captureRemedy : `${otherRemedy}, or ${captureRemedy}`
  return { ...refused(sql, subject, reason, remedy), instead: otherRemedy, needsCapture: true }
}

/** A refusal of SQLite while it compiles the statement. */
export function refusedBySqlite(sql: string, reason: string): RefusedCell {
  const message = `refused before it ran: ${reason} (statement: ${sql})`
  return { kind: 'refused', steps: [sql], message, why: reason, instead: undefined }
}

/** A refusal of SQLite because of the table that it writes. */
export function refusedTable(sql: string, reason: string): RefusedCell {
  const message = `refused in a global transaction: ${reason}`
  return { kind: 'refused', steps: [sql], message, why: reason, instead: undefined }
}

/**
 * A form that MariaDB has and MySQL does not. The given `mysql` cell becomes the `mariadb` cell.
 */
export function withoutMysql(form: Form): Form {
  return { ...form, mysql: absent, mariadb: form.mysql }
}

/** A form whose statements are the same, and can be undone, in all three dialects. */
export function everywhere(name: string, ...steps: readonly Step[]): Form {
  const cell = undone(...steps)
  return { name, postgres: cell, mysql: cell, sqlite: cell }
}
