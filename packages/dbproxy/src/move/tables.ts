/** The moving tables on their shards: whether they can move, and the triggers that a move gives them. */
import type { RunSql, Side } from '../engine/parts.ts'
import type { Cell } from '../engine/ports.ts'
import { dbproxyError } from '../errors.ts'
import type { MoveDialect, Shape } from './dialect.ts'
import { together, type Crew } from './fence.ts'
import { hasCode, moveFailed, shardsOf, type Move, type MovingTable } from './state.ts'

const barrier = 'settee_barrier'
const undoLog = 'undo_log'

/** A table on one shard. */
export interface Place {
  readonly table: MovingTable
  readonly side: Side
  readonly run: RunSql
  /** For people: `orders on s1`. */
  readonly name: string
  readonly shape: Shape | undefined
}

export async function findPlaces(move: Move, crew: Crew, sql: MoveDialect): Promise<Place[]> {
  const places: Place[] = []
  for (const table of move.tables) {
    for (const side of ['from', 'to'] as const) {
      const found = await together(table[side].shards, async (index) => {
        const run = crew.on(index)
        const name = `${table.to.name} on ${move.rules.shards[index]}`
        return { table, side, run, name, shape: await sql.describe(run, table.to.name) }
      })
      places.push(...found)
    }
  }
  return places
}

/** What must be equal on all shards, line by line. */
export function linesOf({ quoted, key, columns }: Shape): string[] {
  return [
    `the name ${quoted}`,
    `the primary key (${key.map(({ name }) => name).join(', ')})`,
    ...columns.map((one) => `${one.quoted} ${one.type}${one.isGenerated ? ' (generated)' : ''}`),
  ]
}

export function checkPlaces(move: Move, places: readonly Place[]): void {
  const differs = (message: string) => dbproxyError('SETTEE_DBPROXY_SCHEMA_DIFFERS', message)
  const moving = new Set(move.tables.map(({ to }) => to.name.toLowerCase()))
  for (const { table, name, shape } of places) {
    if (shape === undefined) throw differs(`there is no table ${name}; create it there`)
    const first = places.find((place) => place.table === table)!
    const [mine, theirs] = [linesOf(shape), linesOf(first.shape!)]
    const extra = mine.find((line) => !theirs.includes(line))
    const lacking = theirs.find((line) => !mine.includes(line))
    if (extra !== undefined) throw differs(`${name} has ${extra}, but ${first.name} has not`)
    if (lacking !== undefined) throw differs(`${first.name} has ${lacking}, but ${name} has not`)
    // An INSERT that lists no columns would mean something else there.
    if (mine.join() !== theirs.join()) {
      throw differs(`${name} has its columns in another order than ${first.name}`)
    }

    const refuse = (reason: string) => moveFailed(`${name} cannot be moved: ${reason}`)
    if (shape.key.length === 0) throw refuse('it has no primary key; add one')
    const child = shape.children.find((other) => !moving.has(other.toLowerCase()))
    if (child !== undefined) {
      throw refuse(`a foreign key of ${child} points at it; drop that, or move both tables`)
    }
    if (shape.objection !== undefined) throw refuse(shape.objection)
  }
}

/** What statements on the moved tables will need beside them: equal copies, and the proof of XA. */
export async function checkBeside(
  move: Move,
  crew: Crew,
  sql: MoveDialect,
  goal: Side,
): Promise<void> {
  const copies = [...move.rules.to.values()].filter(({ kind }) => kind === 'everywhere')
  const contentOn = async (index: number, table: string): Promise<string | undefined> => {
    const shape = await sql.describe(crew.on(index), table)
    if (shape === undefined || table === barrier) return shape && ''
    // A sum of hashes needs neither an order nor memory, however large the table is.
    const sums = `COUNT(*), SUM(${sql.asNumber(shape.digest)})`
    return (await crew.on(index)(`SELECT ${sums} FROM ${shape.quoted}`)).join()
  }
  const [home] = move.rules.shards
  for (const table of [barrier, ...copies.map(({ name }) => name)]) {
    const wanted = await contentOn(0, table)
    for (const index of wanted === undefined ? [] : shardsOf(move, goal)) {
      if ((await contentOn(index, table)) === wanted) continue
      const rows = table === barrier ? '' : ', with the same rows,'
      throw moveFailed(
        `${move.rules.shards[index]} needs the table ${table}${rows} as ${home} has it; copy it there`,
      )
    }
  }
}

/**
 * The xid of a transaction that AT mode could still undo in this place, where it would meet the fence
 * and leave its changes on the other side. No more of them come once the table has triggers.
 */
export async function findUndoable(
  move: Move,
  sql: MoveDialect,
  place: Place,
): Promise<Cell | undefined> {
  const log = await sql.describe(place.run, undoLog)
  const info = log?.columns.find(({ name }) => name === 'rollback_info')
  if (info === undefined) return undefined
  const { quoted } = place.shape!
  // With or without its quotes, and a schema before it. What is compressed, or in another form, may be about any table.
  const tests = [quoted, quoted.replaceAll(/^["`]|["`]$/g, '')].flatMap((name) =>
    ['"tableName":"', '.'].map((before) => {
      const hex = Buffer.from(`${before}${JSON.stringify(name).slice(1)},"beforeImage"`).toString(
        'hex',
      )
      return `POSITION(${info.write(move.dialect === 'postgres' ? `\\x${hex}` : hex)} IN rollback_info) > 0`
    }),
  )
  const [row] = await place.run(`SELECT xid FROM ${log!.quoted} WHERE log_status = 0
    AND (context NOT LIKE '%compressorType=NONE%' OR context NOT LIKE '%serializer=jackson%'
      OR ${tests.join(' OR ')}) LIMIT 1`)
  return row?.[0]
}

export async function checkEmpty(places: readonly Place[]): Promise<void> {
  for (const { run, name, shape } of places) {
    const rows = await run(`SELECT 1 FROM ${shape!.quoted} LIMIT 1`)
    if (rows.length === 0) continue
    throw moveFailed(`${name} has rows, which a move would delete; if none is needed, TRUNCATE it`)
  }
}

/** Whatever an earlier run or move has left is replaced. */
export async function install(sql: MoveDialect, place: Place, isOpen: boolean): Promise<void> {
  const { run, table, shape } = place
  await run(`CREATE TABLE IF NOT EXISTS settee_move_fence
    (mark char(16) PRIMARY KEY, is_open boolean NOT NULL) ${sql.tableOptions}`)
  await uninstall(sql, place)
  await run(`INSERT INTO settee_move_fence VALUES ('${table.mark}', ${isOpen})`)
  await sql.install(run, shape!, table.mark)
}

export async function uninstall(sql: MoveDialect, { run, table, shape }: Place): Promise<void> {
  await sql.remove(run, shape!, table.mark, false)
  await run(`DELETE FROM settee_move_fence WHERE mark = '${table.mark}'`).catch(
    (error: unknown) => {
      if (!hasCode(error, ['42P01', 1146])) throw error
    },
  )
}
