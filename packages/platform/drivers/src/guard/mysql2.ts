/** Guards the classes of `mysql2`. Its promise API calls the callback API in the caller's context. */
import { EventEmitter } from 'node:events'
import { bindCallbacks, keepContext, override, runOutside } from '../caller-context.ts'
import { guardConnection, joinBarrier, readText, type HandleKind } from './guard-method.ts'
import { hookMethod, roleOf, setOwner, type Method } from './handles.ts'

interface Connection {
  readonly config: { readonly database?: string }
}

type Command = EventEmitter & { onResult?: Method | undefined }

const connectionKind: HandleKind<Connection> = {
  driver: 'mysql2',
  dialect: 'mysql',
  isRouter: (connection) =>
    ['addCommand', 'prepare'].every((one) => Object.hasOwn(connection, one)),
  databaseOf: (connection) => connection.config.database,
  textOf: (_, [first]) => readText(first, 'sql') ?? '',
  fail(_, args, error) {
    const command: Command = args[0] instanceof EventEmitter ? args[0] : new EventEmitter()
    const callback =
      (args.findLast((one) => typeof one === 'function') as Method) ?? command.onResult
    process.nextTick(() => {
      if (callback === undefined) command.emit('error', error)
      else callback(error)
      // A pool releases the connection at this event.
      command.emit('end')
    })
    return command
  },
}

/** @param connection a connection of the callback API, or the prototype of its class. */
export function guardMysql2Connection(connection: object): void {
  for (const name of ['query', 'execute'])
    hookMethod(connection, name, (method) => guardConnection(connectionKind, method))
  hookMethod(
    connection,
    'prepare',
    (prepare) =>
      function (this: Connection, options: unknown, callback?: Method) {
        if (callback === undefined) return prepare.call(this, options)
        const onPrepared = (error: unknown, statement?: object): unknown => {
          if (statement) guardStatement(this, statement, readText(options, 'sql'))
          return callback(error, statement)
        }
        return prepare.call(this, options, keepContext(onPrepared))
      },
  )
}

function guardStatement(connection: Connection, statement: object, text: string | undefined): void {
  // The driver caches its statements.
  if (Object.hasOwn(statement, 'execute')) return
  const kind: HandleKind<object> = {
    ...connectionKind,
    handleOf: () => connection,
    isRouter: () => false,
    databaseOf: () => connection.config.database,
    textOf: () => text,
  }
  override(statement, 'execute', guardConnection(kind, Reflect.get(statement, 'execute') as Method))
}

/** @param pool a pool of the callback API, or the prototype of its class. */
export function guardMysql2Pool(pool: object): void {
  for (const name of ['query', 'execute']) {
    hookMethod(pool, name, (method) =>
      joinBarrier(name, function (this: object, ...args: unknown[]) {
        return method.apply(this, roleOf(this) === 'wrapped' ? args : bindCallbacks(args))
      }),
    )
  }
  hookMethod(
    pool,
    'getConnection',
    (getConnection) =>
      function (this: object, callback: Method) {
        const isWrapped = roleOf(this) === 'wrapped'
        const bound = isWrapped ? callback : keepContext(callback)
        const onConnection = (error: unknown, connection?: object): unknown => {
          if (connection) adopt(this, connection)
          return bound(error, connection)
        }
        if (isWrapped) return getConnection.call(this, onConnection)
        // The events of a new socket keep the context in which it was opened.
        return runOutside(() => getConnection.call(this, onConnection))
      },
  )
}

const adopted = new WeakSet<object>()

function adopt(pool: object, connection: object): void {
  if (adopted.has(connection)) return
  adopted.add(connection)
  setOwner(connection, pool)
  guardMysql2Connection(connection)
}
