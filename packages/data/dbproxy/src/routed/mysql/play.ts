/**
 * Delivers the results of readers to a `mysql2` command, by callback or events, as the driver does.
 */
import type { Mysql2Command } from '@settee/drivers/internal/mysql'
import type { Reader, RoutedSession, Summary } from '../ports.ts'
import type { Head } from './link-query.ts'

const inTransactionBit = 1
const autocommitBit = 2
const moreResultsBit = 8

/** Has the same name as the driver's class, because Sequelize checks the name. */
class ResultSetHeader {
  fieldCount = 0
  affectedRows: number
  /** A string if it exceeds 2^53. */
  insertId: number | string
  info: string
  serverStatus: number
  warningStatus: number
  changedRows: number

  constructor({ count, insertId = '0', info = '', warningCount }: Summary, serverStatus: number) {
    const id = BigInt.asIntN(64, BigInt(insertId))
    this.affectedRows = count ?? 0
    this.insertId = Number.isSafeInteger(Number(id)) ? Number(id) : String(id)
    this.info = info
    this.serverStatus = serverStatus
    this.warningStatus = warningCount ?? 0
    this.changedRows = Number(/\schanged:\s*(\d+)/i.exec(info)?.[1] ?? 0)
  }
}

/** The state of the connection that a {@link Player} needs. */
export interface PlayerHost {
  readonly session: Pick<RoutedSession<never, never, never, never>, 'status' | 'isAutocommit'>
  /** Defined while the application has paused the connection. */
  readonly resumed: Promise<void> | undefined
}

export class Player {
  readonly #command: Mysql2Command
  readonly #host: PlayerHost
  readonly #results: unknown[] = []
  readonly #heads: (Head | undefined)[] = []

  constructor(command: Mysql2Command, host: PlayerHost) {
    this.#command = command
    this.#host = host
  }

  /**
   * @param rowOf unwraps a row, because the reader of a shard connection returns each row inside a
   *   `LinkRow`.
   */
  async play<Item>(
    reader: Reader<Item, Head>,
    rowOf: (read: Item) => unknown,
    hasMore: boolean,
  ): Promise<void> {
    const command = this.#command
    const { head } = reader
    const index = this.#heads.push(head) - 1
    const collectedRows: unknown[] = []
    if (head !== undefined) command.emit('fields', head)
    for (let rows = await reader.read(); rows.length > 0; rows = await reader.read()) {
      for (const row of rows) {
        while (this.#host.resumed !== undefined) await this.#host.resumed
        if (command.onResult === undefined) command.emit('result', rowOf(row), index)
        else collectedRows.push(rowOf(row))
      }
    }
    if (head !== undefined) return void this.#results.push(collectedRows)
    const { status, isAutocommit } = this.#host.session
    const bits = (status === 'I' ? 0 : inTransactionBit) | (isAutocommit ? autocommitBit : 0)
    const header = new ResultSetHeader(reader.summary, bits | (hasMore ? moreResultsBit : 0))
    this.#results.push(header)
    command.emit('fields', undefined)
    command.emit('result', header)
  }

  /** The arguments of the callback. */
  get callbackArguments(): [null, unknown, unknown] {
    const isSingleResult = this.#results.length === 1
    return isSingleResult
      ? [null, this.#results[0], this.#heads[0]]
      : [null, this.#results, this.#heads]
  }
}
