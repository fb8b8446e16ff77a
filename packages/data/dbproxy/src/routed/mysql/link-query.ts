/**
 * A query or execute of `mysql2` whose last columns are hidden from the driver. The driver parses
 * the other columns with the application's options, and each `result` is a {@link LinkRow}. Rows
 * are emitted as events, which at() buffers until they may be delivered.
 */
import type { Mysql2Command, Mysql2Connection, Mysql2Packet } from '@settee/drivers/internal/mysql'
import type { QueryFactory } from '@settee/drivers/internal/mysql'
import { rowOverheadBytes } from '../result-buffer.ts'
import type { Cell, CellSource, Column, LinkRow } from '../ports.ts'
import { assembleMysqlRow, fixedBytes, nullBitmapSize, takeCells } from './assemble-row.ts'

export interface Field {
  readonly name: string
  readonly columnType: number
  readonly flags: number
  readonly decimals: number
  readonly encoding: string
}

export type Head = readonly Field[]

type Packet = Mysql2Packet & {
  readonly buffer: Buffer
  offset: number
  readLengthCodedNumber(): number | null
}

type PacketClass = new (sequence: number, bytes: Buffer, start: number, end: number) => Packet

interface DriverQuery extends Mysql2Command {
  /** The method that handles the next packet. */
  next: unknown
  readonly options: object
  readonly _fieldCount: number
  readonly _fields: Field[][]
  readonly _rowParser: { next(packet: Packet, fields: Head, options: object): unknown }
  readField(packet: Packet, connection: Mysql2Connection): unknown
  row(packet: Packet, connection: Mysql2Connection): unknown
}

export interface LinkQuery extends Mysql2Command {
  readonly hiddenColumns: readonly Column[]
  readonly warningCount: number
  /** The error that a `typeCast` function has thrown. */
  readonly parseFailure: { readonly error: unknown } | undefined
  /** Makes the query emit bytes, and returns the function that builds and parses a row from them. */
  keepRowsUnparsed(): (sources: readonly CellSource<unknown>[]) => unknown
}

/** @param hiddenCount the number of hidden columns; undefined hides all columns. */
type LinkQueryClass = new (options: object, hiddenCount: number | undefined) => LinkQuery

type PrepareClass = new (
  options: object,
  callback: (error: unknown, statement: unknown) => void,
) => Mysql2Command

const queryClasses = new WeakMap<object, LinkQueryClass>()
const executeClasses = new WeakMap<object, { Prepare: PrepareClass; Execute: LinkQueryClass }>()
const [floatType, doubleType, dateType, timeType, jsonType] = [4, 5, 10, 11, 245]
const temporalTypes: ReadonlySet<number> = new Set([7, dateType, timeType, 12])
const unsignedFlag = 32
const packetHeader = Buffer.alloc(4)

/**
 * Creates the commands for a statement. If it has values, a prepared statement is used, so that the
 * server infers their types from the SQL.
 */
export function createLinkCommands(
  connection: Mysql2Connection,
  options: { readonly sql: string; readonly values: readonly unknown[] },
  hiddenCount: number | undefined,
): { query: LinkQuery; prepare: Mysql2Command | undefined } {
  if (options.values.length === 0) {
    const Query = queryClassOf(connection.constructor as unknown as QueryFactory)
    return { query: new Query({ ...options, values: undefined }, hiddenCount), prepare: undefined }
  }
  const { Prepare, Execute } = executeClassesOf(connection)
  const query = new Execute(options, hiddenCount)
  const prepare = new Prepare(options, (error, statement) => {
    if (!error) return void Object.assign(query, { statement })
    Object.assign(query, { start: () => null })
    query.emit('error', error)
    query.emit('end')
  })
  return { query, prepare }
}

function queryClassOf(Connection: QueryFactory): LinkQueryClass {
  let cached = queryClasses.get(Connection)
  if (cached === undefined) {
    const { constructor } = Connection.createQuery({ sql: '' }, undefined, () => {}, {})
    queryClasses.set(Connection, (cached = extendQuery(constructor as never, false)))
  }
  return cached
}

/**
 * The driver exports neither its Prepare nor its Execute class, so both are captured from an
 * `execute` that is never sent.
 */
function executeClassesOf(connection: Mysql2Connection): {
  Prepare: PrepareClass
  Execute: LinkQueryClass
} {
  const Connection = connection.constructor
  let cached = executeClasses.get(Connection)
  if (cached === undefined) {
    const commandClasses: object[] = []
    const addCommand = { value: (command: object) => commandClasses.push(command.constructor) }
    const { execute } = Connection.prototype as {
      execute: (sql: string, callback: () => void) => void
    }
    execute.call(Object.create(connection, { addCommand }), 'DO 0', () => {})
    cached = {
      Prepare: commandClasses[0] as PrepareClass,
      Execute: extendQuery(commandClasses[1] as never, true),
    }
    executeClasses.set(Connection, cached)
  }
  return cached
}

function extendQuery(
  Query: new (options: object) => DriverQuery,
  isBinary: boolean,
): LinkQueryClass {
  const readHiddenCells = isBinary ? readBinaryHidden : readHidden
  return class extends Query {
    warningCount = 0
    parseFailure: LinkQuery['parseFailure']
    readonly #hiddenCount: number | undefined
    #visibleFields: Field[] = []
    #hiddenFields: Field[] = []
    #Packet: PacketClass | undefined
    #isUnparsed = false

    constructor(options: object, hiddenCount: number | undefined) {
      super(options)
      this.#hiddenCount = hiddenCount
    }

    get hiddenColumns(): Column[] {
      return this.#hiddenFields.map(toColumn)
    }

    keepRowsUnparsed(): ReturnType<LinkQuery['keepRowsUnparsed']> {
      this.#isUnparsed = true
      return (sources) => {
        const binaryFields = isBinary ? this.#visibleFields : undefined
        const packet = assemblePacket(this.#Packet!, sources, binaryFields)
        return this._rowParser.next(packet, this.#visibleFields, this.options)
      }
    }

    /**
     * Called for the first column only. The driver pushes the other columns directly, so `push` is
     * replaced.
     */
    override readField(packet: Packet, connection: Mysql2Connection): unknown {
      const visibleCount = this._fieldCount - (this.#hiddenCount ?? this._fieldCount)
      this.#visibleFields = this._fields.at(-1)!
      this.#hiddenFields = divertFields(this.#visibleFields, visibleCount, this._fieldCount)
      this.#Packet = packet.constructor as PacketClass
      return super.readField(packet, connection)
    }

    /**
     * Redirects to the overridden `row`, because the driver's execute command would continue with
     * the `row` of the base class.
     */
    override execute = (
      packet: Mysql2Packet | null | undefined,
      connection: Mysql2Connection,
    ): boolean => {
      const basePrototype = Query.prototype as DriverQuery
      if (this.next === Reflect.get(basePrototype, 'row')) this.next = Reflect.get(this, 'row')
      return basePrototype.execute.call(this, packet, connection)
    }

    override row(packet: Packet, connection: Mysql2Connection): unknown {
      if (packet.isEOF()) {
        this.warningCount = packet.eofWarningCount()
        return super.row(packet, connection)
      }
      const start = packet.offset
      // Read the hidden cells first, since a `typeCast` may read more or less than its cell.
      const hidden = readHiddenCells(packet, this.#visibleFields, this.#hiddenFields)
      packet.offset = isBinary
        ? shrinkNullBitmap(packet, start, this.#visibleFields.length, this._fieldCount)
        : start
      let row: unknown
      try {
        row = this.#isUnparsed
          ? takeCells(packet, this.#visibleFields, isBinary)
          : this._rowParser.next(packet, this.#visibleFields, this.options)
      } catch (error) {
        this.parseFailure ??= { error }
      }
      const sizeBytes = rowOverheadBytes + 8 * this._fieldCount + packet.end - start
      if (this.parseFailure === undefined) {
        this.emit('result', { row, hidden, sizeBytes } satisfies LinkRow<unknown>)
      }
      return this.next
    }
  }
}

/** Returns the list that receives the fields which the driver pushes after the visible ones. */
function divertFields(visibleFields: Field[], visibleCount: number, fieldCount: number): Field[] {
  const hiddenFields: Field[] = []
  const push = (field: Field): void => {
    if (visibleFields.length < visibleCount) visibleFields[visibleFields.length] = field
    else hiddenFields.push(field)
    if (visibleFields.length + hiddenFields.length === fieldCount)
      Reflect.deleteProperty(visibleFields, 'push')
  }
  Object.defineProperty(visibleFields, 'push', { value: push, configurable: true })
  return hiddenFields
}

function toColumn({ name, columnType: type, flags, decimals }: Field): Column {
  return { name, type, flags, decimals }
}

function assemblePacket(
  Packet: PacketClass,
  sources: readonly CellSource<unknown>[],
  binaryFields: Head | undefined,
): Packet {
  const types = binaryFields?.map(({ columnType }) => columnType)
  const bytes = Buffer.concat([
    packetHeader,
    assembleMysqlRow(sources as CellSource<Buffer>[], types),
  ])
  return new Packet(0, bytes, 0, bytes.length)
}

function readHidden(packet: Packet, visibleFields: Head, hidden: Head): Cell[] {
  if (hidden.length === 0) return []
  for (let remaining = visibleFields.length; remaining > 0; remaining--) {
    const sizeBytes = packet.readLengthCodedNumber() ?? 0
    packet.offset += sizeBytes
  }
  return hidden.map((field) => readText(packet, field))
}

function readText(packet: Packet, { columnType, encoding }: Field): Cell {
  return packet.readLengthCodedString(columnType === jsonType ? 'utf8' : encoding)
}

function readBinaryHidden(packet: Packet, visibleFields: Head, hidden: Head): Cell[] {
  if (hidden.length === 0) return []
  const bitmapOffset = packet.offset + 1
  packet.offset = bitmapOffset + nullBitmapSize(visibleFields.length + hidden.length)
  const cells = [...visibleFields, ...hidden].map((field, index) => {
    if ((packet.buffer[bitmapOffset + ((index + 2) >> 3)]! & (1 << ((index + 2) & 7))) !== 0)
      return null
    const fixedSize = fixedBytes[field.columnType]
    const isText = fixedSize === undefined && !temporalTypes.has(field.columnType)
    if (isText && index >= visibleFields.length) return readText(packet, field)
    const sizeBytes = fixedSize ?? packet.readLengthCodedNumber() ?? 0
    const bytes = packet.buffer.subarray(packet.offset, (packet.offset += sizeBytes))
    if (index < visibleFields.length) return null
    return fixedSize === undefined ? decodeTemporal(bytes, field) : decodeNumber(bytes, field)
  })
  return cells.slice(visibleFields.length)
}

function decodeNumber(bytes: Buffer, { columnType, flags }: Field): string {
  if (columnType === floatType) return String(bytes.readFloatLE())
  if (columnType === doubleType) return String(bytes.readDoubleLE())
  const unsigned = Buffer.concat([bytes], 8).readBigUInt64LE()
  return String((flags & unsignedFlag) === 0 ? BigInt.asIntN(8 * bytes.length, unsigned) : unsigned)
}

/**
 * Decodes a date or time of a binary row. The server omits trailing zero bytes, so the value is
 * padded first.
 */
function decodeTemporal(rawBytes: Buffer, { columnType }: Field): string {
  const bytes = Buffer.concat([rawBytes], 12)
  const pad = (value: number | undefined, width = 2): string => String(value).padStart(width, '0')
  const formatTimeAt = (at: number, days: number): string => {
    const micros = bytes.readUInt32LE(at + 3)
    const fraction = micros === 0 ? '' : `.${pad(micros, 6)}`
    return `${pad(24 * days + bytes[at]!)}:${pad(bytes[at + 1])}:${pad(bytes[at + 2])}${fraction}`
  }
  if (columnType === timeType)
    return (bytes[0] === 0 ? '' : '-') + formatTimeAt(5, bytes.readUInt32LE(1))
  const day = `${pad(bytes.readUInt16LE(), 4)}-${pad(bytes[2])}-${pad(bytes[3])}`
  return columnType === dateType ? day : `${day} ${formatTimeAt(4, 0)}`
}

/**
 * Shrinks the NULL bitmap, because the driver expects bits only for the visible columns.
 * @returns the new start offset of the row.
 */
function shrinkNullBitmap(
  packet: Packet,
  start: number,
  visibleCount: number,
  fieldCount: number,
): number {
  const surplusBytes = nullBitmapSize(fieldCount) - nullBitmapSize(visibleCount)
  packet.buffer.copyWithin(start + surplusBytes, start, start + 1 + nullBitmapSize(visibleCount))
  return start + surplusBytes
}
