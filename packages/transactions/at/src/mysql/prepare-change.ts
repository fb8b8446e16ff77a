/** Checks whether a statement's changes can be undone, before the statement runs. */
import { refuse } from '@settee/drivers/internal'
import { inQuotes } from '../in-quotes.ts'
import { checkForeignKeys, refuseReference, foreignKeyLocksOf } from '../outside-tables.ts'
import {
  deleteTargets,
  runDelete,
  runUpdate,
  updateTargets,
  type WriteTarget,
} from './change-rows.ts'
import type { Change, Execution } from './execution.ts'
import { effectsOf, runInsert } from './insert-rows.ts'
import { runLock } from './lock-rows.ts'
import { isOutsideTable, concernsInsideRows } from './outside-change.ts'
import type { ChangePlan, InsertPlan, NamedTableUse, UpdatePlan } from './plan.ts'
import { refusalOfEffect, type Effect } from './row-effects.ts'
import { keyColumnOf, refuseNewKey } from './same-key.ts'
import type { Table } from './table.ts'
import { normalizersOf } from './triggers.ts'

/** Runs a change that has passed the checks. So far only information_schema has been queried. */
export type PreparedChange = () => Promise<Change>

/** @throws SETTEE_TX_UNSUPPORTED_SQL when the change cannot be undone; nothing has run then. */
export async function prepareChange(
  execution: Execution,
  plan: ChangePlan,
): Promise<PreparedChange> {
  const { environment, session, state } = execution
  if (state.isUnlogged && plan.kind !== 'LOCK') {
    throw refuse(
      `${plan.kind} with sql_log_bin = 0`,
      'the replicas would receive the undo, but not the change',
      'set sql_log_bin to 1, or make the change outside of the global transaction',
    )
  }
  await environment.routines.check(session, plan.names)
  const uses = plan.kind === 'INSERT' ? [plan.table] : plan.tables
  const tables: (readonly [NamedTableUse, Table])[] = []
  for (const use of uses) {
    const table = await environment.tables.byName(session, use.name, use.schema)
    if (table !== undefined) tables.push([use, table])
  }
  if (!environment.outsideTables.isEmpty && !execution.isOutside) {
    await environment.outsideTables.reportMissing(
      async (name, schema) =>
        (await environment.tables.byName(session, name, schema)) !== undefined,
    )
    if (tables.length > 0 && tables.every(([, table]) => isOutsideTable(environment, table)))
      return prepareOutsideChange(execution, plan, tables)
  }
  return prepareOnTables(execution, plan, tables)
}

/** For a statement that concerns only tables of the option `outsideTables`. */
function prepareOutsideChange(
  execution: Execution,
  plan: ChangePlan,
  tables: Tables,
): PreparedChange {
  const { environment, session, earlierRecords = [] } = execution
  const [, table] = tables.find(([, one]) => concernsInsideRows(environment, plan, one)) ?? []
  if (table === undefined) return () => execution.run(plan.text).then(() => ({ undo: [] }))
  if (table.refusal !== undefined) {
    const cause = `its foreign keys cannot be checked (${table.refusal.reason})`
    throw refuseReference(table.name, cause)
  }
  const change = prepareOnTables({ ...execution, isOutside: true }, plan, tables)
  const locksOf = (records: Change['undo']) => records.flatMap(({ locks }) => locks ?? [])
  return async () => {
    // They include the locks of the rows that it has changed by a cascade.
    const locks = locksOf((await change()).undo)
    const references = foreignKeyLocksOf(locks)
    const localLocks = [...locksOf(earlierRecords), ...locks]
    const check = { session, tableName: table.name, references, localLocks }
    const conflict = await checkForeignKeys(environment, check)
    return { undo: [], locked: conflict === undefined ? [] : references }
  }
}

function prepareOnTables(execution: Execution, plan: ChangePlan, tables: Tables): PreparedChange {
  switch (plan.kind) {
    case 'INSERT': {
      const [first] = tables
      if (first === undefined) return () => runOnMissingTable(execution, plan)
      for (const effect of effectsOf(plan, first[1])) checkEffect(execution, first[1], effect)
      checkUpsert(execution, plan, first[1])
      return () => runInsert(execution, plan, first[1])
    }
    case 'UPDATE': {
      if (tables.length === 0) return () => runOnMissingTable(execution, plan)
      const targets = resolveUpdateTargets(plan, tables)
      for (const { table, effect } of targets) checkEffect(execution, table, effect)
      return () => runUpdate(execution, plan, targets)
    }
    case 'DELETE': {
      const isKnown = plan.targets.every((target) => tables.some(([use]) => use === target))
      if (!isKnown) return () => runOnMissingTable(execution, plan)
      const targets = deleteTargets(plan, tables)
      for (const { table, effect } of targets) checkEffect(execution, table, effect)
      return () => runDelete(execution, plan, targets)
    }
    case 'LOCK': {
      for (const [, table] of tables) checkLock(table)
      return () => runLock(execution, plan, tables)
    }
  }
}

type Tables = readonly (readonly [NamedTableUse, Table])[]

const lastTargets = new WeakMap<UpdatePlan, { tables: Tables; targets: readonly WriteTarget[] }>()

/**
 * Returns the targets of an UPDATE. The same array is returned as long as the cached metadata of
 * the statement's tables is unchanged.
 */
function resolveUpdateTargets(plan: UpdatePlan, tables: Tables): readonly WriteTarget[] {
  const cached = lastTargets.get(plan)
  const isSame =
    cached?.tables.length === tables.length &&
    cached.tables.every(([, table], i) => table === tables[i]![1])
  if (isSame) return cached.targets
  const targets = updateTargets(plan, tables)
  lastTargets.set(plan, { tables, targets })
  return targets
}

/** Runs a statement on a missing table, so that the server reports its own error. */
async function runOnMissingTable(execution: Execution, plan: ChangePlan): Promise<never> {
  await execution.run(plan.text)
  throw refuse(plan.kind, 'it does not name a known table', 'name an existing table')
}

function checkEffect({ environment, isOutside }: Execution, table: Table, effect: Effect): void {
  const refusal = isOutside ? table.refusal : refusalOfEffect(table, effect)
  if (refusal === undefined) return
  environment.tables.forget(table)
  throw refusal
}

function checkLock(table: Table): void {
  if (table.primaryKey.length === 0) {
    throw (
      table.refusal ??
      refuse(
        `FOR UPDATE on table ${inQuotes(table.name)}`,
        'it has no primary key',
        'add a primary key',
      )
    )
  }
}

function checkUpsert({ isOutside }: Execution, plan: InsertPlan, table: Table): void {
  const isUpsert = plan.isReplace || plan.onDuplicate !== undefined
  if (!isUpsert) return
  const kind = plan.isReplace ? 'REPLACE' : 'ON DUPLICATE KEY UPDATE'
  const partialKey = table.uniqueKeys.find(({ isPartial }) => isPartial)
  // A write outside of global transactions still checks the rows that the other keys find.
  if (partialKey !== undefined && !isOutside) {
    throw refuseUpsert(
      kind,
      table,
      `the unique key ${inQuotes(partialKey.name)} is on a column prefix or an expression`,
    )
  }
  const assigned = table.uniqueKeys
    .flatMap(({ columns }) => columns)
    .find((column) => normalizersOf(table, column) === undefined)
  if (assigned !== undefined)
    throw refuseUpsert(kind, table, `a trigger sets the unique column "${assigned.name}"`)
  const assignments = (plan.onDuplicate ?? []).filter(({ isSame }) => !isSame)
  for (const { name, mayBeSame } of assignments) {
    const key = keyColumnOf(table, name)
    if (key !== undefined && !mayBeSame) throw refuseNewKey(table, key)
  }
}

function refuseUpsert(kind: string, table: Table, cause: string): Error {
  return refuse(
    `${kind} on table ${inQuotes(table.name)}`,
    `${cause}, so AT mode cannot determine the conflicting rows`,
    'read the row with SELECT … FOR UPDATE and choose between INSERT and UPDATE',
  )
}
