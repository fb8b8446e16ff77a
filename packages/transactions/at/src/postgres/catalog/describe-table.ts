/** Turns a table's entry in the catalog into a {@link Table}. */
import { quoteIdentifier } from '@settee/drivers/internal/postgres'
import { captureRemedy } from '../capture/names.ts'
import { jdbcTypeOf } from '../column-values.ts'
import { postgresUndoLogDdl } from '../undo-table.ts'
import { holdsForEachChange } from './assignments.ts'
import type {
  CatalogEntry,
  ColumnEntry,
  ForeignKeyEntry,
  IndexEntry,
  TriggerEntry,
} from './catalog-query.ts'
import { Effect } from './routine-source.ts'
import type { Reach } from './routines.ts'
import type {
  Column,
  DeferrableIndex,
  ForeignKey,
  ForeignKeyAction,
  Obstacle,
  RowEvent,
  Table,
  Trigger,
} from './table.ts'
import { versionInForm } from './table-version.ts'
import { keyTypes, typeNameOf, valueKeysOf } from './value-keys.ts'

/** What other queries have found out about the table. */
export interface TableContext {
  readonly root: Table | undefined
  /** The name of the undo table, if it does not exist. */
  readonly missingUndoLog: string | undefined
  readonly expressions: Reach
  /** In the order of the entry's triggers. */
  readonly triggers: readonly Reach[]
}

export function describeTable(entry: CatalogEntry, context: TableContext): Table {
  const ownColumns = entry.columns.filter(({ table }) => table === entry.oid)
  const keyIndex = chooseKey(entry, ownColumns)
  const keyNames = keyIndex?.parts.map(({ column }) => column!) ?? []
  const columns = ownColumns.map((column) => describeColumn(column, keyNames))
  const sql = `${quoteIdentifier(entry.schema)}.${quoteIdentifier(entry.name)}`
  const name = quoteIfNeeded(entry.name)
  const foreignKeys = entry.foreignKeys.map(describeForeignKey)
  const triggers = [
    ...entry.triggers.map((one, i) => describeTrigger(entry, one, context.triggers[i]!, keyNames)),
    ...entry.rules.map((rule) => describeRule(entry, rule)),
  ]
  const sources = [context.expressions, ...context.triggers].flatMap((reach) => reach.sources)
  const versionForm = entry.hasOwnTriggers ? 'any' : entry.mayHaveTriggers ? 'internal' : 'none'
  const isOrdinary = entry.kind === 'r' && !entry.inherits && keyIndex?.isPrimary === true
  return {
    oid: entry.oid,
    sql,
    fromSql: entry.kind === 'p' ? sql : `ONLY ${sql}`,
    name: entry.schema === 'public' ? name : `${quoteIfNeeded(entry.schema)}.${name}`,
    label: `${entry.isTemporary ? 'pg_temp' : entry.schema}.${entry.name}`,
    root: context.root,
    isPartitioned: entry.kind === 'p',
    isView: entry.kind === 'v',
    columns,
    primaryKey: keyNames.map((keyName) => columns.find((column) => column.name === keyName)!),
    isKeyDeferrable: keyIndex?.isDeferrable === true,
    references: foreignKeys.filter(({ child }) => child.oid === entry.oid),
    referencedBy: foreignKeys.filter(({ parent }) => parent.oid === entry.oid),
    valueKeys: valueKeysOf(entry, columns, keyIndex),
    deferrableIndexes: entry.indexes.filter(isDeferrable).map(describeDeferrableIndex),
    hasDeferrable: [...entry.indexes, ...entry.foreignKeys, ...triggers].some(isDeferrable),
    hasUnvalidated: entry.hasUnvalidated,
    hasChecks: entry.checkedColumns.length > 0,
    hasRowSecurity: entry.hasRowSecurity,
    dependsOnRole: context.expressions.sources.some(({ names }) =>
      roleWords.some((word) => names.has(word)),
    ),
    settings: [...new Set(sources.flatMap(({ settings }) => settings))],
    triggers,
    // The version of a partitioned table does not cover the triggers of its partitions.
    mayReturnStaleOld: entry.hasUpdateTrigger || entry.kind === 'p',
    expressionEffect: context.expressions.effect,
    isCaptured: entry.isCaptured,
    isPortable: isOrdinary && !triggers.some(({ isActive }) => isActive),
    obstacle: obstacleOf(entry, context),
    imageObstacle: imageObstacleOf(entry, ownColumns, keyIndex),
    version: entry.version,
    versionForm,
    shortVersion: versionInForm(entry.version, versionForm),
    fingerprint: entry.fingerprint,
  }
}

const roleWords = ['current_user', 'current_role', 'session_user', 'pg_has_role']

function isDeferrable(item: { readonly isDeferrable: boolean }): boolean {
  return item.isDeferrable
}

/** An identifier that is quoted only when necessary. */
function quoteIfNeeded(name: string): string {
  return /^[a-z_][a-z\d_$]*$/.test(name) ? name : quoteIdentifier(name)
}

/** Types whose text is the same for every client and session. */
const unchangedTypes = /^(?:kind e|citext|ltree|text|varchar|bpchar|varbit)$/

function describeColumn(column: ColumnEntry, keyNames: readonly string[]): Column {
  const typeName = typeNameOf(column)
  return {
    name: column.name,
    typeOid: column.typeKind === 'd' ? 0 : column.oid,
    typeSql: column.typeSql,
    // A cast to a type with a length would truncate a value silently.
    printTypeSql: unchangedTypes.test(typeName)
      ? 'pg_catalog.text'
      : /^_|^bit$/.test(typeName)
        ? column.typeSql
        : column.declaredTypeSql,
    typeName,
    collateSql: column.collation === null ? '' : ` COLLATE ${column.collation}`,
    jdbcType: jdbcTypeOf(typeName),
    isPrimaryKey: keyNames.includes(column.name),
    isGenerated: column.isGenerated,
    isAlwaysIdentity: column.isAlwaysIdentity,
    isLoose: column.isLoose,
  }
}

function canIdentify(column: ColumnEntry): boolean {
  return column.isNotNull && !column.isGenerated && keyTypes.has(typeNameOf(column))
}

/** Of several unique keys the oldest is chosen, so that a new index changes no lock key. */
function chooseKey(entry: CatalogEntry, columns: readonly ColumnEntry[]): IndexEntry | undefined {
  const names = new Set<string | null>(columns.filter(canIdentify).map(({ name }) => name))
  const candidates = entry.indexes.filter(
    ({ coversTable, predicate, parts }) =>
      coversTable &&
      predicate === null &&
      parts.every(({ column, operator }) => names.has(column) && operator === null),
  )
  return (
    candidates.find(({ isPrimary }) => isPrimary) ??
    candidates.find((index) => !index.isDeferrable) ??
    candidates[0]
  )
}

const actions: Readonly<Record<string, ForeignKeyAction>> = { c: 'cascade', n: 'reset', d: 'reset' }

function describeForeignKey(key: ForeignKeyEntry): ForeignKey {
  const { name, child, parent } = key
  const [onDelete, onUpdate] = [actions[key.onDelete] ?? 'none', actions[key.onUpdate] ?? 'none']
  return { name, child, parent, onDelete, onUpdate }
}

function describeDeferrableIndex(index: IndexEntry): DeferrableIndex {
  const equals = index.areNullsEqual ? 'IS NOT DISTINCT FROM' : '='
  return {
    fromSql: index.fromSql,
    predicate: index.predicate ?? undefined,
    parts: index.parts.map(({ sql, operator }) => ({
      sql,
      operator: operator === null ? equals : `OPERATOR(${operator.join('.')})`,
    })),
  }
}

/** The bits of pg_trigger.tgtype. */
const typeBits = { beforeRow: 0b11, INSERT: 4, DELETE: 8, UPDATE: 16 }
const allEvents: readonly RowEvent[] = ['INSERT', 'UPDATE', 'DELETE']

function describeTrigger(
  entry: CatalogEntry,
  { type, condition, ...trigger }: TriggerEntry,
  { effect, sources }: Reach,
  keyNames: readonly string[],
): Trigger {
  const { assignedFields, carriedFields, mayFail, maySkipRow } = sources[0]!
  const isBeforeRow = (type & typeBits.beforeRow) === typeBits.beforeRow
  const assignedColumns = isBeforeRow ? assignedFields : []
  const isConditional = !holdsForEachChange(
    (condition?.match(/\w+|\S/g) ?? []).join(' ').toLowerCase(),
  )
  const isReferenced = (name: string): boolean =>
    entry.foreignKeys.some(
      ({ parent }) => parent.oid === entry.oid && parent.columns.includes(name),
    )
  const { stampedFields, transformedFields } = sources[0]!
  const transformedColumns = [
    ...transformedFields,
    ...stampedFields.filter((name) => isConditional || isReferenced(name)),
  ]
  const mayViolateCheck = assignedColumns.some((name) => entry.checkedColumns.includes(name))
  const mayLoseRow =
    isBeforeRow &&
    (maySkipRow ||
      (type & typeBits.DELETE) !== 0 ||
      assignedColumns.some((name) => keyNames.includes(name)))
  // The name of such a function may resolve only with the session's search_path.
  const callsOtherSource = sources.length > 1
  return {
    ...trigger,
    kind: 'trigger',
    events: allEvents.filter((event) => (type & typeBits[event]) !== 0),
    isActive: !trigger.isOfChild && (trigger.mode !== 'R' || entry.isReplicaSession),
    effect,
    names: new Set(sources.flatMap(({ names }) => [...names])),
    assignedColumns,
    stampedColumns: stampedFields,
    transformedColumns,
    carriedColumns: carriedFields,
    isSimple:
      effect === Effect.none &&
      !mayFail &&
      !mayLoseRow &&
      !callsOtherSource &&
      !mayViolateCheck &&
      transformedColumns.length === 0,
  }
}

function describeRule(entry: CatalogEntry, rule: CatalogEntry['rules'][number]): Trigger {
  return {
    ...rule,
    kind: 'rule',
    tables: [entry.qualifiedName],
    events: allEvents,
    columns: [],
    isActive: true,
    isDeferrable: false,
    isOfChild: false,
    effect: Effect.writes,
    names: new Set(),
    assignedColumns: [],
    stampedColumns: [],
    transformedColumns: [],
    carriedColumns: [],
    isSimple: false,
  }
}

function obstacleOf(entry: CatalogEntry, context: TableContext): Obstacle | undefined {
  const { missingUndoLog, expressions, triggers } = context
  if (missingUndoLog !== undefined) {
    return {
      reason: `the table "${missingUndoLog}" does not exist`,
      remedy: `create it with:\n${postgresUndoLogDdl(missingUndoLog)}`,
    }
  }
  const escape = [expressions, ...triggers].find((reach) => reach.escape)?.escape
  if (escape !== undefined) {
    return {
      reason: `its changes may write to another server through ${escape}`,
      remedy: 'change it in tx.outside(), or list it in the option outsideTables',
    }
  }
  if (entry.isTemporary) {
    const reason = 'a temporary table is visible to only one session'
    return { reason, remedy: 'use a permanent table' }
  }
  if ('rpv'.includes(entry.kind) && !entry.hasForeignTable) return undefined
  return {
    reason: 'it is a foreign table or a materialized view, or has a foreign partition',
    remedy: 'change the underlying tables',
  }
}

function imageObstacleOf(
  entry: CatalogEntry,
  columns: readonly ColumnEntry[],
  keyIndex: IndexEntry | undefined,
): Obstacle | undefined {
  if (entry.kind === 'v') {
    return { reason: 'it is a view', remedy: `change the underlying tables, or ${captureRemedy}` }
  }
  if (entry.inherits) return { reason: 'it uses inheritance', remedy: captureRemedy }
  if (keyIndex !== undefined) return undefined
  const parts = entry.indexes.find((index) => index.isPrimary && index.coversTable)?.parts ?? []
  const column = columns.find(
    (one) => !canIdentify(one) && parts.some((part) => part.column === one.name),
  )
  if (column === undefined) {
    return {
      reason: 'it has no primary key, which a rollback needs to find the rows',
      remedy: `add a primary key or a unique key without nulls, or ${captureRemedy}`,
    }
  }
  const reason = column.isGenerated
    ? `its primary key column "${column.name}" is a generated column`
    : `equal values of its primary key column "${column.name}" may have different text forms`
  return { reason, remedy: captureRemedy }
}
