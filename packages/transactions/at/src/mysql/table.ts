/** What AT mode knows about a table. table-meta.ts reads it from the catalog. */
import type { ColumnType } from './column-types.ts'
import type { ForeignKey, Reference } from './foreign-keys.ts'
import type { StoredProgram } from './stored-program.ts'

export interface Column {
  readonly name: string
  readonly type: ColumnType
  readonly isPrimaryKey: boolean
  readonly isAutoIncrement: boolean
  /** A generated column cannot be written and is not part of any image. */
  readonly isGenerated: boolean
  /** The expression of a generated column; otherwise empty. */
  readonly expression: string
  /** Empty if the type has none. */
  readonly collation: string
  readonly isInvisible: boolean
  /** True for ON UPDATE CURRENT_TIMESTAMP. */
  readonly isOnUpdate: boolean
  readonly isNullable: boolean
  /** The kind of the column's default value. */
  readonly defaultKind: 'constant' | 'null' | 'expression'
  /** The default as SQL, if it is the current time or date. */
  readonly clockDefault?: string | undefined
  /** True if the collation ignores case or accents, so that different texts can be the same key. */
  readonly hasInsensitiveCollation: boolean
}

/** A column, a prefix of a column, or an expression. */
export interface IndexPart {
  readonly column: Column | undefined
  readonly length?: number | undefined
  readonly expression?: string | undefined
}

/** A unique index, the primary key included. */
export interface UniqueKey {
  readonly name: string
  readonly columns: readonly Column[]
  readonly parts: readonly IndexPart[]
  /** True for an index on a column prefix or an expression, which plain values cannot match. */
  readonly isPartial: boolean
}

export interface Table {
  readonly schema: string
  /** The qualified table name as SQL, for internal statements. */
  readonly sql: string
  /**
   * The table's name in undo logs and lock keys. It is qualified unless the table is in the
   * resource's database.
   */
  readonly name: string
  readonly isView: boolean
  readonly columns: readonly Column[]
  /** The index that identifies rows: `PRIMARY`, or else a unique key without nulls. */
  readonly keyName: string
  /** The columns of that index, in its order. */
  readonly primaryKey: readonly Column[]
  readonly uniqueKeys: readonly UniqueKey[]
  readonly foreignKeys: readonly ForeignKey[]
  /** The foreign keys that reference this table. */
  readonly references: readonly Reference[]
  readonly constraints: readonly Constraint[]
  readonly triggers: readonly Trigger[]
  readonly triggerVersion: string
  /** True if tables that the user cannot see may have further cascades. */
  readonly mayHaveHiddenCascades: boolean
  /** If set, every change to the table is refused with this error. */
  readonly refusal: Refusal | undefined
  /** The output of SHOW CREATE TABLE, without the AUTO_INCREMENT counter and TIMESTAMP defaults. */
  readonly definition: string
}

/** An extra column of an image query. It is not stored in the undo log. */
export interface KeyPart {
  /** @param prefix the table's alias and a dot. */
  readonly read: (prefix: string) => string
  /** Set for numbers and times, whose padding with zeros can differ between parent and child. */
  readonly isPadded?: boolean
  /** Set if the part is the value of this stored column, an integer. */
  readonly integerColumn?: string | undefined
}

export interface Constraint {
  readonly method: 'changeUniqueValue' | 'changeParentKey' | 'changeReference'
  readonly key: string
  readonly parts: readonly KeyPart[]
  /** The stored columns from which the parts are computed. */
  readonly sources: readonly Column[]
}

/** Why AT mode cannot let a trigger fire. `reason` continues a sentence about the trigger. */
interface Obstacle {
  readonly reason: string
  readonly remedy: string
}

export interface Trigger {
  readonly name: string
  readonly events: readonly string[]
  /** The columns of its own row that it may assign. */
  readonly columns: readonly Column[]
  readonly assigns: StoredProgram['assigns']
  /** Includes those of the routines that it calls. */
  readonly variables: readonly string[]
  readonly readsClock: boolean
  readonly signals: StoredProgram['signals']
  readonly obstacle: Obstacle | undefined
  /** The identifiers in its body; undefined if it cannot be read, or calls a procedure. */
  readonly names: readonly string[] | undefined
}

export interface Refusal extends Error {
  readonly reason: string
  readonly remedy: string
}
