/** A session that sends BEGIN in the same round trip as the next statement. */
import type {
  LeadingStatement,
  PgClient,
  PgQuery,
  PgResult,
} from '@settee/drivers/internal/postgres'
import { begin, queryAfter } from './pipeline.ts'

/** A BEGIN with options can fail, so it is sent at once. */
const plainBegin = /^\s*(?:(BEGIN)|START\s+TRANSACTION)\s*;?\s*$/i

export class DeferredBeginSession implements PgClient {
  readonly #session: PgClient
  #isPending = false
  readonly isLost?: () => boolean

  constructor(session: PgClient) {
    this.#session = session
    if (session.isLost !== undefined) this.isLost = () => session.isLost!()
  }

  get preparedStatements(): PgClient['preparedStatements'] {
    return this.#session.preparedStatements
  }

  /** Makes the next statement the first of a transaction. */
  beginWithNext(): void {
    this.#isPending = true
  }

  /** Runs the application's BEGIN. A plain one gets its result at once, if the driver can pipeline. */
  async begin(query: PgQuery): Promise<PgResult> {
    const session = this.#session
    const match = plainBegin.exec(query.text)
    const canDefer = session.queryAfter !== undefined && session.isLost?.() === false
    if (match === null || !canDefer || query.values?.length) return session.query(query)
    this.#isPending = true
    return { command: match[1] ? 'BEGIN' : 'START', rowCount: null, rows: [], fields: [] }
  }

  /** Call this before the driver itself sends a statement. */
  async sendBegin(): Promise<void> {
    if (this.#takePending()) await this.#session.query({ text: begin.text })
  }

  query(query: PgQuery): Promise<PgResult> {
    return this.#takePending()
      ? queryAfter(this.#session, begin, query)
      : this.#session.query(query)
  }

  async queryAfter(leading: LeadingStatement, query: PgQuery): Promise<PgResult> {
    await this.sendBegin()
    return queryAfter(this.#session, leading, query)
  }

  async parse(text: string): Promise<void> {
    await this.sendBegin()
    await this.#session.parse?.(text)
  }

  getTransactionStatus(): string | null {
    return this.#isPending ? 'T' : (this.#session.getTransactionStatus?.() ?? null)
  }

  release(error?: Error | boolean): void {
    this.#session.release(error)
  }

  on(event: 'error', listener: (error: Error) => void): unknown {
    return this.#session.on(event, listener)
  }

  removeListener(event: 'error', listener: (error: Error) => void): unknown {
    return this.#session.removeListener(event, listener)
  }

  #takePending(): boolean {
    const wasPending = this.#isPending
    this.#isPending = false
    return wasPending
  }
}
