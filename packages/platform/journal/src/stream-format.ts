/**
 * The format of the physical log of a group. Big-endian.
 *
 *   record 1        "settee journal group 1"
 *   record          | length | name | index (u64) | the stream's record |
 *   snapshot        "settee journal group 1", a line feed, [["tx",1200],["job",7]] as JSON
 *
 * - index is the record's index in its stream, so that a gap is detected.
 * - The snapshot lists, for each stream, the snapshot that covers the records that the log has
 *   dropped. Those snapshots are separate files (snapshot-file.ts).
 * - Every directory contains the first line, which distinguishes a group from other kinds of
 *   journal.
 */
import { refuseNewerVersion, type SetteeError } from '@settee/kit/internal'
import type { ByteReader, ByteWriter } from '@settee/wire/internal'
import { journalError } from './errors.ts'
import { formatError } from './unreadable.ts'

const headerPrefix = 'settee journal group '
const firstLine = `${headerPrefix}1`
const two32 = 2 ** 32

/** The group header, which is the first record of the log. */
export const groupHead: Uint8Array = Buffer.from(firstLine)

/** The newest snapshot of each stream that has one. */
export type StreamSnapshots = readonly (readonly [stream: string, index: number])[]

export function encodeStreamSnapshots(snapshots: StreamSnapshots): Uint8Array {
  return Buffer.from(`${firstLine}\n${JSON.stringify(snapshots)}`)
}

/**
 * @throws SETTEE_JOURNAL_FORMAT if the journal in `dir` is not a journal group of this format
 *   version.
 */
export function decodeStreamSnapshots(dir: string, bytes: Uint8Array): StreamSnapshots {
  const [line = '', json = ''] = Buffer.from(bytes).toString().split('\n', 2)
  checkHeaderLine(dir, line)
  return JSON.parse(json) as StreamSnapshots
}

/**
 * @throws SETTEE_JOURNAL_FORMAT if the journal in `dir` is not a journal group of this format
 *   version.
 */
export function checkGroupHead(dir: string, record: Uint8Array): void {
  checkHeaderLine(dir, Buffer.from(record.subarray(0, 64)).toString())
}

function checkHeaderLine(dir: string, line: string): void {
  if (line === firstLine) return
  const version = line.startsWith(headerPrefix)
    ? Number.parseInt(line.slice(headerPrefix.length), 10)
    : 0
  refuseNewerVersion(`the journal in ${dir}`, version, 1, (message, { details }) =>
    formatError(message, { details: { dir, ...details } }),
  )
  throw singleStreamError(dir)
}

/** Creates the error for a journal that holds only one state machine. */
export function singleStreamError(dir: string): SetteeError {
  return journalError(
    'SETTEE_JOURNAL_FORMAT',
    `${dir} holds a journal in the older form, for one state machine, which this process ` +
      'cannot read; start the release that wrote it, let its work finish, then move the ' +
      'directory away',
    { details: { dir } },
  )
}

export function encodeStreamRecord(
  writer: ByteWriter,
  stream: string,
  index: number,
  payload: Uint8Array,
): Uint8Array {
  writer.reset()
  writer.u8(stream.length)
  writer.utf8(stream)
  writer.i64(index)
  writer.raw(payload)
  return writer.bytes()
}

/** Reads the stream name and index of a record. The remaining bytes are the stream's payload. */
export function decodeStreamHead(reader: ByteReader): { stream: string; index: number } {
  const stream = reader.utf8(reader.u8())
  return { stream, index: reader.u32() * two32 + reader.u32() }
}
