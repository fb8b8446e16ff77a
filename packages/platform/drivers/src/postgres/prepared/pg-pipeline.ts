/**
 * Runs internal statements on a connection of `pg` in one round trip, prepared where they allow it.
 *
 * A prepared statement fails if it is missing or its result type has changed. Describe reports
 * both, and locks the statement's tables against further changes. In a transaction it is sent in a
 * savepoint, which writes nothing and so takes no transaction id:
 *
 * ```
 * → SAVEPOINT  Describe  RELEASE  Bind Execute  Sync
 * ```
 *
 * After such a failure the statements run again, unprepared.
 */
import type { Writable } from 'node:stream'
import { memoize } from '../../memoize.ts'
import { sqlState, type LeadingStatement, type PgQuery, type PgResult } from '../pg-driver.ts'
import { valueMapperOf, type DriverClient, type PlainQueryClass } from '../pg-internals.ts'
import {
  describePortal,
  encodeBind,
  encodeClose,
  encodeCommand,
  encodeDescribe,
  encodeParse,
  execute,
  sync,
  type WireValue,
} from './messages.ts'
import { guardSql, mayBeStale, StatementCache, type PreparedStatement } from './statement-cache.ts'

export interface PipelineHost {
  getTransactionStatus(): string | undefined
  /** Runs a query. With `submit`, the driver only reads the response. */
  run(query: PgQuery & { readonly leadingCount?: number }, submit?: () => void): Promise<PgResult>
}

interface Step {
  readonly text: string
  readonly values: readonly WireValue[]
  /** Its `parsed` is its Describe message. */
  prepared?: PreparedStatement<Buffer> | undefined
}

const beginGuard = encodeCommand(guardSql.begin)
const releaseGuard = encodeCommand(guardSql.release)
const maxParameters = 65_535

export class PgPipeline {
  readonly statements: StatementCache<Buffer>
  readonly #client: DriverClient
  readonly #Query: PlainQueryClass
  readonly #host: PipelineHost
  /** A failure can be undone until the server has confirmed this many more Bind messages. */
  #recoverableBinds = 0

  constructor(client: DriverClient, Query: PlainQueryClass, host: PipelineHost) {
    this.statements = new StatementCache(client)
    this.#client = client
    this.#Query = Query
    this.#host = host
    client.connection.on('bindComplete', () => {
      if (this.#recoverableBinds > 0) this.#recoverableBinds--
    })
    client.connection.on('commandComplete', ({ text }: { readonly text: string }) => {
      if (text === 'DISCARD ALL' || text === 'DEALLOCATE ALL') this.statements.clear()
    })
  }

  /** Whether the current statements will run again after this error. */
  recoversFrom(error: unknown): boolean {
    return this.#recoverableBinds > 0 && mayBeStale(error)
  }

  /** Returns the result of `query`. `trailing` needs `leading` and an idle connection. */
  run(query: PgQuery, leading?: LeadingStatement, trailing?: PgQuery): Promise<PgResult> {
    const host = this.#host
    const status = host.getTransactionStatus()
    const { isEnabled, setting } = this.statements.policy
    // The savepoint in an open transaction costs two more statements, so it is not the default.
    const mayPrepare = status === 'T' ? setting === true : status === 'I' && isEnabled
    if (leading === undefined && !(mayPrepare && query.prepare)) return host.run(query)
    const queries: (PgQuery | LeadingStatement)[] =
      leading === undefined ? [query] : [leading, query]
    if (trailing !== undefined) queries.push(trailing)
    const steps = this.#toSteps(queries)
    if (steps === undefined) {
      if (leading === undefined) return host.run(query)
      const values = [...(leading.values ?? [])]
      return host.run({ text: leading.text, values }).then(() => host.run(query))
    }
    for (const [i, step] of steps.entries()) {
      if (mayPrepare && queries[i]!.prepare) step.prepared = this.statements.use(step.text)
    }
    return steps.some((step) => step.prepared !== undefined)
      ? this.#runPrepared(query, steps, status === 'T')
      : this.#send(query, steps, false)
  }

  /** Undefined if the values are invalid. The driver then reports that in its own way. */
  #toSteps(queries: readonly (PgQuery | LeadingStatement)[]): Step[] | undefined {
    const toWire = valueMapperOf(this.#Query)
    try {
      const steps: Step[] = []
      for (const query of queries) {
        const given: readonly unknown[] = query.values ?? []
        if (!Array.isArray(given) || given.length > maxParameters) return undefined
        const values: WireValue[] = []
        for (const value of given) values.push(toWire(value) ?? null)
        steps.push({ text: query.text, values, prepared: undefined })
      }
      return steps
    } catch {
      return undefined
    }
  }

  async #runPrepared(query: PgQuery, steps: Step[], isGuarded: boolean): Promise<PgResult> {
    const host = this.#host
    this.#recoverableBinds = isGuarded ? 2 : mainIndexOf(steps) + 1
    try {
      const result = await this.#send(query, steps, isGuarded)
      for (const { prepared } of steps)
        if (prepared) prepared.parsed ??= encodeDescribe(prepared.name)
      return result
    } catch (error) {
      const isRecoverable = this.recoversFrom(error)
      this.#recoverableBinds = 0
      if (!isRecoverable) throw error
      if (isGuarded) await host.run({ text: guardSql.cancel })
      else if (host.getTransactionStatus() === 'E') await host.run({ text: 'ROLLBACK' })
      for (const step of steps) step.prepared = undefined
      // An invalid value fails again, and says nothing about the prepared statement.
      const isValueError = sqlState(error)!.startsWith('22')
      if (!isValueError) this.statements.invalidate()
      const result = await this.#send(query, steps, false)
      if (isValueError) this.statements.invalidate()
      return result
    }
  }

  #send(query: PgQuery, steps: readonly Step[], isGuarded: boolean): Promise<PgResult> {
    const messages = this.statements.takeEvicted().map(({ name }) => encodeClose(name))
    if (isGuarded) {
      messages.push(beginGuard)
      for (const { prepared } of steps) if (prepared) describe(messages, prepared)
      messages.push(releaseGuard)
    }
    const mainIndex = mainIndexOf(steps)
    for (const [i, { text, values, prepared }] of steps.entries()) {
      if (prepared === undefined) messages.push(encodeParse('', text))
      else if (!isGuarded) parse(messages, prepared)
      messages.push(prepared ? bind(prepared, values) : encodeBind('', values))
      if (i === mainIndex && !(prepared && isGuarded)) messages.push(describePortal)
      messages.push(execute)
    }
    messages.push(sync)
    const leadingCount = mainIndex + (isGuarded ? 2 : 0)
    const stream = this.#client.connection.stream as Writable
    return this.#host.run({ text: query.text, rowMode: query.rowMode, leadingCount }, () => {
      if (stream.writable) stream.write(Buffer.concat(messages))
    })
  }
}

const mainIndexOf = (steps: readonly Step[]): number => Math.min(steps.length - 1, 1)

function describe(messages: Buffer[], prepared: PreparedStatement<Buffer>): void {
  parse(messages, prepared)
  messages.push(prepared.parsed ?? encodeDescribe(prepared.name))
}

const bindWithoutValues = memoize(({ name }: PreparedStatement<Buffer>) => encodeBind(name, []))

function bind(prepared: PreparedStatement<Buffer>, values: readonly WireValue[]): Buffer {
  return values.length === 0 ? bindWithoutValues(prepared) : encodeBind(prepared.name, values)
}

function parse(messages: Buffer[], { name, text, parsed }: PreparedStatement<Buffer>): void {
  // An attempt that failed may have left the statement. Closing a missing one is no error.
  if (parsed === undefined) messages.push(encodeClose(name), encodeParse(name, text))
}
