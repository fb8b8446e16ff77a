/**
 * Checks the stored functions that a statement can reach, directly or through views, because a
 * function that writes would change rows without an image. It reads their bodies, since the server
 * does not enforce a declaration such as READS SQL DATA. What it cannot read, it refuses.
 */
import { refuse } from '@settee/drivers/internal'
import { queryCatalog, textOf, type MysqlSession } from '@settee/drivers/internal/mysql'
import { reportsOnPreviousStatement } from '@settee/drivers/internal/mysql-statements'
import type { Clock } from '@settee/kit/internal'
import { quoteName } from './column-types.ts'
import type { NamedCall } from './expressions.ts'
import { readProgram, readRoutine, readRoutineRemedy } from './read-program.ts'
import type { StoredProgram } from './stored-program.ts'

export interface RoutineCacheOptions {
  /** How long information about a name is cached, in ms. */
  readonly ttlMs: number
  /** Maximum number of cached names. */
  readonly maxNames: number
  readonly clock: Clock
}

interface StoredObject {
  readonly type: 'FUNCTION' | 'PROCEDURE' | 'VIEW'
  readonly schema: string
  readonly name: string
}

/** The server's own views call no function that writes. */
const systemSchemas = /^(?:information_schema|performance_schema|mysql|sys)$/i

export class RoutineCache {
  readonly #options: RoutineCacheOptions
  #harmlessNames = new Set<string>()
  /** For the calls of a plan that are all harmless: the default database with which they were checked. */
  #harmless = new WeakMap<object, string | undefined>()
  #expiresMs = 0

  constructor(options: RoutineCacheOptions) {
    this.#options = options
  }

  clear(): void {
    this.#harmlessNames = new Set()
    this.#harmless = new WeakMap()
    this.#expiresMs = this.#options.clock.monotonic() + this.#options.ttlMs
  }

  /** @throws SETTEE_TX_UNSUPPORTED_SQL when one of the calls may write. */
  async check(session: MysqlSession, calls: readonly NamedCall[] | undefined): Promise<void> {
    if (calls === undefined) return
    const { clock, maxNames } = this.#options
    if (this.#expiresMs <= clock.monotonic() || this.#harmlessNames.size >= maxNames) this.clear()
    // A concurrent call may replace both during a query.
    const [names, harmless] = [this.#harmlessNames, this.#harmless]
    const { database = '' } = await session.state()
    if (harmless.get(calls) === database) return
    for (const { isTable, name, schema } of calls) {
      if (!isTable && schema === undefined && reportsOnPreviousStatement(name)) continue
      const object = {
        type: isTable ? 'VIEW' : 'FUNCTION',
        schema: schema ?? database,
        name,
      } as const
      const key = JSON.stringify(object)
      const refusal = names.has(key) ? undefined : await judge(session, object)
      // A refusal is not cached, because the user may remove its cause.
      if (refusal !== undefined) throw refusal
      names.add(key)
    }
    harmless.set(calls, database)
  }
}

const functionSql = `SELECT 1 FROM information_schema.ROUTINES
WHERE ROUTINE_TYPE = 'FUNCTION' AND ROUTINE_SCHEMA = ? AND ROUTINE_NAME = ?`
const viewSql = `SELECT 1 FROM information_schema.TABLES
WHERE TABLE_TYPE = 'VIEW' AND TABLE_SCHEMA = ? AND TABLE_NAME = ?`

/** The catalog lists neither built-in functions, nor what the server would not let this user run. */
async function judge(session: MysqlSession, named: StoredObject): Promise<Error | undefined> {
  const { type, schema, name } = named
  if (type === 'VIEW' && systemSchemas.test(schema)) return undefined
  const rows = await queryCatalog(session, type === 'VIEW' ? viewSql : functionSql, [schema, name])
  if (rows.length === 0) return undefined
  const pending = [{ ...named, program: await readProgram(session, type, schema, name) }]
  const seen = new Set([describe(named)])
  const isNew = (one: StoredObject): boolean => seen.size < seen.add(describe(one)).size
  for (const { program, ...object } of pending) {
    if (program === undefined) return refuseUnreadable(named, object)
    if (program.writesTables) return refuseWriter(named, object)
    for (const call of program.calls) {
      const routine = { ...call, schema: call.schema ?? object.schema }
      if (isNew(routine) && routine.schema !== 'sys')
        pending.push({ ...routine, program: await readRoutine(session, routine.schema, call) })
    }
    for (const view of await findViews(session, program, object.schema)) {
      if (isNew(view))
        pending.push({
          ...view,
          program: await readProgram(session, 'VIEW', view.schema, view.name),
        })
    }
  }
  return undefined
}

/** The views that a body may name: those in its own schema, and in a schema that it names. */
async function findViews(
  session: MysqlSession,
  { names }: StoredProgram,
  ownSchema: string,
): Promise<readonly StoredObject[]> {
  const list = [...new Set([...names, ownSchema])]
  const marks = list.map(() => '?').join(', ')
  const rows = await queryCatalog(
    session,
    'SELECT TABLE_SCHEMA, TABLE_NAME FROM information_schema.TABLES ' +
      `WHERE TABLE_TYPE = 'VIEW' AND TABLE_SCHEMA IN (${marks}) AND TABLE_NAME IN (${marks})`,
    [...list, ...list],
  )
  return rows
    .map((row) => ({ type: 'VIEW', schema: textOf(row[0]!)!, name: textOf(row[1]!)! }) as const)
    .filter(({ schema }) => !systemSchemas.test(schema))
}

function describe({ type, schema, name }: StoredObject): string {
  return `the ${type.toLowerCase()} "${schema}.${name}"`
}

function subjectOf(named: StoredObject): string {
  return `${named.type === 'VIEW' ? 'a read' : 'a call'} of ${describe(named)}`
}

function refuseWriter(named: StoredObject, writer: StoredObject): Error {
  const who = describe(writer) === describe(named) ? 'it' : describe(writer)
  return refuse(
    subjectOf(named),
    `${who} writes a table, which cannot be undone`,
    'send its statements one by one',
  )
}

function refuseUnreadable(named: StoredObject, hidden: StoredObject): Error {
  return refuse(
    subjectOf(named),
    `this user cannot read ${describe(hidden)} to see whether it writes`,
    hidden.type === 'VIEW'
      ? `grant the user SELECT and SHOW VIEW on ${quoteName(hidden.schema)}.*`
      : readRoutineRemedy,
  )
}
