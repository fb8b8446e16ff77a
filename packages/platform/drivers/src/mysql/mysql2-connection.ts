/**
 * AT mode on one connection of `mysql2`.
 *
 * It replaces `addCommand`, as an own property of the connection. Every statement passes through
 * that method, from any API: `query`, `execute`, `beginTransaction`, a prepared statement's
 * `execute` (which bypasses the first two), the promise API, pools and ORMs. A Proxy would not
 * work: prepared statements, `promise()` and the pool keep references to the original object, and a
 * caller's `instanceof` may fail. Patching the driver's prototypes would affect unrelated
 * connections, and would miss bundled copies of the driver.
 */
import { branchXid } from '@settee/kit/internal'
import {
  bindListeners,
  keepContext,
  noteStatementError,
  trackStatement,
} from '../caller-context.ts'
import { findTracedSpan, openOutsideSpan } from '../outside-span.ts'
import { refuse } from '../refuse.ts'
import { StatementQueue } from './statement-queue.ts'
import { Mysql2Call } from './mysql2-call.ts'
import {
  cacheIfPrepare,
  isExecute,
  isPrepare,
  isQuery,
  readsBinaryLog,
  resetsSession,
  sqlOf,
  type ExecuteCommand,
  type Mysql2Command,
  type Mysql2Connection,
  type QueryCommand,
} from './mysql2-driver.ts'
import { Mysql2Session } from './mysql2-session.ts'
import { replaceMethods } from './replace-methods.ts'
import type { AtConnection, ConnectAt } from './session.ts'
import { setRole } from '../guard/handles.ts'
import { guardWrites } from '../guard/install.ts'

type Send = (command: Mysql2Command) => unknown

const interceptions = new WeakMap<Mysql2Connection, Mysql2Interception>()

/** Installs AT mode on a connection. A second call returns the existing interception. */
export function interceptConnection(
  connection: Mysql2Connection,
  connectAt: ConnectAt,
): Mysql2Interception {
  const existing = interceptions.get(connection)
  if (existing !== undefined) return existing
  guardWrites(connection)
  setRole(connection, 'wrapped')
  const interception = new Mysql2Interception(connection, connectAt)
  interceptions.set(connection, interception)
  return interception
}

export class Mysql2Interception {
  readonly session: Mysql2Session
  readonly #connection: Mysql2Connection
  readonly #connectAt: ConnectAt
  readonly #queue: StatementQueue
  #atConnection: AtConnection | undefined
  /** The driver's own `addCommand`. The driver replaces that method when the connection ends. */
  #send: Send
  /** True while the driver is creating a command for AT mode. */
  #isInternalCommand = false

  constructor(connection: Mysql2Connection, connectAt: ConnectAt) {
    this.#connection = connection
    this.#connectAt = connectAt
    const send = connection.addCommand
    this.#send = send
    this.session = new Mysql2Session(connection, {
      // This uses the original `addCommand`, so it works even after the application has called
      // `end`. The connection closes after this command.
      send: (command) => send.call(connection, command),
      prepare: (options, callback) =>
        this.#runAsInternal(() => connection.prepare(options, callback)),
      unprepare: (options) => this.#runAsInternal(() => connection.unprepare?.(options)),
    })
    // While AT mode waits for the coordinator, the connection has no active command to receive its
    // errors. Without a listener, a lost connection would crash the process.
    const ignore = (): void => {}
    this.#queue = new StatementQueue(
      () => connection.on('error', ignore),
      () => connection.removeListener('error', ignore),
    )
    this.#install()
  }

  #install(): void {
    const connection = this.#connection
    Object.defineProperty(connection, 'addCommand', {
      configurable: true,
      get: () => this.#addCommand,
      set: (send: Send) => {
        this.#send = send
      },
    })
    const { close, resume, _notifyError: notifyError } = connection
    const emit = connection.emit.bind(connection)
    bindListeners(connection)
    replaceMethods(connection, {
      // Detect the end of the connection here, because after the application has called `end`, the
      // driver no longer reports the failure of later commands.
      emit: (name, ...args: unknown[]) => {
        if (name === 'end') this.#handleLoss(closedError())
        return emit(name, ...args)
      },
      resume: () => {
        resume.call(connection)
        this.session.noteResumed()
      },
      close: () => {
        close.call(connection)
        this.#handleLoss(closedError())
      },
      _notifyError: (error) => {
        // Record this error first: the driver then closes the connection, which would hide the
        // cause.
        this.#handleLoss(error)
        notifyError.call(connection, error)
      },
    })
  }

  /** Whether AT mode still uses the connection, so that it must not return to the pool yet. */
  get isInUse(): boolean {
    return this.#queue.isBusy || this.#atConnection?.isOpen === true
  }

  /**
   * Rolls back the open transaction after all queued statements. Closes the connection on failure.
   */
  async rollBackIfOpen(): Promise<void> {
    await this.#queue.enqueue(async () => {
      if (this.#atConnection?.isOpen !== true) return
      try {
        await this.#atConnection.release()
      } catch {
        this.#connection.destroy()
      }
    })
  }

  #runAsInternal<Result>(work: () => Result): Result {
    this.#isInternalCommand = true
    try {
      return work()
    } finally {
      this.#isInternalCommand = false
    }
  }

  #handleLoss(error: Error): void {
    this.session.lose(error)
    this.#atConnection?.reset()
  }

  readonly #addCommand = <Command extends Mysql2Command>(command: Command): Command => {
    const send = this.#send
    const connection = this.#connection
    if (this.#isInternalCommand) {
      cacheIfPrepare(command)
      send.call(connection, command)
      return command
    }
    bindCommand(command)
    if (isPrepare(command)) this.#notePrepared(command)
    // An EXECUTE command has no statement until its PREPARE has ended, so both commands must wait
    // in the queue.
    const text = isPrepare(command) ? (command as { query?: unknown }).query : sqlOf(command)
    const xid = branchXid() ?? this.#connectAt.outsideWrites?.xidOf(text)
    if (xid === undefined && !this.#queue.isBusy && this.#atConnection?.isOpen !== true) {
      this.#noteUnhandled(command)
      send.call(connection, command)
      return command
    }
    // Throws, because a binary log stream has no way to report an error.
    if (xid !== undefined && readsBinaryLog(command)) throw refuseBinaryLog()
    // Only a command without a callback streams its rows.
    const stream = command.onResult === undefined ? Promise.withResolvers<void>() : undefined
    const completion = this.#queue.enqueue(() =>
      this.#runQueued(command, xid, send, stream?.resolve),
    )
    const trackedWork =
      stream === undefined ? completion : Promise.race([completion, stream.promise])
    // Only statements are tracked. A pool resets and ends released connections, which no caller
    // awaits.
    if (isQuery(command)) void trackStatement(command.sql, trackedWork)
    else if (isExecute(command)) void trackStatement(undefined, trackedWork)
    return command
  }

  #noteUnhandled(command: Mysql2Command): void {
    this.session.noteUnhandled(command)
    const { outsideWrites } = this.#connectAt
    const parent = findTracedSpan(outsideWrites)
    if (parent === undefined || (!isQuery(command) && !isExecute(command))) return
    const database = ['mysql', this.session.address.database] as const
    const end = openOutsideSpan(outsideWrites!, parent, database, sqlOf(command))
    const { onResult } = command
    if (onResult === undefined) command.once('end', () => end())
    else command.onResult = (error, ...rest) => (end(error), onResult.call(command, error, ...rest))
  }

  #notePrepared(command: Mysql2Command): void {
    const { onResult } = command
    command.onResult = (error, statement) => {
      if (typeof statement === 'object' && statement !== null) this.session.notePrepared(statement)
      onResult?.(error, statement)
    }
  }

  /** Never rejects: the command itself reports errors to the application. */
  async #runQueued(
    command: Mysql2Command,
    xid: string | undefined,
    send: Send,
    untrack?: () => void,
  ): Promise<void> {
    const isStatement = isQuery(command) || (isExecute(command) && command.statement !== undefined)
    const isHandled = xid !== undefined || this.#atConnection?.isOpen === true
    const { lossError } = this.session
    if (lossError !== undefined) failCommand(command, lossError)
    else if (isStatement && isHandled) await this.#handle(command, xid, untrack)
    else await this.#sendUnchanged(command, send)
  }

  async #handle(
    command: QueryCommand | ExecuteCommand,
    xid: string | undefined,
    untrack?: () => void,
  ): Promise<void> {
    const call = new Mysql2Call(command, this.session, xid, untrack)
    try {
      if (isExecute(command)) await this.session.checkPrepared(command.statement!)
      this.#atConnection ??= this.#connectAt(this.session)
      await this.#atConnection.handle(call)
    } catch (error) {
      noteStatementError(call.sql, error)
      call.fail(error)
      return
    }
    return call.deliver()
  }

  /**
   * Sends a command unchanged: a non-statement, or a queued statement outside of global
   * transactions.
   */
  async #sendUnchanged(command: Mysql2Command, send: Send): Promise<void> {
    this.#noteUnhandled(command)
    const ended = new Promise<void>((resolve) => command.once('end', () => resolve()))
    send.call(this.#connection, command)
    // Await only commands that affect the next command. The driver itself keeps all other commands
    // in order.
    if (!isPrepare(command) && !isExecute(command) && !resetsSession(command)) return
    try {
      await this.session.watch(ended)
    } catch {
      // The driver has already passed the error to the command.
    }
    if (resetsSession(command)) this.#atConnection?.reset()
  }
}

/** Binds the command's callbacks and events to the context of the application's call. */
function bindCommand(command: Mysql2Command): void {
  const { emit, onResult } = command
  if (onResult !== undefined) command.onResult = keepContext(onResult)
  replaceMethods(command, { emit: keepContext(emit) })
}

function refuseBinaryLog(): Error {
  return refuse(
    'reading the binary log',
    'it would occupy the connection indefinitely',
    'read it outside of the global transaction, on a separate connection',
  )
}

/** Fails a command that was never sent because its connection was lost. */
function failCommand(command: Mysql2Command, error: Error): void {
  if (command.onResult !== undefined) command.onResult(error)
  else if (command.listenerCount('error') > 0) command.emit('error', error)
  command.emit('end')
}

/** The driver's error for a closed connection, for statements that it has not received yet. */
function closedError(): Error {
  return Object.assign(new Error('Connection lost: The server closed the connection.'), {
    code: 'PROTOCOL_CONNECTION_LOST',
    fatal: true,
  })
}
