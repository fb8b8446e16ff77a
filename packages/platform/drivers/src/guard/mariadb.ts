/** Guards the classes of `mariadb`, which has separate ones for promises and for callbacks. */
import { EventEmitter } from 'node:events'
import { Readable } from 'node:stream'
import { bindCallbacks, override, runOutside } from '../caller-context.ts'
import {
  failCall,
  guardConnection,
  joinBarrier,
  readText,
  type HandleKind,
} from './guard-method.ts'
import { hookMethod, setOwner, type Method } from './handles.ts'

/** A pool lends each connection in a new object, but `info` stays the same. */
interface Connection {
  readonly info?: { readonly database?: string | null } | null
}

const statementMethods = ['query', 'execute', 'batch', 'importFile']

const poolKind: HandleKind<object> = {
  driver: 'mariadb',
  dialect: 'mysql',
  databaseOf: () => undefined,
  textOf: (_, [first]) => readText(first, 'sql'),
  fail: (_, args, error) => failCall(args, error),
}

const connectionKind: HandleKind<Connection> = {
  ...poolKind,
  handleOf: (connection) => connection.info ?? connection,
  databaseOf: (connection) => connection.info?.database ?? undefined,
}

const failStream = (_: unknown, __: unknown, error: Error): Readable =>
  new Readable({ read() {} }).destroy(error)

const guardedStatements = new WeakSet<object>()

export function guardMariadbConnection(connection: object): void {
  for (const name of statementMethods)
    hookMethod(connection, name, (method) => guardConnection(connectionKind, method))
  for (const name of ['beginTransaction', 'commit', 'rollback']) {
    const kind = { ...connectionKind, textOf: () => name.replace('Transaction', '') }
    hookMethod(connection, name, (method) => guardConnection(kind, method))
  }
  hookMethod(connection, 'queryStream', (method) =>
    guardConnection({ ...connectionKind, fail: failStream }, method),
  )
  hookMethod(connection, 'prepare', (prepare) =>
    withResult(prepare, (owner, statement, [options]) => {
      const kind: HandleKind<object> = {
        ...poolKind,
        handleOf: () => connectionKind.handleOf!(owner),
        databaseOf: () => connectionKind.databaseOf(owner),
        textOf: () => readText(options, 'sql'),
      }
      const { execute, executeStream } = statement as Record<string, Method>
      // The driver caches its statements.
      if (guardedStatements.has(statement)) return
      guardedStatements.add(statement)
      override(statement, 'execute', guardConnection(kind, execute!))
      override(
        statement,
        'executeStream',
        guardConnection({ ...kind, fail: failStream }, executeStream!),
      )
    }),
  )
}

export function guardMariadbPool(pool: object): void {
  for (const name of statementMethods)
    hookMethod(pool, name, (method) => guardMariadbPoolMethod(name, method))
  hookMethod(pool, 'getConnection', (getConnection) =>
    withResult(
      function (this: object, ...args: unknown[]) {
        // The events of a new socket keep the context in which it was opened.
        return runOutside(() => getConnection.apply(this, args))
      },
      (owner, connection) => {
        setOwner(connectionKind.handleOf!(connection), owner)
        guardMariadbConnection(connection)
      },
    ),
  )
}

/** The pool is checked like a connection, because it sends through classes that are private. */
export function guardMariadbPoolMethod(name: string, method: Method): Method {
  return joinBarrier(name, guardConnection(poolKind, method))
}

/** Shows `see` the object that a method of either API produces, before its caller gets it. */
function withResult(
  method: Method,
  see: (owner: object, result: object, args: readonly unknown[]) => void,
): Method {
  return function (this: object, ...given: unknown[]) {
    const seeResult = (result: object): object => (see(this, result, given), result)
    const args = bindCallbacks(given).map((one) =>
      typeof one === 'function'
        ? (error: unknown, result?: object) => (one as Method)(error, result && seeResult(result))
        : one,
    )
    const returned = method.apply(this, args)
    return returned instanceof Promise ? returned.then(seeResult) : returned
  }
}

interface MariadbModule {
  createPool(options: object): { end(): unknown }
  createConnection(options: object): object
}

/**
 * The module exports no classes, and its CommonJS build is one bundle. So this function makes one
 * pool and one connection, which never open a socket.
 */
export function guardMariadbModule(module: MariadbModule): void {
  const options = { stream() {}, minimumIdle: 0, connectionLimit: 1 }
  const emitterClass = EventEmitter as unknown as { init: Method }
  const { init } = emitterClass
  // The promise API hands out a connection only after `connect` of a private emitter has resolved.
  emitterClass.init = function (this: object, ...args: unknown[]) {
    if ('connect' in this) override(this, 'connect', () => Promise.resolve(this))
    return init.apply(this, args)
  }
  try {
    const connection = module.createConnection(options)
    if (connection instanceof Promise) void connection.then(guardMariadbConnection)
    else guardMariadbConnection(connection)
    const pool = module.createPool(options)
    guardMariadbPool(pool)
    void pool.end()
  } finally {
    emitterClass.init = init
  }
}
