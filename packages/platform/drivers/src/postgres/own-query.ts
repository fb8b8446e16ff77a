/**
 * A lightweight `pg` query for internal statements. The driver sends it and passes it the server's
 * messages. Values stay in the server's text form, and the driver's result parsing is skipped.
 */
import { memoize } from '../memoize.ts'
import type { PgField, PgResult } from './pg-driver.ts'
import {
  internalTypes,
  type PlainQuery,
  type PlainQueryClass,
  type PlainQueryConfig,
} from './pg-internals.ts'

/** The connection on which the statement runs. */
export interface InternalQueryHost {
  readonly isLost: boolean
  /** Called when the server is ready for the next statement. */
  keepReserved(): void
  /** Called when the statement has failed, to keep it active until the server is ready again. */
  awaitReady(query: PlainQuery): void
  /** Called when the connection has ended. */
  lose(error: unknown): void
}

export type InternalQueryClass = new (
  config: PlainQueryConfig,
  host: InternalQueryHost,
  resolve: (result: PgResult) => void,
  reject: (error: unknown) => void,
) => PlainQuery

/** Creates the class of internal statements from the driver's query class. */
export const internalQueryClassOf: typeof createInternalQueryClass =
  memoize(createInternalQueryClass)

function createInternalQueryClass(Query: PlainQueryClass): InternalQueryClass {
  // Inherits the driver's methods for sending a query, but skips its constructor.
  const Sendable = function () {} as unknown as new () => PlainQuery
  Sendable.prototype = Query.prototype

  return class InternalQuery extends Sendable {
    override readonly name: string
    override readonly text: string
    override readonly values: unknown[]
    readonly portal = ''
    readonly #isArray: boolean
    readonly #host: InternalQueryHost
    readonly #resolve: (result: PgResult) => void
    readonly #reject: (error: unknown) => void
    #failure: { readonly error: unknown } | undefined
    readonly #isPipeline: boolean
    #leadingCount: number
    #isReady = false
    #fields: PgField[] = []
    #rows: unknown[] = []
    #tag = ''

    constructor(
      config: PlainQueryConfig,
      host: InternalQueryHost,
      resolve: (result: PgResult) => void,
      reject: (error: unknown) => void,
    ) {
      super()
      this.name = config.name ?? ''
      this.text = config.text
      this.values = config.values ?? []
      this.#isPipeline = config.leadingCount !== undefined
      this.#leadingCount = config.leadingCount ?? 0
      this.#isArray = config.rowMode === 'array'
      this.#host = host
      this.#resolve = resolve
      this.#reject = reject
    }

    override handleRowDescription({ fields }: { readonly fields: PgField[] }): void {
      this.#fields = fields
    }

    override handleDataRow({ fields }: { readonly fields: readonly (string | null)[] }): void {
      if (this.#leadingCount > 0) return
      this.#rows.push(this.#isArray ? fields : objectOf(this.#fields, fields))
    }

    /** Keeps the tag of a pipeline's main statement, or else that of a text's last one. */
    override handleCommandComplete({ text }: { readonly text: string }): void {
      if (this.#leadingCount-- === 0 || !this.#isPipeline) this.#tag = text
    }

    override handleError(error: unknown): void {
      this.#failure ??= { error }
      if (this.#host.isLost) this.#host.lose(this.#failure.error)
      if (this.#isReady || this.#host.isLost) this.#reject(this.#failure.error)
      else this.#host.awaitReady(this)
    }

    override handleReadyForQuery(): void {
      this.#isReady = true
      this.#host.keepReserved()
      if (this.#failure !== undefined) return this.#reject(this.#failure.error)
      // Parses a command tag, such as `UPDATE 2`, `INSERT 0 2` or `BEGIN`.
      const [, command, count] = /^(\S*)(?:.* (\d+)$)?/.exec(this.#tag)!
      const rowCount = count === undefined ? null : Number(count)
      this.#resolve({ command: command!, rowCount, rows: this.#rows, fields: this.#fields })
    }
  }
}

function objectOf(fields: readonly PgField[], texts: readonly (string | null)[]): object {
  return Object.fromEntries(
    fields.map(({ name, dataTypeID }, i) => {
      const text = texts[i]!
      return [name, text === null ? null : internalTypes.getTypeParser(dataTypeID)(text)]
    }),
  )
}
