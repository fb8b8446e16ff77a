/** The output binding `bindings.postgresql`, which runs the application's SQL. */
import { currentContext, isSetteeError, messageOf, type Clock } from '@settee/kit/internal'
import { parsePostgresAddress, PostgresPool } from '@settee/state/internal/postgres'
import type pg from 'pg'
import { badRequest } from '../errors.ts'
import { asJsonText, splitJsonArray } from '../protocol/json.ts'
import type { Metadata } from '../state/components.ts'
import {
  bindingFailure,
  defaultOperationTimeoutMs,
  type BindingRequest,
  type BindingResponse,
  type OutputBinding,
} from './output.ts'
import { leavesTransaction, runStatement, type Statement } from './postgres-statement.ts'

/** The last line only tunes Dapr's own driver, and has no effect. */
export const postgresMetadataNames = `connectionString url host hostaddr port database user password
  sslRootCert maxConns timeout timeoutInSeconds queryTimeout useAzureAD useAWSIAM
  connectionMaxIdleTime queryExecMode`

const defaultConnectTimeoutMs = 20_000
const defaultMaxConnections = 10

export class PostgresBinding implements OutputBinding {
  readonly operations: readonly string[] = ['exec', 'query', 'close']
  readonly #name: string
  readonly #clock: Clock
  readonly #pool: PostgresPool
  readonly #timeoutMs: number
  readonly #maxResultBytes: number
  #isClosed = false

  /** It connects at the first statement. @throws SETTEE_RUNTIME_BAD_OPTION, _STATE_BAD_OPTION. */
  constructor(metadata: Metadata, clock: Clock, maxResultBytes: number) {
    for (const name of ['useAzureAD', 'useAWSIAM'])
      if (metadata.flag(name)) throw metadata.refuse(name, 'false; use a password or a certificate')
    const address = metadata.text('connectionString') ?? metadata.text('url') ?? ''
    const connectTimeoutMs =
      metadata.durationMs('timeout', 1000) ?? metadata.durationMs('timeoutInSeconds', 1000)
    const maxConnections =
      metadata.integer('maxConns', 0) || Number(/\bpool_max_conns=(\d+)/.exec(address)?.[1])
    this.#name = metadata.component.name
    this.#clock = clock
    this.#timeoutMs = metadata.durationMs('queryTimeout', 1000) || defaultOperationTimeoutMs
    this.#maxResultBytes = maxResultBytes
    this.#pool = new PostgresPool(
      readUrl(address, metadata),
      connectTimeoutMs || defaultConnectTimeoutMs,
      maxConnections || defaultMaxConnections,
      { application_name: 'settee binding', query_timeout: 0 },
    )
  }

  async invoke(
    { operation, metadata }: BindingRequest,
    signal: AbortSignal,
  ): Promise<BindingResponse | undefined> {
    if (operation === 'close') return this.close().then(() => undefined)
    if (this.#isClosed) throw this.#fail('the component is closed until the runtime restarts')
    const sql = metadata['sql']
    if (!sql) throw this.#fail('required metadata not set: sql')
    const parameters = splitJsonArray(asJsonText(Buffer.from(metadata['params'] || '[]')) ?? '')
    if (parameters === undefined) throw this.#fail('the metadata params must be a JSON array')
    const isQuery = operation === 'query'
    if (!isQuery && currentContext().xid !== undefined)
      throw badRequest('a rollback cannot undo exec; send the request without the xid')
    const [startedAt, startedMs] = [new Date().toISOString(), this.#clock.monotonic()]
    const { rows, rowCount } = await this.#run({ sql, parameters }, isQuery, signal)
    return {
      data: Buffer.from(isQuery ? `[${rows.join()}]` : ''),
      metadata: {
        operation,
        sql,
        'start-time': startedAt,
        'end-time': new Date().toISOString(),
        duration: `${(this.#clock.monotonic() - startedMs).toFixed(3)}ms`,
        ...(!isQuery && { 'rows-affected': String(rowCount) }),
      },
    }
  }

  close(): Promise<void> {
    this.#isClosed = true
    return this.#pool.close()
  }

  /** The statement is never sent twice. */
  async #run(
    statement: Omit<Statement, 'onRow'>,
    isQuery: boolean,
    signal: AbortSignal,
  ): Promise<{ rows: readonly string[]; rowCount: number }> {
    const isReadOnly = currentContext().xid !== undefined
    const lease = await this.#pool.acquire().catch((error: unknown) => {
      throw this.#fail(`${this.#pool.server} has not received the statement: ${reasonOf(error)}`)
    })
    const interruption = Promise.withResolvers<never>()
    const interrupt = (reason: string): void => interruption.reject(new Error(reason))
    const onAbort = (): void => interrupt('the caller has stopped waiting')
    const timer = this.#clock.after(this.#timeoutMs, () =>
      interrupt(`queryTimeout (${this.#timeoutMs} ms) has passed`),
    )
    signal.addEventListener('abort', onAbort)
    const rows: string[] = []
    let sizeBytes = 0
    const onRow = (json: string): void => {
      sizeBytes += Buffer.byteLength(json) + 1
      if (sizeBytes <= this.#maxResultBytes) rows.push(json)
      else interrupt(`the rows exceed --max-body-size (${this.#maxResultBytes} bytes)`)
    }
    try {
      if (signal.aborted) throw this.#fail('the caller has stopped waiting for a connection')
      const whole = { ...statement, onRow: isQuery ? onRow : undefined }
      const running = this.#execute(lease.connection, whole, isReadOnly)
      const rowCount = await Promise.race([interruption.promise, running])
      lease.release()
      return { rows, rowCount }
    } catch (error) {
      // Closing the connection rolls back a transaction that is still open.
      lease.release(true)
      throw this.#explain(error)
    } finally {
      timer.cancel()
      signal.removeEventListener('abort', onAbort)
    }
  }

  async #execute(client: pg.Client, statement: Statement, isReadOnly: boolean): Promise<number> {
    let rowCount = 0
    const isOpen = await leavesTransaction(client, async () => {
      // A query can also write, and a rollback of the global transaction would not undo that.
      if (isReadOnly) await client.query('BEGIN READ ONLY')
      rowCount = await runStatement(client, statement)
      if (isReadOnly) await client.query('COMMIT')
    })
    if (!isOpen) return rowCount
    throw this.#fail(
      'the SQL has left a transaction open, which was rolled back; send BEGIN and COMMIT in one exec',
    )
  }

  #explain(error: unknown): Error {
    if (isSetteeError(error)) return error
    const { severity, code } = error as { severity?: string; code?: string }
    // After a fatal error, such as a shutdown, the commit may have been written.
    const isRefusal = severity !== undefined && !/^(08|57P)/.test(code ?? '')
    return this.#fail(
      isRefusal
        ? `${severity}: ${messageOf(error)} (SQLSTATE ${code})`
        : `${reasonOf(error)}; ${this.#pool.server} may have executed the statement`,
    )
  }

  #fail(reason: string): Error {
    return bindingFailure(this.#name, reason)
  }
}

/** The single fields replace the parts of the connection string. */
function readUrl(address: string, metadata: Metadata): URL {
  const host = metadata.text('hostaddr') ?? metadata.text('host')
  if (address === '' && host === undefined)
    throw metadata.refuse('connectionString', 'postgres://… or host=… user=… dbname=…')
  const url = parsePostgresAddress(address || 'postgres://localhost')
  if (host !== undefined) url.searchParams.set('host', host)
  for (const name of ['port', 'user', 'password', 'sslrootcert']) {
    const value = metadata.text(name)
    if (value !== undefined) url.searchParams.set(name, value)
  }
  const database = metadata.text('database')
  if (database !== undefined) url.pathname = `/${encodeURI(database)}`
  return url
}

function reasonOf(error: unknown): string {
  return messageOf(error instanceof AggregateError ? error.errors[0] : error)
}
