/**
 * Inspects the packets of a response while the driver reads them. The status bits after the rows,
 * and 64-bit insert ids, are in the packets but not in the driver's result.
 *
 * ```
 * OK packet:  00 | affectedRows | insertId | status 2 | warnings 2 | message
 * EOF packet: fe | warnings 2 | status 2
 * ```
 */
import type { Mysql2Packet, ResultHeader } from './mysql2-driver.ts'
import type { StatementResult } from './session.ts'

/** Receives the status bits of a session. */
export interface StatusListener {
  noteStatus(serverStatus: number): void
}

export class ResponseReader {
  readonly #session: StatusListener
  #packet: Mysql2Packet | undefined
  #offset = 0
  #result: StatementResult = rowsResult(-1, 0)
  #expectsHeader = false

  constructor(session: StatusListener) {
    this.#session = session
  }

  /** The most recent result. */
  get result(): StatementResult {
    return this.#result
  }

  /** Called with each packet before the driver reads it. */
  read(packet: Mysql2Packet | null | undefined): void {
    // A command starts without a packet: with null if it is pipelined, and otherwise with undefined.
    if (!packet) return
    this.#packet = packet
    this.#offset = packet.offset
    if (!packet.isEOF()) return
    this.#result = rowsResult(packet.eofStatusFlags(), packet.eofWarningCount())
    this.#session.noteStatus(this.#result.serverStatus)
  }

  /** Called with each event of the command. Returns true if the event belongs to an OK packet. */
  onEvent(event: string | symbol, value: unknown): boolean {
    if (event === 'fields') {
      this.#expectsHeader = value === undefined
      return this.#expectsHeader
    }
    if (event !== 'result' || !this.#expectsHeader) return false
    const header = value as ResultHeader
    this.#result = {
      affectedRows: Number(header.affectedRows),
      insertId: this.#insertIdOf(header),
      message: header.info,
      warningCount: header.warningStatus,
      serverStatus: header.serverStatus,
    }
    this.#session.noteStatus(header.serverStatus)
    return true
  }

  /**
   * Uses the driver's number if it is exact and not negative; otherwise reads the id from the
   * packet.
   */
  #insertIdOf({ insertId }: ResultHeader): string {
    if (typeof insertId === 'number' && Number.isSafeInteger(insertId) && insertId >= 0) {
      return String(insertId)
    }
    const { buffer } = this.#packet!
    const affectedRows = readLength(buffer, this.#offset + 1)
    return String(readLength(buffer, affectedRows.next).value)
  }
}

function rowsResult(serverStatus: number, warningCount: number): StatementResult {
  return { affectedRows: -1, insertId: '0', message: '', warningCount, serverStatus }
}

/** A length-encoded integer of the protocol. */
function readLength(buffer: Buffer, offset: number): { value: bigint; next: number } {
  switch (buffer[offset]) {
    case 0xfc:
      return { value: BigInt(buffer.readUInt16LE(offset + 1)), next: offset + 3 }
    case 0xfd:
      return { value: BigInt(buffer.readUIntLE(offset + 1, 3)), next: offset + 4 }
    case 0xfe:
      return { value: buffer.readBigUInt64LE(offset + 1), next: offset + 9 }
    default:
      return { value: BigInt(buffer[offset] ?? 0), next: offset + 1 }
  }
}
