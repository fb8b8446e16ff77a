/**
 * Refuses changes of tables of engines such as MyISAM, which silently apply a change permanently
 * even inside a branch. A view, a trigger or a routine can reach such a table too.
 */
import { refuse } from '@settee/drivers/internal'
import { queryCatalog, textOf, type MysqlSession } from '@settee/drivers/internal/mysql'
import { remember, type Clock } from '@settee/kit/internal'
import { wordsOf, type Plan } from './plan.ts'

/** Rejects with SETTEE_TX_UNSUPPORTED_SQL when a statement may change a table of such an engine. */
export type EngineCheck = (session: MysqlSession, plan: Plan) => Promise<void>

/** How long the findings about a name are cached, in ms. */
const ttlMs = 60_000
/** A cache is cleared at this size. */
const maxNames = 10_000

const engineJoin = `FROM information_schema.TABLES t
  LEFT JOIN information_schema.ENGINES e ON e.ENGINE = t.ENGINE WHERE t.TABLE_SCHEMA = ?`
const selectEngine = `SELECT t.ENGINE, e.XA ${engineJoin} AND t.TABLE_NAME = ?`
const selectUnsafeTables = `SELECT t.TABLE_NAME ${engineJoin}
  AND t.TABLE_TYPE = 'BASE TABLE' AND t.ENGINE IS NOT NULL AND COALESCE(e.XA, 'NO') <> 'YES'`

/** Each lists names with their code, which is empty if the user may not read it. */
const selectCode = {
  view: 'SELECT TABLE_NAME, VIEW_DEFINITION FROM information_schema.VIEWS WHERE TABLE_SCHEMA = ?',
  trigger:
    'SELECT EVENT_OBJECT_TABLE, ACTION_STATEMENT FROM information_schema.TRIGGERS WHERE EVENT_OBJECT_SCHEMA = ?',
  routine:
    'SELECT ROUTINE_NAME, ROUTINE_DEFINITION FROM information_schema.ROUTINES WHERE ROUTINE_SCHEMA = ?',
} as const

/** For each name in lower case, the table of such an engine that it may reach. */
interface UnsafeNames {
  /** Tables and views that reach it when they are changed. */
  readonly changed: Map<string, string>
  /** Routines and views that reach it whenever they are named. */
  readonly named: Map<string, string>
}

export function createEngineCheck(clock: Clock): EngineCheck {
  const verifiedUntil = new Map<string, number>()
  const bySchema = new Map<string, { readonly names: UnsafeNames; readonly expiresMs: number }>()

  async function checkEngine(session: MysqlSession, schema: string, name: string): Promise<void> {
    const key = `${schema}\0${name}`
    if (clock.monotonic() < (verifiedUntil.get(key) ?? -Infinity)) return
    const [[engine, hasXa] = []] = await queryCatalog(session, selectEngine, [schema, name])
    // The server will report a missing table itself. A view has no engine.
    if (engine === undefined) return
    if (engine !== null && String(hasXa) !== 'YES')
      throw refuse(`a change of "${name}"`, `${String(engine)} cannot prepare it`, 'use InnoDB')
    remember(verifiedUntil, maxNames, key, clock.monotonic() + ttlMs)
  }

  async function unsafeNamesOf(session: MysqlSession, schema: string): Promise<UnsafeNames> {
    const cached = bySchema.get(schema)
    if (cached !== undefined && clock.monotonic() < cached.expiresMs) return cached.names
    const names = await readUnsafeNames(session, schema)
    remember(bySchema, maxNames, schema, { names, expiresMs: clock.monotonic() + ttlMs })
    return names
  }

  function refuseIfReached(schema: string, name: string, table: string | undefined): void {
    if (table === undefined) return
    // The user may now remove the cause.
    bySchema.delete(schema)
    throw refuse(
      `a statement with "${name}"`,
      `it may change the table "${table}" through a view, trigger or routine, and the engine of that table cannot prepare a change`,
      `convert "${table}" to InnoDB, or let this user read the code that does not name it`,
    )
  }

  return async (session, { kind, tables, words }) => {
    if (kind !== 'read' && kind !== 'write') return
    const { database = '' } = await session.state()
    for (const { schema: { name: schema } = { name: database }, name } of tables) {
      await checkEngine(session, schema, name.name)
      const { changed } = await unsafeNamesOf(session, schema)
      refuseIfReached(schema, name.name, changed.get(name.name.toLowerCase()))
    }
    const { named } = await unsafeNamesOf(session, database)
    if (named.size > 0)
      for (const word of words!()) refuseIfReached(database, word, named.get(word))
  }
}

/** Most schemas have no such table, and need only the first query. */
async function readUnsafeNames(session: MysqlSession, schema: string): Promise<UnsafeNames> {
  const read = async (sql: string): Promise<string[][]> =>
    (await queryCatalog(session, sql, [schema])).map((row) => row.map((one) => textOf(one) ?? ''))
  const tables = (await read(selectUnsafeTables)).map(([name]) => name!)
  const changed = new Map(tables.map((name) => [name.toLowerCase(), name]))
  const named = new Map<string, string>()
  if (tables.length === 0) return { changed, named }
  const code = []
  for (const [kind, sql] of Object.entries(selectCode)) {
    for (const [name, text] of await read(sql))
      code.push({ kind, name: name!.toLowerCase(), words: wordsOf(text!) })
  }
  for (let count = -1; count < (count = changed.size + named.size);) {
    for (const { kind, name, words } of code) {
      const find = (names: Map<string, string>): string | undefined =>
        words.map((word) => names.get(word)).find(Boolean)
      const writes = kind === 'view' || words.some((word) => writeWords.has(word))
      const called = find(named) ?? (words.length === 0 ? tables[0] : undefined)
      const written = called ?? (writes ? find(changed) : undefined)
      if (written !== undefined) (kind === 'routine' ? named : changed).set(name, written)
      if (called !== undefined && kind === 'view') named.set(name, called)
    }
  }
  return { changed, named }
}

const writeWords: ReadonlySet<string> = new Set([
  'insert',
  'replace',
  'update',
  'delete',
  'execute',
])
