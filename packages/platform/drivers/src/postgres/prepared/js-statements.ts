/**
 * Runs internal statements as prepared on a connection of `postgres`. The driver's own cache has no
 * limit, so it is bypassed. The driver cannot describe a statement again, so in a transaction the
 * whole statement runs in a savepoint, and the fields of its result are those of its first run.
 */
import { ignoreError, type PgQuery, type PgResult } from '../pg-driver.ts'
import type { JsQuery, JsRoot, JsSql } from '../postgres-js/driver.ts'
import { exemptFromTransforms, type PlainColumns } from '../postgres-js/transforms.ts'
import { guardSql, mayBeStale, StatementCache, type PreparedStatement } from './statement-cache.ts'

interface Parsed {
  readonly statement: { readonly name: string; readonly types: readonly number[] }
  readonly plainColumns: PlainColumns
}

/** Sends a query. `setUp` may change the driver's query object first. */
export type Send = (query: PgQuery, setUp?: (query: JsQuery) => PlainColumns) => Promise<PgResult>

/** With over 64 subtransactions that write, a transaction slows down all sessions of the server. */
const maxSavepoints = 16

const caches = new WeakMap<object, StatementCache<Parsed>>()

export class JsStatements {
  readonly statements: StatementCache<Parsed>
  readonly #root: JsRoot
  readonly #send: Send
  /** Undefined outside of a transaction. */
  #savepointsLeft: number | undefined

  constructor(root: JsRoot, socketKey: { readonly pid?: unknown }, send: Send) {
    this.statements = caches.get(socketKey) ?? new StatementCache(socketKey)
    caches.set(socketKey, this.statements)
    this.#root = root
    this.#send = send
  }

  async run(query: PgQuery): Promise<PgResult> {
    const { text } = query
    if (/^BEGIN/i.test(text)) this.#deallocateEvicted()
    const prepared = query.prepare && this.#savepointsLeft !== 0 ? this.#use(query) : undefined
    // A COMMIT that fails also ends the transaction.
    if (text === 'COMMIT') this.#savepointsLeft = undefined
    const result = await (prepared ? this.#runPrepared(query, prepared) : this.#send(query))
    const { command } = result
    if (command === 'BEGIN' || command?.startsWith('START')) this.#savepointsLeft = maxSavepoints
    else if (command === 'ROLLBACK' && !/\bTO\b/i.test(text)) this.#savepointsLeft = undefined
    // A write outside of global transactions starts in this way if the driver has sent the BEGIN.
    else if (command === 'SAVEPOINT') this.#savepointsLeft ??= 0
    // Updating a locked row in a subtransaction would create a multixact.
    else if (
      command === 'SELECT' &&
      this.#savepointsLeft &&
      /\bFOR (?:NO KEY )?UPDATE\b/i.test(text)
    )
      this.#savepointsLeft = 0
    return result
  }

  /** Sends BEGIN, the queries and COMMIT together. A stale statement fails, and is evicted. */
  async runAtomically(first: PgQuery, main: PgQuery, last?: PgQuery): Promise<PgResult> {
    this.#deallocateEvicted()
    const queries = last ? [first, main, last] : [first, main]
    const all = [{ text: 'BEGIN' }, ...queries, { text: 'COMMIT' }].map((query: PgQuery) => {
      const prepared = query.prepare ? this.#use(query) : undefined
      return prepared ? this.#execute(query, prepared) : this.#send(query)
    })
    const [begin] = await Promise.allSettled(all)
    // After a cancelled BEGIN the main query commits by itself, so only its outcome counts.
    if (begin!.status === 'rejected') return all[2]!
    try {
      return (await Promise.all(all))[2]!
    } catch (error) {
      if (mayBeStale(error)) this.statements.invalidate()
      throw error
    }
  }

  /** DEALLOCATE fails for a missing statement, and a pooler does not translate its name. */
  #deallocateEvicted(): void {
    if (this.#savepointsLeft !== undefined || !this.statements.policy.isDirect) return
    for (const { parsed } of this.statements.takeEvicted()) {
      if (parsed) this.#send({ text: `DEALLOCATE "${parsed.statement.name}"` }).catch(ignoreError)
    }
  }

  #use({ text, values = [] }: PgQuery): PreparedStatement<Parsed> | undefined {
    if (!this.statements.isEnabled) return undefined
    const parameters = values.map((value) => parameterOf(this.#root, value))
    if (parameters.some(({ array }) => array)) return undefined
    const prepared = this.statements.use(
      text,
      `${parameters.map(({ type }) => type).join()} ${text}`,
    )
    const types = prepared?.parsed?.statement.types
    return types && !canSerialize(this.#root, parameters, types) ? undefined : prepared
  }

  async #runPrepared(query: PgQuery, prepared: PreparedStatement<Parsed>): Promise<PgResult> {
    const send = this.#send
    const isGuarded = this.#savepointsLeft !== undefined && query.followsBegin !== true
    try {
      if (!isGuarded) return await this.#execute(query, prepared)
      this.#savepointsLeft!--
      const begun = send({ text: guardSql.begin })
      if (prepared.parsed === undefined) {
        await begun
        const result = await this.#execute(query, prepared)
        await send({ text: guardSql.release })
        return result
      }
      const all = [begun, this.#execute(query, prepared), send({ text: guardSql.release })] as const
      await Promise.allSettled(all)
      return (await Promise.all(all))[1]
    } catch (error) {
      if (!mayBeStale(error)) throw error
      if (isGuarded) await send({ text: guardSql.cancel })
      else if (query.followsBegin === true) await send({ text: 'ROLLBACK AND CHAIN' })
      const result = await send(query)
      this.statements.invalidate()
      return result
    }
  }

  async #execute(query: PgQuery, prepared: PreparedStatement<Parsed>): Promise<PgResult> {
    const { parsed, text } = prepared
    const result = await this.#send({ ...query, text }, (jsQuery) => {
      Object.assign(jsQuery.options, { prepare: true, simple: false })
      if (parsed !== undefined) return reuse(jsQuery, parsed)
      const plainColumns = exemptFromTransforms(this.#root.options, jsQuery)
      fixProperty(jsQuery, 'prepared', () => false)
      // Once the query has a statement, the driver reads its signature only to cache the server's
      // description of the parameters.
      fixProperty(jsQuery, 'signature', () => {
        const { statement } = jsQuery as Partial<Parsed>
        if (statement) prepared.parsed = { statement, plainColumns }
        return 'settee'
      })
      return plainColumns
    })
    result.hasCachedFields = parsed !== undefined
    return result
  }
}

function reuse(query: JsQuery, { statement, plainColumns }: Parsed): PlainColumns {
  fixProperty(query, 'statement', () => statement)
  fixProperty(query, 'signature', () => 'settee')
  // It is true only while the query is encoded, or else the driver would repeat it after an error.
  let isEncoding = false
  void Object.defineProperty(query, 'prepared', {
    get: () => isEncoding,
    set() {
      isEncoding = true
      queueMicrotask(() => (isEncoding = false))
    },
  })
  return plainColumns
}

function fixProperty(query: JsQuery, name: string, get: () => unknown): void {
  void Object.defineProperty(query, name, { get, set() {} })
}

interface Parameter {
  readonly value: unknown
  /** Equal for two values only if the driver declares the same type for them. */
  readonly type: number | string
  readonly array?: unknown
}

function parameterOf(sql: JsSql, value: unknown): Parameter {
  if (value instanceof (sql.typed(null, 0) as object).constructor) return value as Parameter
  if (value instanceof Date) return { value, type: 'date' }
  if (value instanceof Uint8Array) return { value, type: 'bytes' }
  return { value, type: typeof value === 'boolean' || typeof value === 'bigint' ? typeof value : 0 }
}

/** If a serializer throws in a pipeline, the driver gives later results to the wrong queries. */
function canSerialize(
  root: JsRoot,
  parameters: readonly Parameter[],
  types: readonly number[],
): boolean {
  try {
    return parameters.every(({ value }, i) => {
      if (value === null || value === undefined) return value === null
      const serialize = root.options.serializers![types[i]!] ?? ((one) => `${one as string}`)
      return typeof serialize(value) === 'string'
    })
  } catch {
    return false
  }
}
