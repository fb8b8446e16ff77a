/**
 * One statement of the application on `mysql2`: a command that the driver has created, intercepted
 * before it is sent.
 *
 * The driver runs the original command, so typeCast, nestTables, streams, timeouts and all other
 * features work unchanged. Only its output is held back: `onResult` and `emit` are replaced until
 * AT mode has finished the statement. Streamed rows pass through, unless they must be buffered. The
 * report of a statement's success is held until AT mode has finished, or until the rows of a later
 * statement arrive. The delivery of buffered rows respects `pause()`.
 */
import { outsideXid } from '../outside-writes.ts'
import { readResultOf, type ReadResult } from '../read-result.ts'
import { ResponseReader } from './mysql2-answer.ts'
import {
  isExecute,
  isQuery,
  sqlOf,
  type ExecuteCommand,
  type QueryCommand,
  type ResultCallback,
} from './mysql2-driver.ts'
import { readText } from './mysql2-text.ts'
import type { Mysql2Session } from './mysql2-session.ts'
import { restoreText } from './restore-text.ts'
import { writeValues } from './sql-literals.ts'
import {
  ServerStatus,
  type RunOptions,
  type SessionState,
  type StatementCall,
  type StatementResult,
  type StatementText,
  type InternalStatement,
} from './session.ts'
import { isJoinable } from './statement-batcher.ts'

type Statement = QueryCommand | ExecuteCommand
type Event = readonly [name: string | symbol, ...args: unknown[]]

export class Mysql2Call implements StatementCall {
  readonly xid: string | undefined
  readonly isPrepared: boolean
  readonly batch = undefined
  readonly sql: string
  readonly values: readonly unknown[]
  readonly #command: Statement
  readonly #session: Mysql2Session
  readonly #onResult: ResultCallback | undefined
  readonly #emit: Statement['emit']
  readonly #responseReader: ResponseReader
  /** The initial properties of the command, for running it again. */
  readonly #initialProperties: Record<string, unknown>
  /** Lets the global transaction end without waiting for this statement. */
  readonly #untrack: (() => void) | undefined
  #runCount = 0
  #isBuffered = false
  /** The events for the command's listeners, which are emitted when AT mode has finished. */
  #heldEvents: Event[] = []
  #hasHeldRows = false
  #isReadOnly = false
  /** The arguments for the command's callback, which is called when AT mode has finished. */
  #outcome: Parameters<ResultCallback> | undefined
  #failure: { readonly error: unknown } | undefined
  #hasEnded = false
  /** True if a timeout has been reported while the server was still running the statement. */
  #hasTimedOut = false
  #settle: (() => void) | undefined

  constructor(
    command: Statement,
    session: Mysql2Session,
    xid: string | undefined,
    untrack?: () => void,
  ) {
    this.#untrack = untrack
    this.xid = xid
    this.#command = command
    this.#session = session
    this.isPrepared = isExecute(command)
    const { sql, values } = readText(command, session.connection)
    this.sql = sql
    this.values = values
    this.#onResult = command.onResult
    this.#emit = command.emit
    this.#initialProperties = { ...(command as object) }
    this.#responseReader = new ResponseReader(session)
    // Use `bind` instead of a closure: V8 allocates a closure that is assigned to a property as a
    // long-lived object, together with its scope.
    command.execute = this.#capturePacket.bind(this, command.execute)
    if (command.onResult !== undefined) command.onResult = this.#captureResult.bind(this)
    command.emit = this.#captureEvent.bind(this)
    // Makes the driver refuse LOAD DATA LOCAL INFILE, which would write rows without an image.
    if (xid !== outsideXid) command._streamFactory = undefined
  }

  get readResult(): ReadResult | undefined {
    const [, rows, fields] = (this.#outcome ?? []) as readonly unknown[]
    const names = Array.isArray(fields) && fields.map((one?: { name?: unknown }) => one?.name)
    return readResultOf(rows, names)
  }

  buffer(): void {
    this.#isBuffered = true
  }

  noteReadOnly(): void {
    this.#isReadOnly = true
  }

  async run(
    replacement?: StatementText,
    { isAppended = false }: RunOptions = {},
  ): Promise<StatementResult> {
    this.#resetForRun(isAppended)
    await this.#setText(replacement)
    this.#runCount++
    await this.#session.watch(
      new Promise<void>((resolve) => {
        this.#settle = resolve
        this.#session.send(this.#command)
      }),
    )
    const failure = this.#failure as { readonly error: unknown } | undefined
    if (failure !== undefined) {
      this.#session.forgetState()
      const command = this.#command
      const originalSql = this.#initialProperties.sql as string
      if (isQuery(command) && command.sql !== originalSql)
        restoreText(failure.error, command.sql, originalSql)
      throw failure.error
    }
    this.#session.noteStatement(sqlOf(this.#command) ?? '')
    return this.#responseReader.result
  }

  forBatch({ sql, values }: StatementText, state: SessionState): InternalStatement | undefined {
    const command = this.#command
    // A prepared statement gives its values other types than their literals have.
    if (!isQuery(command) || state.hasNoBackslashEscapes) return undefined
    if (state.changedSettings.length > 0) return undefined
    if (command._queryOptions.timeout || command._queryOptions.attributes) return undefined
    const write = (value: unknown): string => this.#session.write(value, state)
    const text = values.length === 0 ? sql : writeValues(sql, values, state, write)
    if (!isJoinable(text)) return undefined
    const originalSql = this.#initialProperties.sql as string
    return { sql: text, originalSql, onSuccess: (header) => this.#adoptResult(header) }
  }

  #adoptResult(driverResult: unknown): void {
    const header = driverResult as { serverStatus: number }
    header.serverStatus &= ~ServerStatus.MORE_RESULTS
    this.#runCount++
    this.#heldEvents = [
      ['fields', undefined],
      ['result', header],
    ]
    if (this.#onResult !== undefined) this.#outcome = [null, header]
  }

  /**
   * Delivers the result of the last run to the application.
   * @returns if rows were buffered, a promise that resolves when they are delivered. No later
   *   command may start before that.
   */
  deliver(): Promise<void> | undefined {
    this.#restoreCallbacks()
    const delivered = this.#hasHeldRows ? Promise.withResolvers<void>() : undefined
    // Deliver in a separate tick: a listener may throw, and that must not reject a promise of AT
    // mode.
    process.nextTick(() => this.#deliverFrom(0, delivered?.resolve))
    return delivered?.promise
  }

  #deliverFrom(start: number, onDelivered: (() => void) | undefined): void {
    const command = this.#command
    const heldEvents = this.#heldEvents
    let isWaiting = false
    try {
      for (let index = start; index <= heldEvents.length; index++) {
        isWaiting = onDelivered !== undefined && this.#session.isPaused
        if (isWaiting) return this.#session.whenResumed(() => this.#deliverFrom(index, onDelivered))
        if (index < heldEvents.length) command.emit(...heldEvents[index]!)
      }
      command.emit('end')
    } finally {
      if (!isWaiting) onDelivered?.()
    }
    const outcome = this.#outcome
    if (outcome !== undefined) process.nextTick(() => this.#callBack(outcome))
  }

  /** Delivers an error to the application, regardless of the results of the runs. */
  fail(error: unknown): void {
    this.#restoreCallbacks()
    process.nextTick(() => {
      if (!this.#hasTimedOut) this.#report(error)
      this.#command.emit('end')
    })
  }

  #report(error: unknown): void {
    if (this.#onResult !== undefined) this.#callBack([error])
    else this.#emit.call(this.#command, 'error', error)
  }

  #callBack(outcome: Parameters<ResultCallback>): void {
    this.#onResult!.call(this.#command, ...outcome)
  }

  #restoreCallbacks(): void {
    const command = this.#command
    command.emit = this.#emit
    command.onResult = this.#onResult
  }

  #capturePacket(
    execute: Statement['execute'],
    ...args: Parameters<Statement['execute']>
  ): boolean {
    this.#responseReader.read(args[0])
    return execute.apply(this.#command, args)
  }

  #captureResult(...outcome: Parameters<ResultCallback>): void {
    if (outcome[0] === null || outcome[0] === undefined) this.#outcome = outcome
    else this.#captureError(outcome[0])
    this.#settleIfDone()
  }

  /** A timeout is reported immediately, because the caller does not want to wait for the server. */
  #captureError(error: unknown): void {
    if (this.#failure !== undefined) return
    this.#failure = { error }
    if (this.#hasEnded || !isTimeout(error)) return
    this.#hasTimedOut = true
    this.#report(error)
  }

  #captureEvent(name: string | symbol, ...args: unknown[]): boolean {
    const isOk = this.#responseReader.onEvent(name, args[0])
    if (name === 'end') this.#hasEnded = true
    else if (name === 'error') this.#captureError(args[0])
    else if (isOk || this.#isBuffered) {
      this.#heldEvents.push([name, ...args])
      this.#hasHeldRows ||= !isOk && name === 'result'
    } else {
      // Flush the held events first. Rows must not accumulate here, because only the application's
      // listener can apply backpressure.
      if (this.#heldEvents.length > 0) this.#emitHeld()
      if (this.#isReadOnly && name === 'result') this.#untrack?.()
      return this.#emit.call(this.#command, name, ...args)
    }
    this.#settleIfDone()
    return true
  }

  #emitHeld(): void {
    for (const event of this.#heldEvents.splice(0)) this.#emit.call(this.#command, ...event)
  }

  /** Waits for both `end` and the callback. The callback comes last, except after a timeout. */
  #settleIfDone(): void {
    if (!this.#hasEnded) return
    const hasOutcome = this.#outcome !== undefined || this.#failure !== undefined
    if (this.#onResult === undefined || hasOutcome) this.#settle?.()
  }

  /** Resets the command for another run. With `isAppended` it keeps the results of earlier runs. */
  #resetForRun(isAppended: boolean): void {
    this.#hasEnded = false
    this.#outcome = undefined
    this.#failure = undefined
    if (this.#runCount === 0) return
    if (!isAppended) this.#heldEvents = []
    const command = this.#command as unknown as Record<string, unknown>
    const { _rows: rows, _fields: fields } = command
    for (const [key, value] of Object.entries(this.#initialProperties)) {
      // The driver fills all arrays of a command with results, except its parameters.
      const isResult = Array.isArray(value) && key !== 'parameters'
      if (!keptProperties.has(key)) command[key] = isResult ? [] : value
    }
    if (!isAppended) return
    const results = rows as (unknown[] | { serverStatus: number })[]
    const last = results.at(-1) ?? []
    // Callers that read the results in sequence check this bit to see whether another follows.
    if ('serverStatus' in last) last.serverStatus |= ServerStatus.MORE_RESULTS
    Object.assign(command, { _rows: rows, _fields: fields, _resultIndex: results.length })
  }

  async #setText(replacement: StatementText | undefined): Promise<void> {
    const command = this.#command
    if (isQuery(command)) {
      command.sql = await this.#queryText(command, replacement)
      return
    }
    if (replacement === undefined) return
    command.statement = await this.#session.prepare(command, replacement.sql)
    command.parameters = [...replacement.values]
  }

  /**
   * Returns the SQL text to send. The driver's formatted text is reused where possible; it is
   * correct unless the session has NO_BACKSLASH_ESCAPES.
   */
  async #queryText(command: QueryCommand, replacement: StatementText | undefined): Promise<string> {
    const text = replacement ?? this
    if (text.values.length === 0) {
      if (replacement === undefined) await this.#session.checkFormatted(command)
      return text.sql
    }
    if (replacement === undefined && !(await this.#session.state()).hasNoBackslashEscapes) {
      return this.#initialProperties.sql as string
    }
    const mode = await this.#session.state()
    return writeValues(text.sql, text.values, mode, (value) => this.#session.write(value, mode))
  }
}

/** The callbacks and listeners of a command, which are kept between runs. */
const keptProperties: ReadonlySet<string> = new Set([
  'onResult',
  'execute',
  'emit',
  '_events',
  '_eventsCount',
  '_maxListeners',
])

function isTimeout(error: unknown): boolean {
  return error instanceof Error && 'code' in error && error.code === 'PROTOCOL_SEQUENCE_TIMEOUT'
}
