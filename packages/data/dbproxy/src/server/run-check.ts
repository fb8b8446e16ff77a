/** Lists the unique keys that do not hold across shards. It connects only to the databases. */
import { EventEmitter } from 'node:events'
import type { Rules } from '../core/rules.ts'
import type { UniqueKey } from '../core/key-definitions.ts'
import { findUnsupported, hasGlobalKeys, printValue } from '../core/unique-keys.ts'
import type { Table } from '../core/layout.ts'
import { findDuplicates } from '../engine/check-keys.ts'
import { createEngine, type Engine } from '../engine/engine.ts'
import type { Link } from '../engine/ports.ts'
import { MysqlLink } from '../routed/mysql/link.ts'
import { PgLink, type PoolClient } from '../routed/postgres/link.ts'
import { loadDialect, openDatabases } from './databases.ts'
import { limitsOf, type ProxySettings } from './settings.ts'

/** The most duplicates that are listed for one key. */
const maxListed = 20

/** @returns whether all keys hold. */
export async function runCheck(
  rules: Rules,
  settings: ProxySettings,
  onProblem: (message: string) => void,
): Promise<boolean> {
  const { dialect, pools } = await openDatabases(settings, rules)
  const engine = createEngine(await loadDialect(dialect), { ...limitsOf(settings), rules, pools })
  const links: Link[] = []
  let isSound = true
  try {
    for (const shard of engine.shards.keys()) links.push(await openLink(engine, shard))
    while (engine.watch !== undefined && engine.watch.side(true) === undefined)
      await engine.watch.wait(true)
    for (const table of engine.rules[engine.watch?.side(true) ?? 'to']!.values()) {
      for (const key of await engine.catalog.readKeys(table)) {
        for await (const problem of findProblems(engine, table, key, links)) {
          isSound = false
          onProblem(problem)
        }
      }
    }
    return isSound
  } finally {
    for (const link of links) link.close(false)
    await engine.close()
  }
}

async function* findProblems(
  { dialect }: Engine,
  table: Table,
  key: UniqueKey,
  links: readonly Link[],
): AsyncGenerator<string> {
  if (key.isLocal || !hasGlobalKeys(table)) return
  const unsupported = findUnsupported(table, [key])
  if (unsupported !== undefined) return yield unsupported.join('; ')
  const subject = `"${key.name}" of "${table.name}"`
  let count = 0
  for await (const value of findDuplicates(
    dialect.name,
    key,
    table.shards.map((one) => links[one]!),
  )) {
    if (count++ < maxListed)
      yield `${subject} has the value ${JSON.stringify(printValue(value).join(', '))} on several shards; change or delete all but one of its rows`
  }
  if (count > maxListed) yield `${subject} has ${count - maxListed} more duplicates`
}

async function openLink(engine: Engine, index: number): Promise<Link> {
  const shard = engine.shards[index]!
  await shard.ready()
  const { pool } = shard.primary
  if (engine.dialect.name === 'postgres') {
    const client = await (pool as { connect(): Promise<PoolClient> }).connect()
    return new PgLink(client, undefined, new EventEmitter())
  }
  type Connection = MysqlLink['connection']
  const { promise, resolve, reject } = Promise.withResolvers<Connection>()
  const mysqlPool = pool as {
    getConnection(done: (error: Error | null, one: Connection) => void): void
  }
  mysqlPool.getConnection((error, connection) => (error ? reject(error) : resolve(connection)))
  const connection = await promise
  return new MysqlLink(connection, undefined, connection.config, engine)
}
