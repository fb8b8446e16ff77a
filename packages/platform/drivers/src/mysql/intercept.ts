/**
 * Installs AT mode on an object of `mysql2` or `mariadb`: a pool, a connection, a cluster, or the
 * driver module for an ORM that opens its own connections. Pools and connections are modified in
 * place, so existing references cannot bypass AT mode.
 */
import type { SetteeError } from '@settee/kit/internal'
import { coverResults, override, runOutside } from '../caller-context.ts'
import { branchError } from '../errors.ts'
import type { MariadbPool, MariadbWrapper } from './mariadb-driver.ts'
import * as mariadb from './mariadb-pool.ts'
import type { Mysql2Cluster, Mysql2Connection, Mysql2Pool } from './mysql2-driver.ts'
import * as mysql2 from './mysql2-pool.ts'
import type { ConnectAt, MysqlAddress, MysqlSource } from './session.ts'

/** The minimal type of a mysql2 pool, with the callback or the promise API. */
export interface Mysql2PoolLike {
  getConnection(...args: never[]): unknown
  query(...args: never[]): unknown
  execute(...args: never[]): unknown
}

/** The minimal type of a mysql2 connection, with the callback or the promise API. */
export interface Mysql2ConnectionLike {
  beginTransaction(...args: never[]): unknown
  query(...args: never[]): unknown
  execute(...args: never[]): unknown
}

/** The target of {@link interceptMysql}: a pool or connection of either driver. */
export type MysqlTarget = Mysql2PoolLike | Mysql2ConnectionLike

type RecognizedTarget =
  | { readonly kind: 'mysql2 pool'; readonly target: Mysql2Pool }
  | { readonly kind: 'mysql2 connection'; readonly target: Mysql2Connection }
  | { readonly kind: 'mysql2 cluster'; readonly target: Mysql2Cluster }
  | { readonly kind: 'mariadb pool'; readonly target: MariadbPool }
  | { readonly kind: 'mariadb connection'; readonly target: MariadbWrapper }
  | { readonly kind: 'mariadb cluster'; readonly target: MariadbWrapper }

/** Whether the value is a pool, connection or cluster of `mysql2` or `mariadb`. */
export function isMysqlTarget(value: unknown): value is MysqlTarget {
  return recognize(value) !== undefined
}

/**
 * Installs AT mode on a pool or connection, in place.
 * @param connectAt creates the AT state of a connection, at its first statement in a global
 *   transaction.
 * @param address for a pool of `mariadb`, which does not expose its address before it connects.
 * @throws SETTEE_TX_BAD_OPTION for any other object, including a connection of a pool, and a
 *   cluster, which has no single database.
 */
export function interceptMysql(
  target: MysqlTarget,
  connectAt: ConnectAt,
  address?: MysqlAddress,
): MysqlSource {
  const recognized = recognize(target)
  switch (recognized?.kind) {
    case 'mysql2 pool':
      coverMysql2(target)
      return mysql2.interceptPool(recognized.target, connectAt)
    case 'mysql2 connection':
      if (recognized.target._pool === undefined || recognized.target._pool === null) {
        coverMysql2(target)
        return mysql2.interceptSingle(recognized.target, connectAt)
      }
      throw badTargetError('it is a connection of a pool; pass the pool instead')
    case 'mysql2 cluster':
    case 'mariadb cluster':
      throw badTargetError(
        'a cluster spans several databases; pass the driver module to atDriver()',
      )
    case 'mariadb pool':
      return mariadb.interceptPool(recognized.target, connectAt, address)
    case 'mariadb connection':
      coverResults(target, statementMethods)
      return mariadb.interceptSingle(recognized.target, connectAt)
    default:
      throw badTargetError('it is not a pool or connection of mysql2 or mariadb')
  }
}

const statementMethods = ['query', 'execute', 'batch', 'commit']

/** The promise API of mysql2 creates its promises above the intercepted callback API. */
function coverMysql2(target: object): object {
  const { promise } = target as { readonly promise?: (...args: unknown[]) => object }
  if (promise === undefined) coverResults(target, statementMethods)
  else override(target, 'promise', (...args: unknown[]) => coverMysql2(promise.apply(target, args)))
  return target
}

/**
 * Installs AT mode on a new pool or connection. `address` comes from the options that created it.
 * `login` distinguishes the users and sockets of one address.
 */
export type Attach = (
  target: MysqlTarget,
  address: MysqlAddress | undefined,
  login?: string,
) => void

/**
 * Wraps a driver module so that its pools and connections have AT mode. For ORMs that create their
 * own connections: `dialectModule` of Sequelize, `driver` of TypeORM, `_driver` of Knex.
 * @param attach called once for each new pool or connection, before the caller receives it.
 * @param wrappers the wrapper of each function, so that modules that share a function share its
 *   wrapper.
 */
export function interceptModule<Module extends object>(
  module: Module,
  attach: Attach,
  wrappers: WeakMap<object, object> = new WeakMap(),
): Module {
  const replace = (key: string | symbol, value: unknown): object | undefined => {
    if (key === 'default' && isObject(value)) return interceptModule(value, attach, wrappers)
    if (typeof value !== 'function') return undefined
    if (key === 'importFile') return mariadb.wrapImportFile(value as never)
    return factoryNames.has(key) ? interceptFactory(module, value, attach) : undefined
  }
  return new Proxy(module, {
    get: (target, key, receiver) => {
      const value: unknown = Reflect.get(target, key, receiver)
      if (typeof value !== 'function' && !isObject(value)) return value
      const wrapper = wrappers.get(value) ?? replace(key, value) ?? value
      wrappers.set(value, wrapper)
      wrappers.set(wrapper, wrapper)
      return wrapper
    },
  })
}

/** Wraps a function or class that creates pools or connections. */
function interceptFactory(module: object, factory: unknown, attach: Attach): object {
  return new Proxy(factory as () => object, {
    apply: (create, _, args: readonly unknown[]) =>
      attachToCreated(
        runOutside(() => Reflect.apply(create, module, args)),
        attach,
        args[0],
      ),
    construct: (create, args: readonly unknown[], newTarget) => {
      const created = runOutside(() => Reflect.construct(create, args, newTarget) as object)
      return attachToCreated(created, attach, undefined)
    },
  })
}

const factoryNames: ReadonlySet<string | symbol> = new Set([
  'connect',
  'createConnection',
  'createConnectionPromise',
  'createPool',
  'createPoolPromise',
  'createPoolCluster',
  'createPoolClusterPromise',
  'Connection',
  'Pool',
  'PoolCluster',
])

/** Installs AT mode on the object, or the promised object, that the driver has created. */
function attachToCreated(created: object, attach: Attach, options: unknown): object {
  if ('then' in created && typeof created.then === 'function') {
    return created.then((one: object) => attachToCreated(one, attach, options)) as object
  }
  const recognized = recognize(created)
  switch (recognized?.kind) {
    // Leave the object unchanged: it is a server-side connection, or an unknown object from a later
    // release of the driver.
    case undefined:
      break
    case 'mysql2 cluster':
      mysql2.interceptCluster(recognized.target, (pool) =>
        attach(pool, undefined, readLogin(pool.config.connectionConfig)),
      )
      break
    case 'mariadb cluster':
      mariadb.interceptCluster(recognized.target, (pool, address, settings) =>
        attach(pool, address, readLogin(settings)),
      )
      break
    case 'mysql2 pool':
      attach(
        created as MysqlTarget,
        undefined,
        readLogin(recognized.target.config.connectionConfig),
      )
      break
    case 'mysql2 connection':
      attach(created as MysqlTarget, undefined, readLogin(recognized.target.config))
      break
    default:
      attach(created as MysqlTarget, readAddress(options), readLogin(options))
  }
  return created
}

/** Reads the address from options or a URL, because `mariadb` does not expose it. */
function readAddress(options: unknown): MysqlAddress | undefined {
  if (typeof options === 'string') {
    const url = URL.parse(options)
    if (url === null) return undefined
    const { hostname, port, pathname } = url
    const database = decodeURIComponent(pathname.slice(1)) || undefined
    return { host: hostname, port: Number(port || 3306), database }
  }
  if (!isObject(options)) return undefined
  const { host = 'localhost', port = 3306, database } = options as Partial<MysqlAddress>
  return { host, port: Number(port), database }
}

function readLogin(options: unknown): string {
  const url = typeof options === 'string' ? URL.parse(options) : null
  const settings = url ? { user: url.username, ...Object.fromEntries(url.searchParams) } : options
  return isObject(settings) ? JSON.stringify([settings.user, settings.socketPath]) : ''
}

function recognize(value: unknown): RecognizedTarget | undefined {
  if (!isObject(value)) return undefined
  if (hasMethods(value, 'getConnection', 'releaseConnection') && isObject(value.config)) {
    return { kind: 'mysql2 pool', target: value as unknown as Mysql2Pool }
  }
  if (hasMethods(value, 'addCommand', '_notifyError') && isObject(value.config)) {
    const isServer = value.config.isServer === true
    if (isServer) return undefined
    return { kind: 'mysql2 connection', target: value as unknown as Mysql2Connection }
  }
  if (hasMethods(value, '_getConnection', '_findNodeIds')) {
    return { kind: 'mysql2 cluster', target: value as unknown as Mysql2Cluster }
  }
  if (hasMethods(value, 'getConnection', 'batch', 'totalConnections')) {
    return { kind: 'mariadb pool', target: value as unknown as MariadbPool }
  }
  if (hasMethods(value, 'batch', 'changeUser', 'beginTransaction')) {
    return { kind: 'mariadb connection', target: value as unknown as MariadbWrapper }
  }
  if (hasMethods(value, 'add', 'of', 'remove', 'getConnection', 'once')) {
    return { kind: 'mariadb cluster', target: value as unknown as MariadbWrapper }
  }
  // The promise API of mysql2 wraps the objects of the callback API.
  const inner = value.pool ?? value.connection ?? value.poolCluster
  return inner === undefined || inner === value ? undefined : recognize(inner)
}

function isObject(value: unknown): value is Record<string, unknown> {
  return typeof value === 'object' && value !== null
}

function hasMethods(value: Record<string, unknown>, ...methods: readonly string[]): boolean {
  return methods.every((method) => typeof value[method] === 'function')
}

function badTargetError(reason: string): SetteeError {
  return branchError(
    'SETTEE_TX_BAD_OPTION',
    `AT mode cannot be installed on this object: ${reason}`,
  )
}
