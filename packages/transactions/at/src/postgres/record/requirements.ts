/** Decides from a table's metadata how a statement's changes to it must be recorded. */
import { refuse } from '@settee/drivers/internal'
import { inQuotes } from '../../in-quotes.ts'
import { captureRemedy } from '../capture/names.ts'
import { Effect } from '../catalog/routine-source.ts'
import type { Obstacle, RowEvent, Table, Trigger } from '../catalog/table.ts'
import { readsOldOfUpdate, type Target } from '../plan.ts'
import { refuseNewKey, refuseTable } from './refusals.ts'

/** The precautions around a statement. A larger number includes the smaller ones. */
export const Precaution = {
  none: 0,
  /** It runs in a savepoint, because only its rows show whether it must be refused. */
  savepoint: 1,
  /** The server's counts are compared with the recorded rows, because it may write further rows. */
  counts: 2,
} as const
export type Precaution = (typeof Precaution)[keyof typeof Precaution]

export interface Requirements {
  readonly precaution: Precaution
  /** Whether the statement must use its plan `withoutOld`. */
  readonly needsFallback: boolean
  /** Whether capture triggers should record the statement, if they exist. */
  readonly prefersCapture: boolean
  /** Creates the error for a statement that cannot run without them. */
  readonly refusal: (() => Error) | undefined
}

const cache = new WeakMap<Target, { readonly table: Table; readonly value: Requirements }>()

export function requirementsOf(table: Table, target: Target): Requirements {
  const cached = cache.get(target)
  if (cached?.table === table) return cached.value
  const value = deriveRequirements(table.root ?? table, target)
  cache.set(target, { table, value })
  return value
}

function deriveRequirements(table: Table, target: Target): Requirements {
  const events = eventsOf(target)
  const triggers = firedTriggers(table, events, target.columns)
  const assigned = target.columns.length === 0 ? [] : assignedColumns(table, target, triggers)
  const mayCascade = table.referencedBy.some(
    ({ onDelete, onUpdate, parent }) =>
      (target.deletes && onDelete !== 'none') ||
      (onUpdate !== 'none' && parent.columns.some((name) => assigned.includes(name))),
  )
  const writesMore =
    mayCascade ||
    table.expressionEffect > Effect.none ||
    triggers.some(({ effect }) => effect > Effect.none)
  const assignsKey = table.primaryKey.some(({ name }) => assigned.includes(name))
  const finalRefusal = finalRefusalOf(table, target)
  const refusal = finalRefusal ?? imageRefusalOf(table, target, events)
  const lowerPrecaution =
    assignsKey || mayResistUndo(table) ? Precaution.savepoint : Precaution.none
  return {
    // The version of a partitioned table does not cover the triggers of its partitions.
    precaution: writesMore || table.isPartitioned ? Precaution.counts : lowerPrecaution,
    needsFallback: table.mayReturnStaleOld && readsOldOfUpdate(target),
    prefersCapture:
      finalRefusal === undefined && (writesMore || assignsKey || refusal !== undefined),
    refusal,
  }
}

function eventsOf({ verb, columns, deletes }: Target): readonly RowEvent[] {
  const events: RowEvent[] = verb === 'UPDATE' || verb === 'DELETE' ? [] : ['INSERT']
  if (columns.length > 0) events.push('UPDATE')
  if (deletes) events.push('DELETE')
  return events
}

function assignedColumns(table: Table, target: Target, triggers: readonly Trigger[]): string[] {
  return [
    ...target.columns,
    ...triggers.flatMap((trigger) => trigger.assignedColumns),
    ...table.columns.filter(({ isGenerated }) => isGenerated).map(({ name }) => name),
  ]
}

/** @param columns the columns that an UPDATE sets. */
function firedTriggers(
  { triggers }: Table,
  events: readonly RowEvent[],
  columns: readonly string[],
): readonly Trigger[] {
  const fires = (trigger: Trigger, event: RowEvent): boolean =>
    trigger.events.includes(event) &&
    (event !== 'UPDATE' ||
      trigger.columns.length === 0 ||
      trigger.columns.some((name) => columns.includes(name)))
  return triggers.filter((one) => one.isActive && events.some((event) => fires(one, event)))
}

/** Why such changes cannot be recorded without capture triggers. */
export function imageObstacleOf(
  table: Table,
  events: readonly RowEvent[],
  columns: readonly string[],
): Obstacle | undefined {
  if (table.imageObstacle !== undefined) return table.imageObstacle
  const writer = firedTriggers(table, events, columns).find((one) => one.effect === Effect.writes)
  if (writer === undefined) return undefined
  const reason = `its ${writer.kind} "${writer.name}" may write other rows`
  return { reason, remedy: captureRemedy }
}

/** Whether a policy, trigger or constraint of the table can reject the rows that an undo restores. */
export function mayResistUndo(table: Table): boolean {
  return table.hasRowSecurity || table.hasUnvalidated || hasResistingTrigger(table)
}

/** Without a key, the undo of an earlier statement would not find a row that a trigger has changed. */
export function hasResistingTrigger({ triggers, primaryKey }: Table): boolean {
  return triggers.some(({ isSimple, mode }) => mode !== 'R' && !(isSimple && primaryKey.length > 0))
}

/** Whether the schema provides for changes of the key: in partitions, join tables or ON UPDATE. */
export function allowsNewKey(table: Table): boolean {
  const isKey = (name: string): boolean => table.primaryKey.some((column) => column.name === name)
  return (
    table.isPartitioned ||
    table.primaryKey.length === table.columns.length ||
    table.references.some(({ child }) => child.columns.some(isKey)) ||
    table.referencedBy.some((key) => key.onUpdate !== 'none' && key.parent.columns.some(isKey))
  )
}

/** A refusal that capture triggers do not remove. */
function finalRefusalOf(table: Table, { columns }: Target): Requirements['refusal'] {
  const { obstacle } = table
  if (obstacle !== undefined) return () => refuseTable(table, obstacle)
  const identity = table.columns.find((one) => one.isAlwaysIdentity && columns.includes(one.name))
  if (identity === undefined) return undefined
  return () =>
    refuse(
      `an UPDATE of column "${identity.name}" of table ${inQuotes(table.name)}`,
      'the column is GENERATED ALWAYS, so its value cannot be restored',
      'make it GENERATED BY DEFAULT, or do not update it',
    )
}

function imageRefusalOf(
  table: Table,
  { columns, possiblyUnchanged }: Target,
  events: readonly RowEvent[],
): Requirements['refusal'] {
  const obstacle = imageObstacleOf(table, events, columns)
  if (obstacle !== undefined) return () => refuseTable(table, obstacle)
  const keyColumn = table.primaryKey.find(
    ({ name }) => columns.includes(name) && !possiblyUnchanged.includes(name),
  )
  if (keyColumn === undefined || allowsNewKey(table)) return undefined
  return () => refuseNewKey(table, keyColumn.name)
}
