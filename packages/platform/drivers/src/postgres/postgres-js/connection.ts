/**
 * AT mode on an exclusive connection of `postgres`. Runs the statements of `begin`, of its
 * savepoints and of a reserved connection, one at a time.
 */
import type { Writable } from 'node:stream'
import { branchXid, type SetteeError } from '@settee/kit/internal'
import { override, trackStatement } from '../../caller-context.ts'
import { branchError } from '../../errors.ts'
import { refuse } from '../../refuse.ts'
import { inDriver, watchStatement, runForStatement } from '../../watch-statement.ts'
import type { Handled, SqlClientMode, SqlMode } from '../mode.ts'
import { observeJsRead } from '../observe-read.ts'
import { ignoreError, sqlState, type PgResult } from '../pg-driver.ts'
import { isCopyFromStdin } from '../statements.ts'
import { deliverResult, errorOf } from './answer.ts'
import { asClient } from './as-pg.ts'
import { copyInProgressError, resolveWithStream, sendCopy } from './copy-stream.ts'
import type { JsQuery, JsRoot, JsSql } from './driver.ts'
import type { LeaseLike } from './lease.ts'
import { toInternalQuery } from './query-text.ts'
import { hookQueries } from './query-hook.ts'
import { watchQuery } from './watch-query.ts'

export type Work = (...args: never[]) => unknown

export class JsConnection {
  readonly #root: JsRoot
  readonly #lease: LeaseLike
  readonly #mode: SqlClientMode
  #tail: Promise<unknown> = Promise.resolve()
  /** The application's query on whose behalf statements are being sent. */
  #query: JsQuery | undefined
  /** The errors since the transaction began, except those rolled back to a savepoint. */
  #failures: unknown[] = []
  /** The application's stream of the latest `COPY … FROM STDIN`. */
  #copyStream: Writable | undefined
  #savepointCount = 0
  #isTransactionScope = false
  #hasEnded = false

  constructor(environment: SqlMode, root: JsRoot, lease: LeaseLike) {
    this.#root = root
    this.#lease = lease
    const session = asClient(root, lease, (internalQuery) => {
      // Cancelling the application's query must cancel the statement that runs in its place.
      if (this.#query !== undefined) setState(this.#query, () => internalQuery.state)
    })
    this.#mode = environment.openClient(session)
  }

  /** Whether a COPY waits for data. A query that queued behind it might wait for ever. */
  get isCopying(): boolean {
    return this.#copyStream?.writable === true
  }

  /** Runs a query's statement; undefined if postgres.js should send it unchanged. */
  async runThroughMode(
    query: JsQuery,
    xid: string | undefined,
    options?: { readonly isPooled: boolean },
  ): Promise<Handled> {
    const internalQuery = toInternalQuery(this.#root, query)
    this.#query = query
    query.active = true
    try {
      const { text } = internalQuery
      if (this.#mode.runCopy === undefined || !isCopyFromStdin(text)) {
        return await this.#mode.handle(internalQuery, xid, {
          ...options,
          onRead: (end) => observeJsRead(query, end),
        })
      }
      await this.#mode.runCopy(text, xid, () => this.#sendCopy(query, text))
      // The query already has its stream, so the list of results is empty.
      return { result: [] as unknown as PgResult }
    } catch (error) {
      throw errorOf(this.#root, query, internalQuery, error)
    } finally {
      this.#query = undefined
      setState(query, () => null)
    }
  }

  #sendCopy(query: JsQuery, text: string): Promise<void> {
    const internalQuery = this.#lease.sql.unsafe(text)
    setState(query, () => internalQuery.state)
    return inDriver(() =>
      sendCopy(internalQuery, (target) => (this.#copyStream = resolveWithStream(query, target))),
    )
  }

  #abortCopy(): void {
    if (this.isCopying) this.#copyStream!.destroy()
  }

  /** Runs the application's queries in order. */
  readonly #run = (query: JsQuery, send: () => void): Promise<void> => {
    const xid = branchXid()
    return this.#enqueue(async () => {
      // Describing a statement does not run it.
      if (query.onlyDescribe === true) return send()
      if (query.cancelled !== null) return
      if (this.#hasEnded) throw transactionEndedError()
      const statement = watchQuery(this.#mode, this.#root, query)
      const handled = await runForStatement(statement, () => this.runThroughMode(query, xid))
      statement?.enterDriver()
      if (handled === undefined) await this.#sendUnchanged(query, send)
      else if ('conflict' in handled) throw handled.conflict.error
      else await deliverResult(this.#root, query, handled.result)
    }).catch((error: unknown) => {
      query.reject(error)
      if (!this.#isTransactionScope) return
      this.#failures.push(error)
      // The transaction also rejects with this error, so the query itself need not be awaited.
      query.catch(ignoreError)
    })
  }

  /** Lets postgres.js send a query, and waits for the result. */
  async #sendUnchanged(query: JsQuery, send: () => void): Promise<void> {
    // Do not wait for a cursor: the application reads its rows at its own pace.
    if (query.cursorFn !== undefined) return send()
    const resolve = query.resolve.bind(query)
    const reject = query.reject.bind(query)
    await new Promise<void>((done, fail) => {
      query.resolve = (result) => {
        resolve(result)
        done()
      }
      query.reject = (error) => {
        // Restore `reject` without calling it: the query is rejected only after the transaction has
        // recorded the error.
        query.reject = reject
        // Ignore a later resolve: postgres.js still resolves the query after a row has failed to
        // parse.
        query.resolve = () => {}
        if (error instanceof this.#root.PostgresError) this.#mode.fail(error)
        fail(error as Error)
      }
      send()
    })
  }

  #enqueue<Result>(work: () => Promise<Result>): Promise<Result> {
    if (this.isCopying) return Promise.reject(copyInProgressError())
    const result = this.#tail.then(work)
    this.#tail = result.catch(ignoreError)
    return result
  }

  #send(text: string): Promise<Handled> {
    const xid = branchXid()
    return this.#enqueue(() =>
      watchStatement(this.#mode, text, () => this.#mode.handle({ text }, xid)),
    )
  }

  /** Rolls back the open transaction, after all queued statements. */
  async #rollBack(error: unknown): Promise<void> {
    this.#abortCopy()
    await this.#enqueue(() => this.#mode.rollBack(error))
  }

  /** Returns a reserved `sql` function that has AT mode until it is released. */
  reserve(): JsSql {
    const { sql } = this.#lease
    hookQueries(sql, (query, send) => trackStatement(query.strings[0], this.#run(query, send)))
    override(sql, 'release', () => {
      void this.#rollBack(undefined).finally(() => this.#lease.release())
    })
    return sql
  }

  /** As in postgres.js, a failed query fails the transaction, even if its error was caught. */
  async begin(options: string, work: Work): Promise<unknown> {
    this.#isTransactionScope = true
    const { sql } = this.#lease
    hookQueries(sql, this.#run)
    override(sql, 'prepare', refusePrepare)
    override(sql, 'savepoint', (...args: unknown[]) => this.#savepoint(args))
    try {
      await this.#send(`BEGIN ${options.replaceAll(/[^a-z ]/gi, '')}`)
      const result = await Promise.race([this.#runScope(work), this.#lease.lost])
      await this.#send('COMMIT')
      if (this.#mode.failure !== undefined) throw this.#mode.failure
      return result
    } catch (error) {
      await this.#rollBack(error)
      throw error
    } finally {
      this.#hasEnded = true
    }
  }

  async #runScope(work: Work): Promise<unknown> {
    const earlierFailureCount = this.#failures.length
    try {
      const returned = work(this.#lease.sql as never)
      const result: unknown = await (Array.isArray(returned) ? Promise.all(returned) : returned)
      if (this.#failures.length > earlierFailureCount) throw this.#failures[earlierFailureCount]
      return result
    } catch (error) {
      // Every statement after a failure gets this error, so report the original failure instead.
      throw sqlState(error) === '25P02' ? (this.#failures[earlierFailureCount] ?? error) : error
    }
  }

  async #savepoint(args: readonly unknown[]): Promise<unknown> {
    const work = isTemplate(args[0])
      ? (scope: JsSql) => scope(...(args as [unknown]))
      : (args.at(-1) as Work)
    const earlierFailureCount = this.#failures.length
    const name = `"settee:${++this.#savepointCount}"`
    await this.#send(`SAVEPOINT ${name}`)
    try {
      return await this.#runScope(work)
    } catch (error) {
      this.#abortCopy()
      await this.#send(`ROLLBACK TO ${name}`)
      this.#failures.length = earlierFailureCount
      throw error
    }
  }
}

function setState(query: JsQuery, get: () => unknown): void {
  void Object.defineProperty(query, 'state', {
    configurable: true,
    enumerable: true,
    get,
    // postgres.js sets `state` when it sends the query.
    set(value: unknown) {
      setState(query, () => value)
    },
  })
}

function refusePrepare(): never {
  throw refuse(
    'PREPARE TRANSACTION',
    'the branch would outlive its connection',
    'use COMMIT; the coordinator decides the outcome',
  )
}

function transactionEndedError(): SetteeError {
  return branchError(
    'SETTEE_TX_BAD_QUERY',
    'a query was sent after its sql.begin had ended; await every query inside the callback',
  )
}

/** Whether a call has the form of a tagged template. */
export function isTemplate(first: unknown): boolean {
  return Array.isArray(first) && 'raw' in first
}
