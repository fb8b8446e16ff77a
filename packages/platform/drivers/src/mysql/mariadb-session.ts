/** Runs internal statements on a `mariadb` connection, regardless of the application's settings. */
import type {
  MariadbColumn,
  MariadbConnection,
  MariadbOk,
  MariadbOptions,
  MariadbParameters,
} from './mariadb-driver.ts'
import { InternalSession, type Handshake } from './own-statements.ts'
import {
  ServerStatus,
  type MysqlAddress,
  type RawResult,
  type RawValue,
  type StatementResult,
} from './session.ts'

const binaryCharset = 63
/**
 * The type codes of BIT, the four BLOB types, VAR_STRING, STRING and GEOMETRY. The server never
 * sends the code of VARCHAR.
 */
const byteTypes: ReadonlySet<number> = new Set([16, 249, 250, 251, 252, 253, 254, 255])

export class MariadbSession extends InternalSession {
  readonly #connection: MariadbConnection
  /** Runs a query, bypassing the interception. */
  readonly #query: (parameters: MariadbParameters) => Promise<unknown>

  constructor(
    connection: MariadbConnection,
    query: (parameters: MariadbParameters) => Promise<unknown>,
  ) {
    super()
    this.#connection = connection
    this.#query = query
  }

  get address(): MysqlAddress {
    return addressOf(this.#connection.opts)
  }

  get serverStatus(): number {
    return this.#connection.info.status ?? -1
  }

  get isClosed(): boolean {
    return !this.#connection.isValid()
  }

  destroy(): void {
    this.#connection.destroy()
  }

  /** Converts the driver's result for a statement of the application. */
  async readResult(outcome: unknown): Promise<StatementResult> {
    const okPacket = findOk(outcome)
    const { serverStatus } = this
    if (okPacket === undefined) {
      return { affectedRows: -1, insertId: '0', message: '', warningCount: 0, serverStatus }
    }
    const { affectedRows, insertId, warningStatus } = okPacket
    // The application may have requested JavaScript numbers, which are exact only up to 53 bits.
    const isExact = typeof insertId !== 'number' || Number.isSafeInteger(insertId)
    const insertIdText = isExact
      ? String(insertId)
      : String((await this.runText('SELECT LAST_INSERT_ID()')).rows[0]?.[0])
    return {
      affectedRows,
      insertId: insertIdText,
      message: '',
      warningCount: warningStatus,
      serverStatus,
    }
  }

  protected override get handshake(): Handshake {
    const { threadId, serverVersion } = this.#connection.info
    return { connectionId: threadId ?? undefined, serverVersion: serverVersion?.raw }
  }

  protected override async runText(sql: string): Promise<RawResult> {
    const [outcome, meta] = (await this.#query({ sql, opts: rawOptions })) as [
      unknown,
      readonly MariadbColumn[] | readonly (readonly MariadbColumn[] | null)[],
    ]
    const result = await this.readResult(outcome)
    if (isOk(outcome)) return { ...result, rows: [], fields: [], answers: [] }
    // The result sets of a compound statement are followed by an OK packet.
    const results = outcome as RawValue[][][]
    const isCompound = isOk(results.at(-1))
    const resultSets = isCompound ? results.filter((one) => !isOk(one)) : [outcome as RawValue[][]]
    const columns = (isCompound ? meta.findLast(Array.isArray) : meta) as readonly MariadbColumn[]
    return {
      ...result,
      rows: resultSets.at(-1) ?? [],
      fields: (columns ?? []).map((column) => ({ name: column.name() })),
      answers: resultSets,
    }
  }
}

/** Overrides the options that the application has set for its connections. */
const rawOptions = {
  rowsAsArray: true,
  metaAsArray: true,
  nestTables: false,
  namedPlaceholders: false,
  insertIdAsNumber: false,
  supportBigNumbers: false,
  checkNumberRange: false,
  timeout: 0,
  typeCast: readRaw,
} as const

export function addressOf({ database, host, port }: MariadbOptions): MysqlAddress {
  return { host, port, database: database === '' ? undefined : database }
}

function readRaw(column: MariadbColumn): RawValue {
  const isBytes = column.collation?.index === binaryCharset && byteTypes.has(column.columnType)
  if (!isBytes) return column.string()
  const bytes = column.buffer()
  return bytes === null ? null : Buffer.from(bytes)
}

/** The last OK packet in a result, in any of the shapes that the driver's options give it. */
function findOk(outcome: unknown): MariadbOk | undefined {
  if (isOk(outcome)) return outcome
  if (!Array.isArray(outcome)) return undefined
  const results: unknown[] = outcome
  const firstResult: unknown = results[0]
  return (
    results.findLast(isOk) ?? (Array.isArray(firstResult) ? firstResult.findLast(isOk) : undefined)
  )
}

/** Whether `value` is the driver's result for a statement without rows. */
export function isOk(value: unknown): value is MariadbOk {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return false
  return Object.keys(value).join() === 'affectedRows,insertId,warningStatus'
}

/** Whether the status of the server's last response shows an open transaction. */
export function isInTransaction({ info }: MariadbConnection): boolean {
  return ((info.status ?? 0) & ServerStatus.IN_TRANSACTION) !== 0
}
