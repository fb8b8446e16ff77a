/** What AT mode knows about a table. A partitioned table includes what its partitions declare. */
import type { Effect } from './routine-source.ts'
import type { VersionForm } from './table-version.ts'

export type RowEvent = 'INSERT' | 'UPDATE' | 'DELETE'

export interface Column {
  readonly name: string
  /** The type's oid in a result. 0 for a domain, for which the server reports the base type. */
  readonly typeOid: number
  /** The type as SQL, with its schema and without a length. */
  readonly typeSql: string
  /** A type that prints a recorded value as the column would. If possible, a built-in one. */
  readonly printTypeSql: string
  /** The name of the base type if it is built in; otherwise `kind` and its letter in pg_type. */
  readonly typeName: string
  /** The column's COLLATE clause; empty for the default collation. */
  readonly collateSql: string
  readonly jdbcType: number
  /** Whether it is part of {@link Table.primaryKey}. */
  readonly isPrimaryKey: boolean
  /** A generated column cannot be written and is not part of any image. */
  readonly isGenerated: boolean
  /** GENERATED ALWAYS AS IDENTITY: an UPDATE can only set it to its next value. */
  readonly isAlwaysIdentity: boolean
  /** True if equal values may be printed differently, because the type has no length or scale. */
  readonly isLoose: boolean
}

export interface ForeignKeySide {
  /** The table, or the root of its partition tree. */
  readonly oid: number
  /** The table or partition on which the key is declared, for a FROM clause. */
  readonly fromSql: string
  readonly columns: readonly string[]
}

/** `reset` is SET NULL or SET DEFAULT. */
export type ForeignKeyAction = 'none' | 'cascade' | 'reset'

export interface ForeignKey {
  readonly name: string
  readonly child: ForeignKeySide
  readonly parent: ForeignKeySide
  readonly onDelete: ForeignKeyAction
  readonly onUpdate: ForeignKeyAction
}

export interface KeyPart {
  /** The index of a column, or an expression that the server must evaluate. */
  readonly source: number | string
  /** The type whose equality applies; undefined if all values of this part share one lock. */
  readonly typeName: string | undefined
}

/** A value that a constraint derives from each row, and that therefore gets a global lock. */
export interface ValueKey {
  readonly kind: 'unique' | 'parent' | 'reference'
  readonly name: string
  /** The indexes of the columns on which the value depends. */
  readonly columns: readonly number[]
  readonly parts: readonly KeyPart[]
  /** The condition of a partial index, as SQL. */
  readonly predicate: string | undefined
  readonly areNullsEqual: boolean
}

/** A deferrable unique or exclusion constraint. The server checks it in a trigger. */
export interface DeferrableIndex {
  readonly fromSql: string
  readonly predicate: string | undefined
  readonly parts: readonly { readonly sql: string; readonly operator: string }[]
}

/** A trigger or a rule that is not disabled. */
export interface Trigger {
  readonly kind: 'trigger' | 'rule'
  readonly name: string
  /** The table, or those of its partitions that have the trigger, as SQL. */
  readonly tables: readonly string[]
  readonly events: readonly RowEvent[]
  /** The columns of UPDATE OF; empty if every UPDATE fires it. */
  readonly columns: readonly string[]
  /** The values of session_replication_role under which it fires: origin, replica or always. */
  readonly mode: 'O' | 'R' | 'A'
  /** Whether it fires in the application's sessions. */
  readonly isActive: boolean
  readonly isDeferrable: boolean
  /** A statement trigger of a referencing table. A cascade fires it, even if it reaches no row. */
  readonly isOfChild: boolean
  readonly effect: Effect
  /** The identifiers in its source, and in that of the functions that it calls. */
  readonly names: ReadonlySet<string>
  /** The columns of its own row that it is known to set. */
  readonly assignedColumns: readonly string[]
  /** Those of them that hold the time or the count of changes (assignments.ts). */
  readonly stampedColumns: readonly string[]
  /** Those of them that must get their earlier value, even if they are also stamped. */
  readonly transformedColumns: readonly string[]
  /** Those of them that it derives from their old value, as it does to keep a time of creation. */
  readonly carriedColumns: readonly string[]
  /** True if it only computes columns of its row, so that it cannot make an undo fail. */
  readonly isSimple: boolean
}

/** Why AT mode cannot undo something, and what the user can do. */
export interface Obstacle {
  readonly reason: string
  readonly remedy: string
}

export interface Table {
  readonly oid: number
  /** The qualified table name as SQL, for internal statements. */
  readonly sql: string
  /** {@link sql} without the tables that inherit from it, for SELECT, UPDATE and DELETE. */
  readonly fromSql: string
  /** The table's name in undo logs and lock keys. It is qualified unless the schema is `public`. */
  readonly name: string
  /** The qualified name without quotes, for messages. */
  readonly label: string
  /** For a partition, the partitioned table under whose name its rows are recorded and locked. */
  readonly root: Table | undefined
  readonly isPartitioned: boolean
  readonly isView: boolean
  readonly columns: readonly Column[]
  /** The primary key, or else a unique key without nulls, in the order of its index. May be empty. */
  readonly primaryKey: readonly Column[]
  readonly isKeyDeferrable: boolean
  /** Its own foreign keys. */
  readonly references: readonly ForeignKey[]
  readonly referencedBy: readonly ForeignKey[]
  readonly valueKeys: readonly ValueKey[]
  readonly deferrableIndexes: readonly DeferrableIndex[]
  /** Whether a deferrable constraint or trigger concerns the table. */
  readonly hasDeferrable: boolean
  /** Whether it has a NOT VALID constraint, which existing rows may violate. */
  readonly hasUnvalidated: boolean
  readonly hasChecks: boolean
  readonly hasRowSecurity: boolean
  /** Whether its policies or other expressions depend on the name of the role. */
  readonly dependsOnRole: boolean
  /** The names of the settings that its policies and triggers read. */
  readonly settings: readonly string[]
  readonly triggers: readonly Trigger[]
  /**
   * Whether `old` in the RETURNING of an UPDATE can be wrong. If a table has a BEFORE UPDATE trigger
   * and the UPDATE waits for another writer, PostgreSQL 18.4 returns the row as it was before that
   * writer's change. A rollback to that image would undo both changes.
   */
  readonly mayReturnStaleOld: boolean
  /** The effect of the functions in its defaults, checks and policies. */
  readonly expressionEffect: Effect
  /** Whether it has the capture trigger. For a view: whether the database has such triggers. */
  readonly isCaptured: boolean
  /** Whether Seata's clients can undo its changes. */
  readonly isPortable: boolean
  /** If set, every change is refused. */
  readonly obstacle: Obstacle | undefined
  /** If set, every change is refused unless the table is captured. */
  readonly imageObstacle: Obstacle | undefined
  /** See table-version.ts. */
  readonly version: string
  readonly versionForm: VersionForm
  /** The version in that form. */
  readonly shortVersion: string
  readonly fingerprint: string
}

export function columnIndexes(
  { columns }: Pick<Table, 'columns'>,
  names: readonly string[],
): number[] {
  return names.map((name) => columns.findIndex((column) => column.name === name))
}

export function keyIndexes({ columns, primaryKey }: Table): number[] {
  return primaryKey.map((column) => columns.indexOf(column))
}
