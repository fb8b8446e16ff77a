/**
 * A lightweight `mysql2` command for internal statements. The driver sends it and reads the packets
 * of its response. Values stay in the server's text form, regardless of the application's options,
 * and no row parser is compiled.
 */
import { memoize } from '../memoize.ts'
import { ResponseReader, type StatusListener } from './mysql2-answer.ts'
import type {
  ColumnDefinition,
  Mysql2Command,
  Mysql2Connection,
  Mysql2Packet,
  PacketWriter,
  QueryClass,
  QueryFactory,
} from './mysql2-driver.ts'
import type { RawResult, RawValue } from './session.ts'
import type { JoinedResult } from './statement-batcher.ts'

type InternalQueryClass = new (
  sql: string,
  session: StatusListener,
  resolve: (result: RawResult) => void,
  reject: (error: unknown) => void,
  /** Receives each result of a text with several statements. */
  results?: JoinedResult[],
) => Mysql2Command

const binaryCharset = 63
const jsonType = 245
/**
 * The type codes of BIT, the four BLOB types, VAR_STRING, STRING and GEOMETRY. The server never
 * sends the code of VARCHAR.
 */
const byteTypes: ReadonlySet<number> = new Set([16, 249, 250, 251, 252, 253, 254, 255])

/** Creates the class of internal statements for a connection class of the driver. */
export const internalQueryClassOf = memoize(({ createQuery }: QueryFactory): InternalQueryClass => {
  const Query = createQuery({ sql: '' }, undefined, () => {}, {}).constructor as QueryClass

  return class InternalQuery extends Query {
    readonly #reader: ResponseReader
    readonly #resolve: (result: RawResult) => void
    readonly #resultSets: RawValue[][][] = []
    readonly #results: JoinedResult[] | undefined
    #columns: readonly ColumnDefinition[] = []

    constructor(
      sql: string,
      session: StatusListener,
      resolve: (result: RawResult) => void,
      reject: (error: unknown) => void,
      results?: JoinedResult[],
    ) {
      // The driver's row parser is never used, so these options keep it from being compiled.
      super(
        { sql, disableEval: true, typeCast: false, rowsAsArray: true, nestTables: false },
        reject,
      )
      this.#reader = new ResponseReader(session)
      this.#resolve = resolve
      this.#results = results
    }

    override execute(
      packet: Mysql2Packet | null | undefined,
      connection: Mysql2Connection,
    ): boolean {
      this.#reader.read(packet)
      return super.execute(packet, connection)
    }

    override emit(name: string | symbol, value?: unknown): boolean {
      const isOk = this.#reader.onEvent(name, value)
      if (name === 'fields' && !isOk) {
        this.#columns = value as ColumnDefinition[]
        this.#resultSets.push([])
      }
      if (name === 'result') this.#results?.push(this.#resultOf([], value))
      return true
    }

    override row(packet: Mysql2Packet, connection: Mysql2Connection): unknown {
      if (packet.isEOF()) {
        this.#results?.push(this.#resultOf(this.#resultSets.slice(-1)))
        return super.row(packet, connection)
      }
      this.#resultSets.at(-1)!.push(this.#columns.map((column) => readRaw(packet, column)))
      return this.next
    }

    override done(): null {
      this.#resolve(this.#resultOf(this.#resultSets))
      return null
    }

    #resultOf(answers: RawResult['answers'], driverResult?: unknown): JoinedResult {
      const { affectedRows, insertId, message, warningCount, serverStatus } = this.#reader.result
      const rows = answers.at(-1) ?? []
      const fields = this.#columns
      return {
        affectedRows,
        insertId,
        message,
        warningCount,
        serverStatus,
        rows,
        fields,
        answers,
        ...(driverResult !== undefined && { driverResult }),
      }
    }
  }
})

type SetOptionClass = new (isOn: boolean, onEnd: (isDone: boolean) => void) => Mysql2Command

const setOptionCode = 0x1b

/** COM_SET_OPTION, which turns multiple statements on or off. The driver has no such command. */
export const setOptionClassOf = memoize(({ createQuery }: QueryFactory): SetOptionClass => {
  const Query = createQuery({ sql: '' }, undefined, () => {}, {}).constructor as QueryClass

  return class SetOption extends Query {
    readonly #isOn: boolean

    constructor(isOn: boolean, onEnd: (isDone: boolean) => void) {
      super({ sql: '' }, (error) => onEnd(error === null))
      this.#isOn = isOn
    }

    start(_packet: undefined, connection: PacketWriter): () => null {
      connection._bumpSequenceId(1)
      connection.write(Buffer.of(3, 0, 0, 0, setOptionCode, this.#isOn ? 0 : 1, 0))
      return () => {
        this.onResult!(null)
        return null
      }
    }
  }
})

function readRaw(packet: Mysql2Packet, column: ColumnDefinition): RawValue {
  const { columnType, characterSet, encoding } = column
  if (columnType === jsonType) return packet.readLengthCodedString('utf8')
  const isBytes = characterSet === binaryCharset && byteTypes.has(columnType)
  if (!isBytes) return packet.readLengthCodedString(encoding)
  // Copy the bytes: the driver returns a view that would retain the socket's whole buffer.
  const bytes = packet.readLengthCodedBuffer()
  return bytes === null ? null : Buffer.from(bytes)
}
