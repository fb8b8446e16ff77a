/**
 * Compares this process's rules with those by which the rows were placed. The first process that
 * uses a table records its rule, and a move replaces that record. Another rule replaces it only if
 * it finds every row where it is. The replaced rule is outdated from then on.
 */
import { tableOf, type Context } from '../core/context.ts'
import type { Table } from '../core/layout.ts'
import type { Outline } from '../core/outline.ts'
import { dbproxyError } from '../errors.ts'
import { describeMove, hasCode } from '../move/state.ts'
import { areRowsInPlace, describePlacement, placementRowOf } from '../shards/placements.ts'
import { ruleHashOf, type Placement } from '../shards/placements.ts'
import type { RunSql, Side } from './components.ts'
import type { EngineContext } from './engine-context.ts'
import { checkColumnOrder } from './pending-changes.ts'

/** Times are read as the rules define them, and a lock of the caller's own transaction is not awaited. */
const setUpSql = {
  postgres:
    "BEGIN; SET LOCAL TimeZone = 'UTC'; SET LOCAL DateStyle = ISO; SET LOCAL lock_timeout = 5000",
  mysql: "SET time_zone = '+00:00', lock_wait_timeout = 5",
}

const runningChecks = new WeakMap<EngineContext, Map<string, Promise<void>>>()

/** Checks a statement against the records of its tables: their rules, and unfinished changes. */
export async function checkStatement(
  engine: EngineContext,
  outline: Outline,
  side: Side,
  context: Context,
): Promise<void> {
  const names = outline.tables
    .filter((table) => tableOf(context, table) === context.layout.get(table.name))
    .map(({ name }) => name)
  await checkRules(engine, names, side, (table) => context.factsOf(table) !== undefined)
  await checkColumnOrder(engine, outline)
}

/**
 * @param names of tables, in lower case.
 * @param exists whether the table's rule may be recorded, because its rows have passed the catalog's check.
 * @throws SETTEE_DBPROXY_BAD_RULES.
 */
export async function checkRules(
  engine: EngineContext,
  names: Iterable<string>,
  side: Side = engine.watch?.side(true) ?? 'from',
  exists: (table: Table) => boolean = () => false,
): Promise<void> {
  const { rules, state } = engine
  for (const name of names) {
    const row = placementRowOf(rules, name)
    const value = state.records.get(row)
    const table = rules.to.get(name)
    const isSettled =
      value === undefined
        ? table === undefined ||
          !exists(table) ||
          rules.moving.includes(name) ||
          state.isUnreachable
        : isValid(engine, name, side, JSON.parse(value) as Placement)
    if (isSettled) continue
    const checks = runningChecks.get(engine) ?? new Map<string, Promise<void>>()
    runningChecks.set(engine, checks)
    if (!checks.has(row))
      checks.set(
        row,
        settle(engine, name, side).finally(() => checks.delete(row)),
      )
    await checks.get(row)
  }
}

function isValid(engine: EngineContext, name: string, side: Side, record: Placement): boolean {
  const { rules, shards, dialect } = engine
  if (!rules.moving.includes(name))
    return record.isMoving !== true && record.rule === ruleHashOf(rules.to.get(name))
  if (record.move === describeMove({ dialect: dialect.name, rules, shards }).id) return true
  if (record.isMoving === true) return false
  const rule = ruleHashOf(rules[side]!.get(name))
  // The mover of release 0.4.0 leaves the record as it is.
  const isUnrecorded = record.rule === ruleHashOf(rules.from!.get(name))
  return record.rule === rule || (isUnrecorded && !record.former.includes(rule))
}

/** Reads the record again, because an operator or another process may have changed it. */
async function settle(engine: EngineContext, name: string, side: Side): Promise<void> {
  const { rules, state } = engine
  const row = placementRowOf(rules, name)
  const table = rules.to.get(name)
  for (;;) {
    const value = (await state.table.read(row)).get(row)
    const record = value === undefined ? undefined : (JSON.parse(value) as Placement)
    if (value === undefined) state.records.delete(row)
    else state.records.set(row, value)
    if (
      record === undefined
        ? table === undefined || rules.moving.includes(name)
        : isValid(engine, name, side, record)
    )
      return
    const replacedRules = record === undefined ? [] : await checkReplacement(engine, name, record)
    const placement = describePlacement(rules, table?.name ?? record!.table, table, replacedRules)
    try {
      await state.table.replace(row, value, JSON.stringify(placement))
    } catch (error) {
      // A login that may only read relies on its own check.
      if (!hasCode(error, ['42501', '25006', 1142, 1290, 1792, 1836])) throw error
      state.records.set(row, JSON.stringify(placement))
      return
    }
    if (record === undefined) continue
    await state.publish()
    await state.table.awaitProcesses()
  }
}

/** Returns the rules that are outdated once this process's rule has replaced the record. */
async function checkReplacement(
  engine: EngineContext,
  name: string,
  record: Placement,
): Promise<string[]> {
  const { rules, state } = engine
  const table = rules.to.get(name)
  const isFormer = record.former.includes(ruleHashOf(table))
  const shards = record.shards.map((shard) => rules.shards.indexOf(shard))
  let fits = record.isMoving !== true && !rules.moving.includes(name) && !shards.includes(-1)
  for (const shard of new Set([...shards, ...(table?.shards ?? [0])])) {
    // A rule can return only while the table is empty, as after a reset in development.
    const keepsRows = !isFormer && table?.kind !== 'everywhere'
    fits &&= await holdsOnShard(
      engine,
      shard,
      record.table,
      keepsRows ? (table ?? 'first') : 'empty',
    )
  }
  if (fits) return isFormer ? [] : [...record.former, record.rule]
  const problem =
    record.isMoving === true ? 'it is being moved to' : 'another rule has placed its rows on'
  throw dbproxyError(
    'SETTEE_DBPROXY_BAD_RULES',
    `this process has an outdated or changed rule for "${record.table}": ${problem} ${record.shards.map((shard) => `"${shard}"`).join(', ')}; ` +
      'restart it with the current rules, and move rows only with settee dbproxy move. If the rows are ' +
      `where this rule expects them, stop all other processes, and ${await state.table.formatDeletion(placementRowOf(rules, name))}`,
  )
}

/** @param rule the rule that the shard's rows must fit; `first` for a table without one. */
async function holdsOnShard(
  { shards, dialect }: EngineContext,
  shard: number,
  name: string,
  rule: Table | 'first' | 'empty',
): Promise<boolean> {
  const isOwner = rule === 'first' ? shard === 0 : rule !== 'empty' && rule.shards.includes(shard)
  if (isOwner && (typeof rule === 'string' || rule.key === undefined)) return true
  await shards[shard]!.ready()
  const connection = await shards[shard]!.primary.connect()
  const run: RunSql = connection.run
  try {
    await run(setUpSql[dialect.name])
    const [found] = await run(dialect.existsSql(name.toLowerCase()))
    if (found === undefined) return true
    const table = dialect.quote(found[0]!)
    if (!isOwner || typeof rule === 'string')
      return (await run(`SELECT 1 FROM ${table} LIMIT 1`)).length === 0
    const from = { table, key: dialect.quote(rule.key!) }
    return await areRowsInPlace(dialect.name, run, { table: rule, shard }, from)
  } finally {
    connection.close()
  }
}
