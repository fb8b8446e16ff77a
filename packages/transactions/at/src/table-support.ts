/** What AT mode can undo in one table, as `settee tx check --tables` lists it. */

/** Whether a rollback undoes one kind of statement. */
export type Verdict =
  | { readonly isUndone: true }
  | {
      readonly isUndone: false
      readonly reason: string
      readonly remedy: string
      /** True if the statement runs, and only its rollback fails. Otherwise it is refused. */
      readonly isAccepted?: true
    }

export interface TableSupport {
  readonly table: string
  readonly insert: Verdict
  readonly update: Verdict
  readonly delete: Verdict
  /** Limits and side effects that do not prevent the rollback. */
  readonly notes: readonly string[]
}
