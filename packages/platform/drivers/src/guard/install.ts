/** Installs the checks of writes on the libraries of a process. */
import { trackDrizzle, trackKnex, trackKnexRaw, trackPostgresJs } from '../lazy/builders.ts'
import { guardPrismaAdapter } from '../prisma/adapter-check.ts'
import { installPrismaHook } from '../prisma/tracing-hook.ts'
import type { JsSql } from '../postgres/postgres-js/driver.ts'
import { LibraryFinder, type LibraryFile } from './find-libraries.ts'
import { guardMariadbConnection, guardMariadbModule, guardMariadbPool } from './mariadb.ts'
import { guardMysql2Connection, guardMysql2Pool } from './mysql2.ts'
import { guardPgClient, guardPgPool } from './pg.ts'
import { guardPostgresJs } from './postgres-js.ts'
import { guardSqlite } from './sqlite.ts'

interface Class {
  readonly prototype: object
}

const ofClass = (path: string, hook: (prototype: object) => void): LibraryFile => ({
  path,
  hook: ({ prototype }: Class) => hook(prototype),
})

function hookPostgresJs(prototype: object): void {
  guardPostgresJs(prototype)
  trackPostgresJs(prototype)
}

const onQueryClass = ({ Query }: { readonly Query: Class }): void => hookPostgresJs(Query.prototype)
const onQueryPromise = ({ QueryPromise }: { readonly QueryPromise: Class }): void =>
  trackDrizzle(QueryPromise.prototype)
const mariadbModule = { isModule: true, loadsAfter: 'denque/index.js', hook: guardMariadbModule }

const libraryFiles: readonly LibraryFile[] = [
  ofClass('pg/lib/client.js', guardPgClient),
  ofClass('pg/lib/native/client.js', guardPgClient),
  ofClass('pg-pool/index.js', guardPgPool),
  ofClass('mysql2/lib/connection.js', guardMysql2Connection),
  ofClass('mysql2/lib/pool.js', guardMysql2Pool),
  { path: 'mariadb/promise.js', ...mariadbModule },
  { path: 'mariadb/callback.js', ...mariadbModule },
  { path: 'mariadb/dist/promise.cjs', hook: guardMariadbModule },
  { path: 'mariadb/dist/callback.cjs', hook: guardMariadbModule },
  { path: 'postgres/src/query.js', isModule: true, hook: onQueryClass },
  { path: 'postgres/cjs/src/query.js', hook: onQueryClass },
  { path: 'drizzle-orm/query-promise.js', isModule: true, hook: onQueryPromise },
  { path: 'drizzle-orm/query-promise.cjs', hook: onQueryPromise },
  { path: '@prisma/adapter-pg/dist/index.mjs', isModule: true, hook: guardPrismaAdapter },
  { path: '@prisma/adapter-pg/dist/index.js', hook: guardPrismaAdapter },
  { path: '@prisma/adapter-mariadb/dist/index.mjs', ...mariadbModule, hook: guardPrismaAdapter },
  { path: '@prisma/adapter-mariadb/dist/index.js', hook: guardPrismaAdapter },
  ofClass('knex/lib/query/querybuilder.js', trackKnex),
  ofClass('knex/lib/raw.js', trackKnexRaw),
]

let finder: LibraryFinder | undefined

/**
 * From now on, refuses the writes that a global transaction could not undo, or that would escape a
 * barrier. It covers existing pools, and libraries that are loaded later.
 * @param example a pool, connection or module, whose driver is covered even if it has been bundled.
 */
export function guardWrites(example?: object): void {
  if (finder === undefined) {
    finder = new LibraryFinder(libraryFiles)
    installPrismaHook()
    guardSqlite()
    finder.scan(findCallers())
  } else if (example === undefined) finder.scan(findCallers())
  if (example !== undefined) guardDriverOf(example)
}

function findCallers(): string[] {
  const sites = process.getBuiltinModule('node:util').getCallSites(8, { sourceMap: false })
  return sites.map(({ scriptName }) => scriptName)
}

function guardDriverOf(example: object): void {
  const has = (...names: string[]): boolean => names.every((name) => name in example)
  const { Client, Pool, Connection, pool, connection } = example as Record<string, Class>
  if (has('unsafe', 'reserve'))
    hookPostgresJs(Object.getPrototypeOf((example as JsSql).unsafe('')) as object)
  else if (has('connectionParameters', 'query')) guardPgClient(example)
  else if (has('Client', 'Pool') || has('Client', 'newClient')) {
    guardPgClient(Client!.prototype)
    guardPgPool(Pool?.prototype ?? example)
  } else if (has('addCommand')) guardMysql2Connection(example)
  else if (has('_freeConnections')) guardMysql2Pool(example)
  else if (has('createPoolPromise')) {
    guardMysql2Connection(Connection!.prototype)
    guardMysql2Pool(Pool!.prototype)
  } else if (has('batch', 'totalConnections')) guardMariadbPool(example)
  else if (has('batch', 'changeUser')) guardMariadbConnection(example)
  else if (has('execute') && typeof (pool ?? connection) === 'object')
    guardDriverOf((pool ?? connection)!)
}
