/**
 * The format of a backup file. Numbers are big-endian.
 *
 *     "settee backup 1\n" | entry … | SHA-256 of all preceding bytes
 *     entry: | size of head (u32) | size of body (u32) | head as JSON | body |
 */
import { createHash } from 'node:crypto'
import { open, type FileHandle } from 'node:fs/promises'
import { StoredLogCheck } from '@settee/journal/internal/damage'
import { refuseNewerVersion, refuseUnknownKind } from '@settee/kit/internal'
import { serverError } from '../errors.ts'
import { version } from '../version.ts'

interface BackupMetadata {
  readonly kind: 'about'
  readonly version: string
  /** In ms since the Unix epoch. */
  readonly at: number
  readonly hasQueue: boolean
  /** What the backup lacks or may lack, in sentences. Absent if it is known to be complete. */
  readonly gaps?: readonly string[]
}

/**
 * The `about` entry comes first. Consecutive entries with the same name are pieces of one stream or
 * file.
 */
type EntryHeader =
  | BackupMetadata
  | { readonly kind: 'snapshot'; readonly name: string; readonly index: number }
  | { readonly kind: 'records'; readonly name: string }
  /** The body is padded with zeros to `sizeBytes` when it is read. */
  | { readonly kind: 'queue'; readonly name: string; readonly sizeBytes: number }

const entryKinds: Record<EntryHeader['kind'], true> = {
  about: true,
  snapshot: true,
  records: true,
  queue: true,
}

export type Entry = readonly [head: EntryHeader, body: Uint8Array]

/** The metadata of a verified backup. */
export interface Summary extends Omit<BackupMetadata, 'kind'> {
  readonly sizeBytes: number
  readonly checksum: string
  /**
   * Queue files that were damaged or missing when the backup was taken. Present only with
   * `acceptDamage`.
   */
  readonly damage?: readonly string[]
}

export interface CheckOptions {
  /** Whether to accept a backup whose queue was damaged when it was taken. Default false. */
  readonly acceptDamage?: boolean
}

/** The number of bytes hashed per turn of the event loop. */
export const pieceBytes: number = 2 ** 20
const magicPrefix = 'settee backup '
const firstLine = `${magicPrefix}1\n`
const lengthFieldsBytes = 8
const checksumBytes = 32

export async function* encodeBackup(entries: AsyncIterable<Entry>): AsyncGenerator<Uint8Array> {
  const hash = createHash('sha256')
  // The first line is sent together with the first entry, so that a failure before that entry can
  // still be reported as an HTTP error response.
  let prefix = firstLine
  for await (const [head, body] of entries) {
    const [sizes, json] = [Buffer.alloc(lengthFieldsBytes), Buffer.from(JSON.stringify(head))]
    sizes.writeUint32BE(json.length)
    sizes.writeUint32BE(body.length, 4)
    const bytes = Buffer.concat([Buffer.from(prefix), sizes, json, body])
    prefix = ''
    hash.update(bytes)
    yield bytes
    await new Promise(setImmediate)
  }
  yield hash.digest()
}

/**
 * Verifies the checksum of the file, and the checksums of the queue's records and snapshots in it.
 * @throws SETTEE_BACKUP_UNREADABLE, or an error of the file system.
 */
export async function checkBackup(path: string, options?: CheckOptions): Promise<Summary> {
  await using file = await open(path)
  return await checkFile(file, options)
}

export async function checkFile(file: FileHandle, options?: CheckOptions): Promise<Summary> {
  const { size } = await file.stat()
  const line = (await read(file, 0, 2 * firstLine.length)).toString()
  if (!line.startsWith(magicPrefix)) throw unreadableError('is not a Settee backup')
  const format = Number.parseInt(line.slice(magicPrefix.length), 10)
  refuseNewerVersion('the backup', format, 1, (message, options) =>
    serverError('SETTEE_BACKUP_UNREADABLE', message, options),
  )
  if (!line.startsWith(firstLine)) throw damagedError()
  const [hash, end] = [createHash('sha256'), Math.max(size - checksumBytes, 0)]
  for (let at = 0; at < end; at += pieceBytes) {
    hash.update(await read(file, at, Math.min(pieceBytes, end - at)))
  }
  const checksum = hash.digest('hex')
  if (checksum !== (await read(file, end, checksumBytes)).toString('hex')) throw damagedError()
  const [head] = (await readEntries(file).next()).value ?? []
  if (head?.kind !== 'about') throw damagedError()
  if (head.version.localeCompare(version, 'en', { numeric: true }) > 0) {
    throw unreadableError(`was written by the newer release ${head.version}; use that release`)
  }
  const { at, hasQueue, gaps } = head
  const summary = {
    version: head.version,
    at,
    hasQueue,
    ...(gaps && { gaps }),
    sizeBytes: size,
    checksum,
  }
  const damage = await findQueueDamage(file)
  if (damage.length === 0) return summary
  if (options?.acceptDamage) return { ...summary, damage }
  throw serverError(
    'SETTEE_BACKUP_UNREADABLE',
    `the queue was damaged when this backup was taken: ${damage.join('; ')}. Run \`settee mq ` +
      'quarantine` and take another backup, or add --accept-damage and run `settee repair` after ' +
      'a restore',
    { details: { damage } },
  )
}

/**
 * Checks only the queue. The journal records were verified when the backup was taken, and the
 * backup stores them without individual checksums.
 */
async function findQueueDamage(file: FileHandle): Promise<string[]> {
  const check = new StoredLogCheck()
  let name = ''
  let pieces: Uint8Array[] = []
  for await (const [head, body] of readEntries(file)) {
    if (head.kind !== 'queue') continue
    if (head.name !== name && name !== '') await check.add(name, Buffer.concat(pieces))
    if (head.name !== name) [name, pieces] = [head.name, []]
    pieces.push(body.length === head.sizeBytes ? body : Buffer.concat([body], head.sizeBytes))
  }
  if (name !== '') await check.add(name, Buffer.concat(pieces))
  return check.finish()
}

/** Reads the entries of a file whose checksum has been verified. */
export async function* readEntries(file: FileHandle): AsyncGenerator<Entry, undefined> {
  const end = (await file.stat()).size - checksumBytes
  for (let at = firstLine.length; at < end;) {
    const sizes = await read(file, at, lengthFieldsBytes)
    const [headBytes, start] = [sizes.readUint32BE(), at + lengthFieldsBytes]
    at = start + headBytes + sizes.readUint32BE(4)
    if (at > end) throw damagedError()
    const bytes = await read(file, start, at - start)
    const head = JSON.parse(bytes.toString('utf8', 0, headBytes)) as EntryHeader
    refuseUnknownKind('an entry of the backup', head.kind, entryKinds)
    // Validate the name, because it becomes a file path, and a correct checksum does not prove that
    // the backup is trustworthy.
    if (head.kind !== 'about' && !/^\w[\w.-]*$/.test(head.name)) throw damagedError()
    yield [head, bytes.subarray(headBytes)]
  }
}

/** Returns fewer bytes than requested only at the end of the file. */
export async function read(file: FileHandle, at: number, sizeBytes: number): Promise<Buffer> {
  const { buffer, bytesRead } = await file.read(Buffer.allocUnsafe(sizeBytes), 0, sizeBytes, at)
  const bytes = buffer.subarray(0, bytesRead)
  if (bytesRead === 0 || bytesRead === sizeBytes) return bytes
  return Buffer.concat([bytes, await read(file, at + bytesRead, sizeBytes - bytesRead)])
}

function damagedError(): Error {
  return unreadableError('is truncated or modified; take another backup')
}

function unreadableError(reason: string): Error {
  return serverError('SETTEE_BACKUP_UNREADABLE', `the file ${reason}`)
}
