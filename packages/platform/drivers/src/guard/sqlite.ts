/** Guards the classes of `node:sqlite`. */
import type { DatabaseSync, StatementSync } from 'node:sqlite'
import { currentContext } from '@settee/kit/internal'
import { runOutside } from '../caller-context.ts'
import { scopeOf } from './barrier-scope.ts'
import { guardConnection, joinBarrier, type HandleKind } from './guard-method.ts'
import { hookMethod, ownerOf, roleOf, setOwner, setRole, type Method } from './handles.ts'

const databaseKind: HandleKind<DatabaseSync> = {
  driver: 'node:sqlite',
  dialect: 'sqlite',
  databaseOf: nameOf,
  textOf: (_, [text]) => (typeof text === 'string' ? text : undefined),
  fail(_, __, error) {
    throw error
  },
}

const statementKind: HandleKind<StatementSync> = {
  ...(databaseKind as HandleKind<object>),
  // The database of a statement that was prepared before the guard is not known.
  handleOf: (statement) => ownerOf(statement) ?? statement,
  databaseOf: (statement) => nameOf(ownerOf(statement) as DatabaseSync | undefined),
  textOf: (statement) => statement.sourceSQL,
}

const tagStoreKind: HandleKind<{ readonly db: DatabaseSync }> = {
  ...(databaseKind as HandleKind<object>),
  handleOf: (store) => store.db,
  databaseOf: (store) => nameOf(store.db),
  textOf: (_, [strings]) => (Array.isArray(strings) ? strings.join('?') : ''),
}

const runMethods = ['run', 'get', 'all', 'iterate']

/** A file has one writer at a time, so SQLite itself stops a second connection beside a barrier. */
function nameOf(database: DatabaseSync | undefined): string {
  const own = scopeOf(currentContext())?.connection
  return own === undefined || own.handle === database ? 'main' : 'another'
}

export function guardSqlite(): void {
  const sqlite = process.getBuiltinModule('node:sqlite')
  const database = sqlite.DatabaseSync.prototype
  for (const name of ['exec', 'applyChangeset'])
    hookMethod(database, name, (method) => guard(databaseKind, method))
  for (const name of runMethods)
    hookMethod(sqlite.StatementSync.prototype, name, (method) => guard(statementKind, method))
  hookMethod(
    database,
    'prepare',
    (prepare) =>
      function (this: DatabaseSync, ...args: unknown[]) {
        const statement = prepare.apply(this, args) as StatementSync
        setOwner(statement, this)
        return statement
      },
  )
  // The module does not export the class of tag stores.
  using probe = new sqlite.DatabaseSync(':memory:')
  const store = probe.createTagStore()
  for (const name of runMethods) hookMethod(store, name, (method) => guard(tagStoreKind, method))
}

/** Some errors roll the transaction back, after which each statement would commit by itself. */
function guard<Receiver extends object>(kind: HandleKind<Receiver>, method: Method): Method {
  const guarded = guardConnection(kind, method)
  return function (this: Receiver, ...args: unknown[]) {
    const context = currentContext()
    const scope = scopeOf(context)
    if (scope === undefined && context.xid === undefined) return method.apply(this, args)
    const handle = kind.handleOf?.(this) ?? this
    if (scope === undefined || context.xid !== undefined)
      return (roleOf(handle) !== undefined || isScratch(handle) ? method : guarded).apply(
        this,
        args,
      )
    const own = scope.connection?.handle as Partial<DatabaseSync> | undefined
    if (scope.isOpen && own?.isTransaction === false) scope.abort ??= { cause: undefined }
    return guarded.apply(this, args)
  }
}

const wrappedDatabases = new WeakSet<object>()

/** A database in memory that AT mode does not manage stores nothing, like a variable. */
function isScratch(handle: Partial<DatabaseSync>): boolean {
  return handle.isOpen === true && handle.location!() === null && !wrappedDatabases.has(handle)
}

/**
 * Returns the view of a database through which AT mode writes. The application's own references
 * stay unwrapped, because nothing that they write is undone.
 */
export function createWrappedView(database: DatabaseSync): DatabaseSync {
  wrappedDatabases.add(database)
  const members: Record<string | symbol, unknown> = {
    exec: (text: string) => runOutside(() => database.exec(text)),
    prepare(...args: Parameters<DatabaseSync['prepare']>) {
      const statement = database.prepare(...args)
      setOwner(statement, view)
      return statement
    },
  }
  const view = new Proxy(members, {
    get(_, key) {
      const value: unknown = Object.hasOwn(members, key) ? members[key] : Reflect.get(database, key)
      return typeof value === 'function' && !Object.hasOwn(members, key)
        ? value.bind(database)
        : value
    },
  }) as unknown as DatabaseSync
  setRole(view, 'wrapped')
  return view
}

interface Queries {
  query: Method
}

const clientKind: HandleKind<object> = {
  ...(databaseKind as HandleKind<object>),
  databaseOf: () => 'main',
  fail: (_, __, error) => Promise.reject(error),
}

/** Makes the pool of AT mode use the transaction of a barrier that runs on it. */
export function guardSqlitePool(pool: Queries & { transaction: Method }): void {
  const { query, transaction } = pool
  const poolKind: HandleKind<object> = {
    ...clientKind,
    databaseOf() {
      const own = scopeOf(currentContext())?.connection
      return own !== undefined && ownerOf(own.handle) === pool ? 'main' : 'another'
    },
  }
  setRole(pool, 'wrapped')
  pool.query = joinBarrier('query', guardConnection(poolKind, query)).bind(pool)
  pool.transaction = (run: (client: Queries) => unknown) => {
    if (scopeOf(currentContext()) === undefined) return transaction(run)
    return transaction((client: Queries) => {
      setOwner(client, pool)
      setRole(client, 'wrapped')
      client.query = guardConnection(clientKind, client.query).bind(client)
      return run(client)
    })
  }
}
