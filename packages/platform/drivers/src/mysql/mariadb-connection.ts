/**
 * AT mode on one connection of `mariadb`. It replaces methods, as own properties, on the internal
 * object that both the callback and the promise API wrap. Most statements arrive as method calls
 * with two callbacks. Streams, and `query` of the callback API, arrive only at `addCommand`, as
 * complete commands.
 */
import { AsyncLocalStorage } from 'node:async_hooks'
import { branchXid } from '@settee/kit/internal'
import { runAsCaller, bindListeners, keepContext, trackStatement } from '../caller-context.ts'
import { findTracedSpan, openOutsideSpan, type EndSpan } from '../outside-span.ts'
import { refuse } from '../refuse.ts'
import { onSettled } from '../watch-statement.ts'
import { StatementQueue } from './statement-queue.ts'
import {
  describeBatch,
  MariadbCall,
  readStatement,
  type MariadbCallOptions,
} from './mariadb-call.ts'
import type {
  MariadbCommand,
  MariadbConnection,
  MariadbParameters,
  MariadbPrepared,
} from './mariadb-driver.ts'
import { claimStatement } from './mariadb-extra-pools.ts'
import { prepareExecuteOf, withCallbacks, withPromise } from './mariadb-method-forms.ts'
import { CommandRelay } from './mariadb-relay.ts'
import { isInTransaction, MariadbSession } from './mariadb-session.ts'
import { replaceMethods } from './replace-methods.ts'
import type { AtConnection, ConnectAt } from './session.ts'
import { setRole } from '../guard/handles.ts'
import { refuseBadEscaping } from './mariadb-escaping.ts'

type Method = MariadbConnection['query']
type Run = (parameters: MariadbParameters) => Promise<unknown>
type CallOptions = Omit<MariadbCallOptions, 'xid'>

/**
 * The async-local state of a call that bypasses the interception. It covers all driver work for
 * that call.
 */
interface Bypass {
  /** Receives the rows of the command that the driver creates. */
  readonly relay?: CommandRelay
}

const bypass = new AsyncLocalStorage<Bypass | undefined>()

/** Binds `call` to the current context, including the current bypass if there is one. */
function bindBypass<Call extends (this: unknown, ...args: never[]) => unknown>(call: Call): Call {
  const currentBypass = bypass.getStore()
  const boundCall = keepContext(call)
  return function (this: unknown, ...args: never[]) {
    return bypass.run(currentBypass, () => boundCall.apply(this, args))
  } as Call
}

const tracedCalls = new WeakSet<MariadbParameters>()

const interceptions = new WeakMap<MariadbConnection, MariadbInterception>()

/** Installs AT mode on a connection. A second call returns the existing interception. */
export function interceptConnection(
  connection: MariadbConnection,
  connectAt: ConnectAt,
): MariadbInterception {
  const existing = interceptions.get(connection)
  if (existing !== undefined) return existing
  setRole(connection.info, 'wrapped')
  const interception = new MariadbInterception(connection, connectAt)
  interceptions.set(connection, interception)
  return interception
}

export class MariadbInterception {
  readonly session: MariadbSession
  readonly #connection: MariadbConnection
  readonly #connectAt: ConnectAt
  readonly #queue: StatementQueue
  #atConnection: AtConnection | undefined
  /** The driver's own `addCommand`. The driver replaces that method when its state changes. */
  #send: MariadbConnection['addCommand']

  constructor(connection: MariadbConnection, connectAt: ConnectAt) {
    this.#connection = connection
    this.#connectAt = connectAt
    this.#send = connection.addCommand
    const { query } = connection
    this.session = new MariadbSession(connection, (parameters) =>
      this.#callBypassed(query, parameters),
    )
    // While AT mode waits for the coordinator, the connection has no active command to receive its
    // errors. Without a listener, a lost connection would crash the process.
    const ignore = (): void => {}
    this.#queue = new StatementQueue(
      () => connection.on('error', ignore),
      () => connection.removeListener('error', ignore),
    )
    bindListeners(connection)
    this.#installStatements()
    this.#installSession()
  }

  /** Queues a rollback of the open transaction, ahead of all later statements. */
  rollBackIfOpen(): void {
    if (this.#isInUse) void this.#queue.enqueue(() => this.#rollBack())
  }

  get #isInUse(): boolean {
    return this.#queue.isBusy || this.#atConnection?.isOpen === true
  }

  async #rollBack(): Promise<void> {
    if (this.#atConnection?.isOpen !== true) return
    try {
      await this.#atConnection.release()
    } catch {
      this.#connection.destroy()
    }
  }

  // ------------------------------------------------------------------------------- installation

  #installStatements(): void {
    const connection = this.#connection
    const { changeTransaction, executePromise, query } = connection
    const batch = withCallbacks(connection.batch)
    const prepareExecute = prepareExecuteOf(connection)
    const prepareAndExecute: Run = (parameters) => this.#callBypassed(prepareExecute, parameters)
    const describeCall =
      (isPrepared: boolean) =>
      (parameters: MariadbParameters, run: Run): CallOptions => ({
        text: readStatement(parameters, connection, isPrepared),
        isPrepared,
        perform: createPerform(parameters, run, run),
      })
    replaceMethods(connection, {
      query: refuseBadEscaping(connection, this.#wrapStatement(query, describeCall(false))),
      prepareExecute: withPromise(this.#wrapStatement(prepareExecute, describeCall(true))),
      batch: withPromise(
        this.#wrapStatement(batch, (parameters, run) => ({
          ...describeBatch(parameters, connection),
          perform: createPerform(parameters, run, prepareAndExecute),
        })),
      ),
      executePromise: (parameters, prepared, resolve, reject) => {
        const method: Method = (callParameters, ...rest) =>
          executePromise.call(connection, callParameters, prepared, ...rest)
        this.#wrapStatement(method, (callParameters, run) => ({
          prepared,
          text: readStatement(toPositional(callParameters, prepared), connection, true),
          isPrepared: true,
          perform: createPerform(callParameters, run, prepareAndExecute),
        }))(parameters, resolve, reject)
      },
      changeTransaction: (parameters, resolve, reject) => {
        // The driver sends nothing when no transaction is open.
        const isIdle = !this.#isInUse && !isInTransaction(connection)
        const method = isIdle
          ? changeTransaction.bind(connection)
          : this.#wrapStatement(changeTransaction, (callParameters, run) => ({
              text: { sql: callParameters.sql, values: [] },
              isPrepared: false,
              perform: createPerform(callParameters, run, (replacement) =>
                this.#callBypassed(query, replacement),
              ),
            }))
        method(parameters, resolve, reject)
      },
    })
  }

  #installSession(): void {
    const connection = this.#connection
    const { changeUser, end, importFile, prepare, reset } = connection
    const withStateReset =
      (method: Method): Run =>
      async (parameters) => {
        try {
          return await this.#callBypassed(method, parameters)
        } finally {
          this.session.noteReset()
          this.#atConnection?.reset()
        }
      }
    const rollBackAndEnd: Run = async (parameters) => {
      await this.#rollBack()
      return this.#callBypassed(end, parameters)
    }
    const { release } = connection as { release?: (callback: unknown) => void }
    // The pool's own ROLLBACK would look like one of the application.
    if (release !== undefined)
      Object.assign(connection, {
        release: (callback: unknown) => (this.rollBackIfOpen(), release(callback)),
      })
    replaceMethods(connection, {
      changeUser: this.#inOrder(withStateReset(changeUser)),
      // A reset is not tracked as pending work: a pool resets released connections, and no
      // transaction has to wait for that.
      reset: this.#inOrder(withStateReset(reset), (_sql, outcome) => outcome),
      prepare: (parameters, resolve, reject) => {
        const isBypassed = bypass.getStore() !== undefined
        if (isBypassed) prepare.call(connection, parameters, resolve, reject)
        else if (!this.#isInUse) this.#callWithOuterCallbacks(prepare, parameters, resolve, reject)
        else
          this.#inOrder((callParameters) => this.#callBypassed(prepare, callParameters))(
            parameters,
            resolve,
            reject,
          )
      },
      end: (parameters, resolve, reject) => {
        if (this.#isInUse) this.#inOrder(rollBackAndEnd)(parameters, resolve, reject)
        else end.call(connection, parameters, resolve, reject)
      },
      importFile: (parameters, resolve, reject) => {
        this.session.forgetState()
        const isInGlobalTransaction =
          branchXid() !== undefined || this.#atConnection?.isOpen === true
        if (isInGlobalTransaction) reject(refuseImport())
        else
          this.#inOrder((callParameters) => this.#callBypassed(importFile, callParameters))(
            parameters,
            resolve,
            reject,
          )
      },
    })
    Object.defineProperty(connection, 'addCommand', {
      configurable: true,
      get: () => {
        const currentBypass = bypass.getStore()
        return currentBypass === undefined ? this.#addCommand : this.#sendFor(currentBypass)
      },
      set: (send: MariadbConnection['addCommand']) => {
        this.#send = send
      },
    })
  }

  // -------------------------------------------------------------------------------------- calls

  /** Calls a method of the driver, bypassing the interception. */
  #callBypassed(
    method: Method,
    parameters: MariadbParameters,
    state: Bypass = {},
  ): Promise<unknown> {
    return new Promise((resolve, reject) => {
      bypass.run(state, () => method.call(this.#connection, parameters, resolve, reject))
    })
  }

  /**
   * Like `#callBypassed`, but with the application's callbacks, which run outside of the bypass.
   */
  #callWithOuterCallbacks(
    method: Method,
    ...[parameters, resolve, reject]: Parameters<Method>
  ): void {
    const done = bindBypass(resolve)
    const fail = bindBypass(reject)
    bypass.run({}, () => method.call(this.#connection, parameters, done, fail))
  }

  /** Wraps a method that sends a statement. */
  #wrapStatement(
    method: Method,
    describe: (parameters: MariadbParameters, run: Run) => CallOptions,
  ): Method {
    return (parameters, resolve, reject) => {
      if (bypass.getStore() !== undefined) {
        method.call(this.#connection, parameters, resolve, reject)
        return
      }
      const refusal = claimStatement(parameters)
      if (refusal !== undefined) return reject(refusal)
      runAsCaller(parameters.opts, () => {
        const xid = branchXid() ?? this.#connectAt.outsideWrites?.xidOf(parameters.sql)
        if (xid === undefined && !this.#isInUse) {
          this.session.noteStatement(parameters.sql)
          const end = this.#openSpan(parameters)
          if (end === undefined) method.call(this.#connection, parameters, resolve, reject)
          else
            method.call(
              this.#connection,
              parameters,
              (result) => (end(), resolve(result)),
              (error) => (end(error), reject(error)),
            )
          return
        }
        const run: Run = (callParameters) => this.#callBypassed(method, callParameters)
        const work = (): Promise<unknown> => {
          if (xid !== undefined || this.#atConnection?.isOpen === true) {
            return this.#handle({ ...describe(parameters, run), xid })
          }
          this.session.noteStatement(parameters.sql)
          const end = this.#openSpan(parameters)
          return end === undefined ? run(parameters) : onSettled(run(parameters), end)
        }
        this.#inOrder(work)(parameters, resolve, reject)
      })
    }
  }

  /** Traces a statement that is sent unchanged. It has one span, even if it needs several commands. */
  #openSpan(parameters: MariadbParameters): EndSpan | undefined {
    const { outsideWrites } = this.#connectAt
    const parent = findTracedSpan(outsideWrites)
    if (parent === undefined || tracedCalls.has(parameters)) return undefined
    tracedCalls.add(parameters)
    const database = ['mysql', this.session.address.database] as const
    return openOutsideSpan(outsideWrites!, parent, database, parameters.sql)
  }

  /** Wraps `run` so that it starts when all earlier work on the connection has ended. */
  #inOrder(run: Run, track: typeof trackStatement = trackStatement): Method {
    return (parameters, resolve, reject) => {
      // The driver omits the last callback when it resets a connection.
      const fail = reject ?? resolve
      const outcome = this.#queue.enqueue(() => run(parameters))
      track(parameters.sql, outcome).then(
        (result) => process.nextTick(resolve, result),
        (error: unknown) => process.nextTick(fail, error),
      )
    }
  }

  async #handle(options: MariadbCallOptions): Promise<unknown> {
    const call = new MariadbCall(this.session, options)
    try {
      const { prepared } = options
      if (prepared !== undefined) await this.#checkDatabase(prepared)
      this.#atConnection ??= this.#connectAt(this.session)
      await this.#atConnection.handle(call)
      return call.outcome
    } finally {
      if (this.session.isClosed) this.#atConnection?.reset()
    }
  }

  /** The server runs a prepared statement in the database in which it was prepared. */
  async #checkDatabase({ database }: MariadbPrepared): Promise<void> {
    const currentDatabase = (await this.session.state()).database
    if ((database ?? undefined) === currentDatabase) return
    throw refuse(
      'a prepared statement',
      `it was prepared in the database "${String(database)}", but the session now uses "${String(currentDatabase)}"`,
      'prepare it again',
    )
  }

  // ----------------------------------------------------------------------------------- commands

  /** The `addCommand` that the driver itself uses during a bypassed call. */
  #sendFor({ relay }: Bypass): MariadbConnection['addCommand'] {
    const send = this.#send
    return (command, expectsResponse) => {
      relay?.attach(command)
      // Bind the command, so that the driver's work on the response also runs in the context of
      // this call.
      bindCommand(command)
      send.call(this.#connection, command, expectsResponse)
    }
  }

  /** The `addCommand` for streams, queries with callbacks, and commands that are not statements. */
  readonly #addCommand = (command: MariadbCommand, expectsResponse: boolean): void => {
    const parameters = command.cmdParam as MariadbParameters | undefined
    const refusal = claimStatement(parameters)
    if (refusal !== undefined) return command.reject?.(refusal)
    runAsCaller(parameters?.opts, () => {
      bindCommand(command)
      // In old releases of the driver, the `sql` of a ping is `null`.
      const sql = parameters?.sql ?? undefined
      const xid = branchXid() ?? this.#connectAt.outsideWrites?.xidOf(sql)
      if (sql !== undefined) this.session.noteStatement(sql)
      const sendUnchanged = (): void => {
        const end = sql === undefined ? undefined : this.#openSpan(parameters!)
        if (end !== undefined) command.once('end', end)
        this.#send.call(this.#connection, command, expectsResponse)
      }
      if (!this.#isInUse && (xid === undefined || sql === undefined)) return sendUnchanged()
      void this.#queue.enqueue(() => {
        const isHandled = xid !== undefined || this.#atConnection?.isOpen === true
        if (isHandled && sql !== undefined) return this.#handleCommand(command, xid)
        sendUnchanged()
      })
    })
  }

  /** Never rejects: the command itself reports errors to the application. */
  async #handleCommand(command: MariadbCommand, xid: string | undefined): Promise<void> {
    const connection = this.#connection
    const { cmdParam, prepare } = command
    const relay = new CommandRelay(command)
    const isPrepared = prepare !== undefined && prepare !== null
    const method = isPrepared ? connection.prepareExecute : connection.query
    const positionalParameters = isPrepared ? toPositional(cmdParam, prepare) : cmdParam
    const run: Run = (callParameters) => this.#callBypassed(method, callParameters, { relay })
    try {
      const outcome = await this.#handle({
        text: readStatement(positionalParameters, connection, isPrepared),
        isPrepared,
        ...(isPrepared && { prepared: prepare }),
        perform: createPerform(cmdParam, run, run),
        stream: relay,
        xid,
      })
      relay.succeed(outcome)
    } catch (error) {
      relay.fail(error)
    }
  }
}

/** Binds the command's callbacks and events to the context of the application's call. */
function bindCommand(command: MariadbCommand): void {
  const { emit, reject, resolve } = command
  if (typeof resolve === 'function') command.resolve = bindBypass(resolve)
  if (typeof reject === 'function') command.reject = bindBypass(reject)
  replaceMethods(command, { emit: bindBypass(emit) })
}

/** @param runReplacement runs a rewritten statement in place of the call's own text. */
function createPerform(
  parameters: MariadbParameters,
  run: Run,
  runReplacement: Run,
): MariadbCallOptions['perform'] {
  return (replacement) => {
    if (replacement === undefined) return run(parameters)
    const { sql, values } = replacement
    const opts = { ...parameters.opts, namedPlaceholders: false }
    return runReplacement({
      ...parameters,
      sql,
      values: values.length === 0 ? undefined : values,
      opts,
    })
  }
}

/** Converts named values to a list, because preparing has replaced the names with positions. */
function toPositional(parameters: MariadbParameters, prepared: MariadbPrepared): MariadbParameters {
  const { values } = parameters
  const names = prepared._placeHolderIndex
  const isNamed = typeof values === 'object' && values !== null && !Array.isArray(values)
  if (names === undefined || !isNamed) return parameters
  return { ...parameters, values: names.map((name) => (values as Record<string, unknown>)[name]) }
}

export function refuseImport(): Error {
  return refuse(
    'importFile',
    'its statements bypass the undo log',
    'run it outside of the global transaction',
  )
}
