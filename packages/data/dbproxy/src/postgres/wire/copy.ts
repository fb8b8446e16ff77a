/**
 * COPY of sharded tables. Rows that go to the client come from a SELECT over the shards. Rows from
 * the client become INSERTs of many rows each, in one transaction.
 */
import { isOwnName } from '../../core/own-names.ts'
import { refuse } from '../../errors.ts'
import { barrierTable, ownSchema } from '../../shards/own-tables.ts'
import { postgresDialect } from '../dialect.ts'
import { field, stringAt, stringsAt, type Fields, type Text } from '../tree.ts'
import { binaryHeader, binaryTrailer, CopyDecoder, createLineEncoder } from './copy-format.ts'
import { readCopyFormat, type CopyFormat, type CopyValue } from './copy-format.ts'
import { writeBytes } from './cursor.ts'
import { protocolViolation, sqlError } from './failures.ts'
import { fromClient, fromServer, headerBytes } from './messages.ts'
import type { ClientSocket } from './client-socket.ts'
import {
  queryLink,
  emptyResult,
  decodeCells,
  decodeHead,
  forEachBatch,
  openResult,
} from './results.ts'
import type { WireReader, WireSession } from './results.ts'
import type { Parameter } from './values.ts'

export interface CopyContext {
  readonly client: ClientSocket
  readonly session: WireSession
  readonly maxRowBytes: number
  /** Called before the first message of the COPY goes to the client. */
  onStart(): void
}

/**
 * The limits of one INSERT. Batches of equal size have the same text, so that text is parsed only
 * once. The text is kept short, because parsing blocks other clients.
 */
const batchLimits = { valueCount: 4000, sizeBytes: 2 ** 20 }
const { quote } = postgresDialect

/** @param node a CopyStmt. COPY FROM needs an open transaction. */
export async function runCopy(
  node: Fields,
  text: Text,
  copyContext: CopyContext,
): Promise<WireReader> {
  if ('filename' in node || 'whereClause' in node) {
    const reason = 'COPY on sharded tables does not support server files, programs or WHERE'
    throw refuse(0, reason, 'use STDIN or STDOUT, as \\copy of psql does')
  }
  const format = readCopyFormat(node)
  const relation = field(node, 'relation')
  if (relation === undefined) {
    const open = text.tokens.findIndex((token) => token.text === '(')
    const { start, end } = text.range(open + 1, text.closing(open))
    return copyOut(text.text.slice(start, end), format, copyContext)
  }
  const path = [stringAt(relation, 'schemaname'), stringAt(relation, 'relname')]
  const table = path.flatMap((name) => (name === undefined ? [] : quote(name))).join('.')
  const listedColumns = stringsAt(node, 'attlist') as string[]
  if ('is_from' in node && isOwnName(path[1]!))
    return copyIntoOwnTable(path[1]!, listedColumns, format, copyContext)
  const columns =
    listedColumns.length > 0 ? listedColumns : await findColumns(table, copyContext.session)
  if ('is_from' in node) return copyIn(table, columns, format, copyContext)
  await checkNotPartitioned(table, copyContext.session)
  return copyOut(`SELECT ${columns.map(quote).join()} FROM ONLY ${table}`, format, copyContext)
}

/**
 * A dump has the rows of Settee's tables on its first shard. Only those of the barrier are of use
 * in other databases, because an application may keep records there.
 */
async function copyIntoOwnTable(
  name: string,
  listedColumns: readonly string[],
  format: CopyFormat,
  copyContext: CopyContext,
): Promise<WireReader> {
  const { client, session } = copyContext
  if (name === barrierTable.name) {
    const sql = `SELECT oid::regclass::text FROM pg_catalog.pg_class WHERE relname = $1 AND relkind = 'r'
      ORDER BY relnamespace::regnamespace::text <> '${ownSchema}', NOT pg_catalog.pg_table_is_visible(oid)`
    const [row] = await queryLink(await session.linkToFirst(), sql, [name])
    const table = row?.[0] ?? name
    const columns = listedColumns.length > 0 ? listedColumns : await findColumns(table, session)
    return copyIn(table, columns, format, copyContext, ' ON CONFLICT DO NOTHING')
  }
  start(copyContext, fromServer.copyIn, listedColumns.length, format.kind === 'binary')
  await client.flushOutput()
  while ((await nextData(client)) !== undefined) continue
  return emptyResult('COPY', 0)
}

async function findColumns(table: string, session: WireSession): Promise<string[]> {
  const sql = `SELECT attname FROM pg_catalog.pg_attribute WHERE attrelid = $1::regclass
    AND attnum > 0 AND NOT attisdropped AND attgenerated = '' ORDER BY attnum`
  const rows = await queryLink(await session.linkToDescribe(`TABLE ${table}`), sql, [table])
  return rows.map(([name]) => name!)
}

/** Rejects a partitioned table as a server does. `FROM ONLY` would find no rows in it. */
async function checkNotPartitioned(table: string, session: WireSession): Promise<void> {
  const sql = "SELECT 1 FROM pg_catalog.pg_class WHERE oid = $1::regclass AND relkind = 'p'"
  const rows = await queryLink(await session.linkToDescribe(`TABLE ${table}`), sql, [table])
  if (rows.length === 0) return
  throw sqlError('42809', `cannot copy from partitioned table ${table}; use COPY (SELECT …) TO`)
}

async function copyOut(
  query: string,
  format: CopyFormat,
  copyContext: CopyContext,
): Promise<WireReader> {
  const { client, session } = copyContext
  const { output } = client
  const isBinary = format.kind === 'binary'
  const reader = await openResult(session, { text: query, values: [] }, isBinary ? [1] : [])
  if (reader.head === undefined) {
    await reader.close()
    throw sqlError('0A000', 'COPY query must have a RETURNING clause')
  }
  const names = decodeHead(reader.head).map(({ name }) => name)
  const encode = createLineEncoder(
    format,
    names.map((name) => format.forces('quote', name)),
  )
  // A server sends the header of the binary format together with the first row.
  let prefix = isBinary ? binaryHeader : undefined
  function send(data: Buffer | string): void {
    const writer = output.begin(fromServer.copyData)
    if (prefix !== undefined) writer.raw(prefix)
    prefix = undefined
    if (typeof data === 'string') writer.utf8(data)
    else writer.raw(data)
    output.end()
  }
  start(copyContext, fromServer.copyOut, names.length, isBinary)
  if (format.hasHeader) send(createLineEncoder(format, [])(names))
  let count = 0
  await forEachBatch(reader, async (rows) => {
    for (const row of rows) send(isBinary ? row.subarray(headerBytes) : encode(decodeCells(row)))
    count += rows.length
    if (output.sizeBytes > writeBytes) await client.flushOutput()
  })
  if (isBinary) send(binaryTrailer)
  output.message(fromServer.copyDone)
  return emptyResult('COPY', count)
}

async function copyIn(
  table: string,
  columns: readonly string[],
  format: CopyFormat,
  copyContext: CopyContext,
  onConflict = '',
): Promise<WireReader> {
  const { client, session } = copyContext
  const names = columns.map(quote).join()
  const types = await findTypes(`SELECT ${names} FROM ${table} LIMIT 0`, session)
  const decoder = new CopyDecoder(format, columns, copyContext.maxRowBytes)
  let values: (Parameter | string | null)[] = []
  let sizeBytes = 0
  let count = 0
  async function insert(): Promise<void> {
    const rows = Array.from({ length: values.length / columns.length }, (_, row) =>
      columns.map((_name, at) => `$${row * columns.length + at + 1}`).join(),
    )
    const text = `INSERT INTO ${table} (${names}) OVERRIDING SYSTEM VALUE VALUES (${rows.join('),(')})${onConflict}`
    const reader = await openResult(session, { text, values }, [])
    await forEachBatch(reader, () => {})
    count += reader.summary.count ?? 0
    values = []
    sizeBytes = 0
  }
  start(copyContext, fromServer.copyIn, columns.length, format.kind === 'binary')
  await client.flushOutput()
  for (let isDone = false; !isDone;) {
    const data = await nextData(client)
    isDone = data === undefined
    for (const row of decoder.push(data)) {
      for (const [at, value] of row.entries()) values.push(toParameter(value, types[at]!))
      sizeBytes += row.reduce((sum, value) => sum + (value?.length ?? 0), 0)
      if (values.length >= batchLimits.valueCount || sizeBytes >= batchLimits.sizeBytes)
        await insert()
    }
  }
  if (values.length > 0) await insert()
  return emptyResult('COPY', count)
}

async function findTypes(text: string, session: WireSession): Promise<number[]> {
  const link = await session.linkToDescribe(text)
  const reader = await link.open({ text, values: [] }, { form: [], hiddenCount: 0 })
  await reader.close()
  return decodeHead(reader.head!).map(({ type }) => type)
}

function toParameter(value: CopyValue, type: number): Parameter | string | null {
  if (value === null || typeof value === 'string') return value
  return { chunk: value, offset: 0, sizeBytes: value.length, isBinary: true, type }
}

/** Sends CopyInResponse or CopyOutResponse. */
function start(
  copyContext: CopyContext,
  type: number,
  columnCount: number,
  isBinary: boolean,
): void {
  copyContext.onStart()
  const { output } = copyContext.client
  const writer = output.begin(type)
  writer.u8(Number(isBinary))
  writer.u16(columnCount)
  for (let index = 0; index < columnCount; index++) writer.u16(Number(isBinary))
  output.end()
}

/** Returns the next CopyData payload, or undefined at CopyDone. */
async function nextData(client: ClientSocket): Promise<Buffer | undefined> {
  for (;;) {
    const { type, chunk, start: first, end } = await client.next()
    if (type === fromClient.copyData) return chunk.subarray(first + headerBytes, end)
    if (type === fromClient.copyDone) return undefined
    if (type === fromClient.copyFail) {
      const reason = chunk.toString('utf8', first + headerBytes, end - 1)
      throw sqlError('57014', `COPY from stdin failed: ${reason}`)
    }
    if (type === fromClient.sync || type === fromClient.flush) continue
    const error = protocolViolation('unexpected message during COPY')
    client.end(error)
    throw error
  }
}
