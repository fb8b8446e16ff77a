/** Checks whether tables can be moved, and installs and removes the triggers of a move. */
import { tablesOfUndoLog } from '@settee/at/internal/proxy'
import type { RunSql, Side } from '../engine/components.ts'
import type { Cell } from '../engine/ports.ts'
import { dbproxyError } from '../errors.ts'
import { barrierTable, openOwnTable } from '../shards/own-tables.ts'
import { describePlacement, placementRowOf, ruleHashOf } from '../shards/placements.ts'
import type { Placement } from '../shards/placements.ts'
import { StateTable } from '../shards/state-table.ts'
import type { MoveDialect, TableDefinition } from './dialect.ts'
import { mapSettled, type MoveConnections } from './fence.ts'
import { hasCode, moveFailed, otherSide, shardsOf, type Move, type MovingTable } from './state.ts'
import { moveFenceDdl } from './ddl.ts'

const undoLog = 'undo_log'
/** The number of undo logs that are read at a time. Each may be several megabytes. */
const undoPageRows = 20

/** A table on one shard. */
export interface ShardTable {
  readonly table: MovingTable
  readonly side: Side
  readonly run: RunSql
  /** The name for messages: `"orders" on "s1"`. */
  readonly name: string
  readonly definition: TableDefinition | undefined
}

export async function describeShardTables(
  move: Move,
  connections: MoveConnections,
  sql: MoveDialect,
): Promise<ShardTable[]> {
  const shardTables: ShardTable[] = []
  for (const table of move.tables) {
    for (const side of ['from', 'to'] as const) {
      const described = await mapSettled(table[side].shards, async (index) => {
        const run = connections.on(index)
        const name = `"${table.to.name}" on "${move.rules.shards[index]}"`
        return { table, side, run, name, definition: await sql.describe(run, table.to.name) }
      })
      shardTables.push(...described)
    }
  }
  return shardTables
}

/** Describes a table as lines that must be equal on all shards. */
export function describeDefinition({ quoted, key, columns }: TableDefinition): string[] {
  return [
    `the name ${quoted}`,
    `the primary key (${key.map(({ name }) => name).join(', ')})`,
    ...columns.map((one) => `${one.quoted} ${one.type}${one.isGenerated ? ' (generated)' : ''}`),
  ]
}

export function checkShardTables(move: Move, shardTables: readonly ShardTable[]): void {
  const schemaDiffersError = (message: string) =>
    dbproxyError('SETTEE_DBPROXY_SCHEMA_DIFFERS', message)
  const movingNames = new Set(move.tables.map(({ to }) => to.name.toLowerCase()))
  for (const { table, name, definition } of shardTables) {
    if (definition === undefined)
      throw schemaDiffersError(`the table ${name} does not exist; create it on that shard`)
    const reference = shardTables.find((shardTable) => shardTable.table === table)!
    const [actualLines, expectedLines] = [
      describeDefinition(definition),
      describeDefinition(reference.definition!),
    ]
    const extraLine = actualLines.find((line) => !expectedLines.includes(line))
    const missingLine = expectedLines.find((line) => !actualLines.includes(line))
    if (extraLine !== undefined)
      throw schemaDiffersError(`${name} has ${extraLine}, but ${reference.name} does not`)
    if (missingLine !== undefined)
      throw schemaDiffersError(`${reference.name} has ${missingLine}, but ${name} does not`)
    // An INSERT without a column list would assign its values to different columns on this shard.
    if (actualLines.join() !== expectedLines.join()) {
      throw schemaDiffersError(
        `${name} has its columns in a different order than ${reference.name}`,
      )
    }

    const refuse = (reason: string) => moveFailed(`${name} cannot be moved: ${reason}`)
    if (definition.key.length === 0) throw refuse('it has no primary key; add one')
    const child = definition.children.find((other) => !movingNames.has(other.toLowerCase()))
    if (child !== undefined) {
      throw refuse(
        `a foreign key of "${child}" references it; drop the foreign key, or move both tables`,
      )
    }
    if (definition.unmovableReason !== undefined) throw refuse(definition.unmovableReason)
  }
}

/**
 * Checks that the target shards have the same broadcast tables as the first, and creates the table
 * for XA's proof rows there.
 */
export async function checkSupportingTables(
  move: Move,
  connections: MoveConnections,
  sql: MoveDialect,
  targetSide: Side,
): Promise<void> {
  const broadcastTables = [...move.rules.to.values()].filter(({ kind }) => kind === 'everywhere')
  const checksumOn = async (index: number, table: string): Promise<string | undefined> => {
    const definition = await sql.describe(connections.on(index), table)
    if (definition === undefined) return undefined
    // A sum of hashes needs no sorting and constant memory, regardless of the table size.
    const sums = `COUNT(*), SUM(${sql.asNumber(definition.digest)})`
    return (await connections.on(index)(`SELECT ${sums} FROM ${definition.quoted}`)).join()
  }
  const [firstShard] = move.rules.shards
  for (const index of shardsOf(move, targetSide))
    await openOwnTable(move.dialect, move.shards[index]!.primary, barrierTable)
  for (const { name: table } of broadcastTables) {
    const expected = await checksumOn(0, table)
    for (const index of expected === undefined ? [] : shardsOf(move, targetSide)) {
      if ((await checksumOn(index, table)) === expected) continue
      throw moveFailed(
        `the shard "${move.rules.shards[index]}" needs the table "${table}", with the same rows, as it exists on "${firstShard}"; copy the table to that shard`,
      )
    }
  }
}

/**
 * Returns the xid of a transaction that AT mode could still roll back on this table. After the
 * switch, the fence would reject that rollback, and the changes would remain on the other side. No
 * new transactions of this kind start once the table has triggers.
 */
export async function findUndoable(
  sql: MoveDialect,
  shardTable: ShardTable,
): Promise<Cell | undefined> {
  const log = await sql.describe(shardTable.run, undoLog)
  const [xid, branch, info] = ['xid', 'branch_id', 'rollback_info'].map((expected) =>
    log?.columns.find(({ name }) => name === expected),
  )
  if (xid === undefined || branch === undefined || info === undefined) return undefined
  const table = shardTable.table.to.name.toLowerCase()
  for (let after = 'TRUE'; ;) {
    const rows =
      await shardTable.run(`SELECT ${xid.read}, ${branch.read}, ${info.read}, xid, context
      FROM ${log!.quoted} t WHERE log_status = 0 AND (${after})
      ORDER BY t.xid, t.branch_id LIMIT ${undoPageRows}`)
    for (const [, , hex, ownerXid, context] of rows) {
      const bytes = Buffer.from((hex ?? '').replace(/^\\x/, ''), 'hex')
      const names = await tablesOfUndoLog({ context: context ?? '', bytes })
      if (names?.some((name) => name.toLowerCase() === table) ?? true) return ownerXid
    }
    if (rows.length < undoPageRows) return undefined
    const [lastXid, lastBranch] = rows.at(-1)!
    after = sql.after([xid, branch], [xid.write(lastXid!), branch.write(lastBranch!)])
  }
}

/**
 * Records the side to which the tables go, and resolves when processes with other rules have stopped
 * using them.
 * @param isMoving whether only rules that declare this move are valid.
 */
export async function recordPlacements(move: Move, side: Side, isMoving: boolean): Promise<void> {
  const state = new StateTable(move.dialect, move.shards[0]!)
  const records = await state.read('table ')
  for (const table of move.tables) {
    const row = placementRowOf(move.rules, table.to.name)
    const { former = [] } = JSON.parse(records.get(row) ?? '{}') as Partial<Placement>
    const replacedRules = [...former, ruleHashOf(table[otherSide(side)])]
    const placement = describePlacement(move.rules, table.to.name, table[side], replacedRules)
    await state.write(row, JSON.stringify({ ...placement, move: move.id, isMoving }))
  }
  await state.publish()
  if (isMoving) await state.awaitProcesses()
}

export async function checkEmpty(shardTables: readonly ShardTable[]): Promise<void> {
  for (const { run, name, definition } of shardTables) {
    const rows = await run(`SELECT 1 FROM ${definition!.quoted} LIMIT 1`)
    if (rows.length === 0) continue
    throw moveFailed(
      `${name} has rows, which a move would delete; if you do not need them, TRUNCATE the table`,
    )
  }
}

/**
 * Installs the fence, the log and the triggers, replacing whatever an earlier run or move has left
 * behind.
 */
export async function install(
  sql: MoveDialect,
  shardTable: ShardTable,
  isOpen: boolean,
): Promise<void> {
  const { run, table, definition } = shardTable
  await run(moveFenceDdl(sql.tableOptions))
  await uninstall(sql, shardTable)
  await run(`INSERT INTO settee_move_fence VALUES ('${table.tableHash}', ${isOpen})`)
  await sql.install(run, definition!, table.tableHash)
}

export async function uninstall(
  sql: MoveDialect,
  { run, table, definition }: ShardTable,
): Promise<void> {
  await sql.remove(run, definition!, table.tableHash, false)
  await run(`DELETE FROM settee_move_fence WHERE mark = '${table.tableHash}'`).catch(
    (error: unknown) => {
      if (!hasCode(error, ['42P01', 1146])) throw error
    },
  )
}
