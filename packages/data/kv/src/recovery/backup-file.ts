/**
 * The file of a backup.
 *
 * @format 16 bytes of magic and the version, then blocks, then the SHA-256 of all that. A block is
 * its length and its bytes; numbers have 32 bits, big-endian. The first block is the header as JSON.
 * Each range follows as the blocks of its snapshot and an empty block.
 */
import { createHash } from 'node:crypto'
import { open, rename, rm, type FileHandle } from 'node:fs/promises'
import { dirname } from 'node:path'
import { isSetteeError, messageOf, refuseNewerVersion } from '@settee/kit/internal'
import { KvMachine } from '../core/machine.ts'
import { badRequest, kvError } from '../errors.ts'
import type { Source } from './rewrite.ts'

/** @format */
export interface BackupHeader {
  readonly clusterId: string
  readonly takenAtMs: number
}

export interface Backup extends Source, BackupHeader, AsyncDisposable {}

type Chunks = AsyncIterable<Uint8Array> | Iterable<Uint8Array>

const magic = Buffer.from('SETTEE-KV-BACKUP')
const formatVersion = 1
const headBytes = magic.length + 4
const checksumBytes = 32
const readBytes = 2 ** 20

function encodeNumber(value: number): Buffer {
  const bytes = Buffer.alloc(4)
  bytes.writeUInt32BE(value)
  return bytes
}

async function readAt(handle: FileHandle, position: number, length: number): Promise<Buffer> {
  const bytes = Buffer.allocUnsafe(length)
  let filled = 0
  while (filled < length) {
    const { bytesRead } = await handle.read(bytes, filled, length - filled, position + filled)
    if (bytesRead === 0) break
    filled += bytesRead
  }
  return bytes.subarray(0, filled)
}

/** Replaces `file` only with a complete backup, and only if it is a backup. Resolves with the size. */
export async function writeBackupFile(
  file: string,
  header: BackupHeader,
  ranges: AsyncIterable<Chunks>,
): Promise<number> {
  const partial = `${file}.partial`
  try {
    await checkReplaceable(file)
    // A new file, so that an earlier attempt that still runs cannot write into it.
    await rm(partial, { force: true })
    await using handle = await open(partial, 'wx', 0o600)
    const sizeBytes = await writeContent(handle, header, ranges).catch(async (error: unknown) => {
      await rm(partial, { force: true })
      throw error
    })
    if ((await handle.stat()).nlink === 0) throw badRequest(`another backup is writing ${file}`)
    await rename(partial, file)
    await using folder = await open(dirname(file))
    await folder.sync()
    return sizeBytes
  } catch (cause) {
    if (isSetteeError(cause)) throw cause
    throw kvError('SETTEE_KV_BAD_BACKUP', `${file} cannot be written: ${messageOf(cause)}`, {
      cause,
    })
  }
}

async function checkReplaceable(file: string): Promise<void> {
  await using handle = await open(file).catch((error: NodeJS.ErrnoException) => {
    if (error.code !== 'ENOENT') throw error
    return undefined
  })
  if (handle === undefined) return
  const stats = await handle.stat()
  if (stats.isFile() && (stats.size === 0 || magic.equals(await readAt(handle, 0, magic.length))))
    return
  throw badRequest(`${file} exists and is not a backup of a key-value store; choose another name`)
}

async function writeContent(
  handle: FileHandle,
  header: BackupHeader,
  ranges: AsyncIterable<Chunks>,
): Promise<number> {
  const hash = createHash('sha256')
  async function append(...parts: Uint8Array[]): Promise<void> {
    const bytes = Buffer.concat(parts)
    hash.update(bytes)
    await handle.writeFile(bytes)
  }
  const json = Buffer.from(JSON.stringify(header))
  await append(magic, encodeNumber(formatVersion), encodeNumber(json.length), json)
  for await (const chunks of ranges) {
    for await (const chunk of chunks) {
      if (chunk.length > 0) await append(encodeNumber(chunk.length), chunk)
    }
    await append(encodeNumber(0))
  }
  await handle.writeFile(hash.digest())
  await handle.sync()
  return (await handle.stat()).size
}

/** Verifies the whole file first. @throws SETTEE_KV_BAD_BACKUP. */
export async function openBackupFile(file: string): Promise<Backup> {
  const refuse = (problem: string, cause?: unknown): Error =>
    kvError('SETTEE_KV_BAD_BACKUP', `${file} ${problem}`, { cause })
  await using resources = new AsyncDisposableStack()
  try {
    const handle = resources.use(await open(file))
    const stats = await handle.stat()
    if (!stats.isFile()) throw refuse('is not a regular file')
    const end = stats.size - checksumBytes
    const head = await readAt(handle, 0, headBytes)
    if (!magic.equals(head.subarray(0, magic.length))) {
      throw refuse('is not a file of settee kv backup; if it is compressed, unpack it first')
    }
    if (end < headBytes) throw refuse(damaged)
    const version = head.readUInt32BE(magic.length)
    refuseNewerVersion(file, version, formatVersion, (text) =>
      kvError('SETTEE_KV_BAD_BACKUP', text),
    )
    if (!(await hasChecksum(handle, end))) throw refuse(damaged)
    const { value: json } = await readBlocks(handle, end, refuse).next()
    const header = JSON.parse(String(json)) as BackupHeader
    const readRanges = () => decodeRanges(readBlocks(handle, end, refuse))
    const owned = resources.move()
    return { ...header, readRanges, [Symbol.asyncDispose]: () => owned.disposeAsync() }
  } catch (cause) {
    throw isSetteeError(cause) ? cause : refuse(`cannot be read: ${messageOf(cause)}`, cause)
  }
}

const damaged = 'is truncated or damaged: its checksum does not match. Use another copy'

async function hasChecksum(handle: FileHandle, end: number): Promise<boolean> {
  const hash = createHash('sha256')
  for (let position = 0; position < end; position += readBytes) {
    hash.update(await readAt(handle, position, Math.min(readBytes, end - position)))
  }
  return hash.digest().equals(await readAt(handle, end, checksumBytes))
}

/** Verifies again at the end, because the file may change between two passes. */
async function* readBlocks(
  handle: FileHandle,
  end: number,
  refuse: (problem: string) => Error,
): AsyncGenerator<Buffer, void> {
  const hash = createHash('sha256')
  let position = 0
  async function take(length: number): Promise<Buffer> {
    const bytes = await readAt(handle, position, Math.min(length, end - position))
    if (bytes.length < length) throw refuse(damaged)
    position += length
    hash.update(bytes)
    return bytes
  }
  await take(headBytes)
  while (position < end) yield await take((await take(4)).readUInt32BE())
  if (!hash.digest().equals(await readAt(handle, end, checksumBytes))) throw refuse(damaged)
}

async function* decodeRanges(blocks: AsyncGenerator<Buffer, void>): AsyncGenerator<KvMachine> {
  await blocks.next()
  const chunks: Buffer[] = []
  for await (const block of blocks) {
    if (block.length > 0) {
      chunks.push(block)
      continue
    }
    const machine = new KvMachine()
    machine.restore(Buffer.concat(chunks.splice(0)))
    yield machine
  }
}
