/** Declares pools whose writes belong to no global transaction and to no barrier. */
import { branchError } from '../errors.ts'
import type { JsSql } from '../postgres/postgres-js/driver.ts'
import { roleOf, setRole } from './handles.ts'
import { guardWrites } from './install.ts'
import { declarePostgresJsOutside } from './postgres-js.ts'

const factoryNames: ReadonlySet<string | symbol> = new Set([
  'Client',
  'Pool',
  'Connection',
  'connect',
  'createConnection',
  'createPool',
])

/**
 * Declares that the writes of a pool are meant to stay when a global transaction rolls back, and may
 * be repeated when the work of a barrier is. Without it, such writes are refused there.
 *
 * ```ts
 * const auditLog = outsideTransactions(new pg.Pool({ database: 'audit' }))
 * auditLog.on('error', (error) => console.warn(error.message))
 * const source = new DataSource({ type: 'postgres', driver: outsideTransactions(pg) })
 * ```
 *
 * @param target a pool or connection of `pg`, `postgres`, `mysql2`, `mariadb` or `node:sqlite`,
 *   which is returned. For an ORM that opens its own connections, pass the module `pg`, `mysql2` or
 *   `mariadb`, and give the ORM the result.
 * @throws SETTEE_TX_BAD_OPTION for anything else, and for a pool that `at` or `xa` has wrapped.
 */
export function outsideTransactions<Target extends object>(target: Target): Target {
  guardWrites(Object(target) as object)
  const has = (...names: string[]): boolean => names.every((name) => name in Object(target))
  if (has('Client', 'Pool') || has('createPool', 'createConnection')) return declareModule(target)
  const handle = findHandle(Object(target) as Record<string, unknown>)
  if (handle === undefined) {
    throw branchError(
      'SETTEE_TX_BAD_OPTION',
      'outsideTransactions() takes a pool or connection of pg, postgres, mysql2, mariadb or ' +
        'node:sqlite, or the module pg, mysql2 or mariadb',
    )
  }
  if (roleOf(handle) === 'wrapped') {
    throw branchError(
      'SETTEE_TX_BAD_OPTION',
      'the pool is under global transactions; pass another pool to outsideTransactions(), or send ' +
        'single statements in tx.outside()',
    )
  }
  if (has('unsafe')) declarePostgresJsOutside(target as JsSql)
  else setRole(handle, 'outside')
  return target
}

function findHandle(target: Record<string, unknown>): object | undefined {
  if ('unsafe' in target) return (target as unknown as JsSql).unsafe('').handler
  if ('batch' in target) return target['info'] ?? target
  const marks = ['newClient', 'connectionParameters', 'addCommand', '_freeConnections', 'location']
  if (marks.some((name) => name in target)) return target
  // The promise API of mysql2 wraps the objects of the callback API.
  const inner = 'execute' in target ? (target['pool'] ?? target['connection']) : undefined
  return inner ? findHandle(inner as Record<string, unknown>) : undefined
}

function declareModule<Module extends object>(module: Module): Module {
  const declare = (created: object): object =>
    created instanceof Promise ? created.then(declare) : outsideTransactions(created)
  const wrappers = new Map<string | symbol, unknown>()
  const wrap = (key: string | symbol, value: object): object => {
    if (key === 'default' || key === 'native') return declareModule(value)
    return new Proxy(value as () => object, {
      apply: (create, _, args) => declare(Reflect.apply(create, module, args) as object),
      construct: (create, args, newTarget) =>
        declare(Reflect.construct(create, args, newTarget) as object),
    })
  }
  return new Proxy(module, {
    get(target, key) {
      const value: unknown = Reflect.get(target, key)
      if (!value || !(factoryNames.has(key) || key === 'default' || key === 'native')) return value
      if (!wrappers.has(key)) wrappers.set(key, wrap(key, value))
      return wrappers.get(key)
    },
  })
}
