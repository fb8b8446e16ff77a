/**
 * Decodes files and piped input as UTF-8, or as UTF-16 with a byte order mark. Other encodings are
 * refused, because a wrong guess would silently change names and keys.
 */
import { isUtf8 } from 'node:buffer'
import { closeSync, openSync, readSync } from 'node:fs'
import { defineErrors, messageOf, type ErrorFactory } from '../errors.ts'

/**
 * The error codes of unreadable files and input, each with its meaning and whether it is retryable.
 */
export const fileErrors = {
  SETTEE_CONFIG_BAD_FILE: {
    retryable: false,
    summary: 'A file or an input cannot be read, or cannot be read without changing its content.',
  },
} as const

const fileError: ErrorFactory<keyof typeof fileErrors> = defineErrors(fileErrors)

const maxFileBytes = 256 * 2 ** 20
const chunkBytes = 64 * 1024

/** @param position a file, with line and column where they are known. */
export function badFile(position: string, problem: string): Error {
  return fileError('SETTEE_CONFIG_BAD_FILE', `${position}: ${problem}`)
}

/**
 * Reads a file or a pipe and decodes it with {@link decodeText}.
 *
 * @throws SETTEE_CONFIG_BAD_FILE; if the file cannot be opened, its cause is the system's error.
 */
export function readTextFile(path: string): string {
  return decodeText(readBytesFile(path), path)
}

/** Like {@link readTextFile}, for a format that decodes its bytes itself. */
export function readBytesFile(path: string): Buffer {
  try {
    return readBytes(path)
  } catch (cause) {
    throw fileError('SETTEE_CONFIG_BAD_FILE', `${path} cannot be read: ${messageOf(cause)}`, {
      cause,
    })
  }
}

/** Reads in chunks, because a pipe or a device reports no size. */
function readBytes(path: string): Buffer {
  const descriptor = openSync(path, 'r')
  try {
    const chunks: Buffer[] = []
    const chunk = Buffer.allocUnsafe(chunkBytes)
    for (let sizeBytes = 0; sizeBytes <= maxFileBytes;) {
      const count = readSync(descriptor, chunk)
      if (count === 0) return Buffer.concat(chunks)
      chunks.push(Buffer.from(chunk.subarray(0, count)))
      sizeBytes += count
    }
    throw new Error(`it is larger than ${maxFileBytes / 2 ** 20} MiB`)
  } finally {
    closeSync(descriptor)
  }
}

/**
 * The text without its byte order mark. Line ends stay as they are.
 *
 * @param origin names the bytes in an error: a path, or `the input`.
 * @throws SETTEE_CONFIG_BAD_FILE with the first line that cannot be decoded.
 */
export function decodeText(bytes: Uint8Array, origin: string): string {
  const buffer = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength)
  const byteOrderMark = buffer.toString('hex', 0, 4)
  if (byteOrderMark === 'fffe0000' || byteOrderMark === '0000feff')
    throw badEncoding(origin, 1, 'is UTF-32')
  const isUtf16 = byteOrderMark.startsWith('fffe') || byteOrderMark.startsWith('feff')
  const text = isUtf16 ? decodeUtf16(buffer, origin) : decodeUtf8(buffer, origin)
  const zeroAt = text.indexOf('\0')
  if (zeroAt !== -1) {
    const problem = 'has a zero byte, as UTF-16 without a byte order mark and binary files do'
    throw badEncoding(origin, lineAt(text, zeroAt), problem)
  }
  return text.replace(/^\uFEFF+/, '')
}

function decodeUtf8(buffer: Buffer, origin: string): string {
  if (isUtf8(buffer)) return buffer.toString()
  // Decoding replaces the first invalid byte, so the re-encoded text first differs from the input
  // at that byte.
  const decoded = Buffer.from(buffer.toString())
  const invalidAt = buffer.findIndex((byte, index) => byte !== decoded[index])
  const line = lineAt(buffer.toString('latin1'), invalidAt === -1 ? buffer.length : invalidAt)
  throw badEncoding(origin, line, 'is not UTF-8 (it may be GBK or Latin-1)')
}

function decodeUtf16(buffer: Buffer, origin: string): string {
  const units = Buffer.from(buffer.subarray(0, buffer.length - (buffer.length % 2)))
  const text = (buffer[0] === 0xfe ? units.swap16() : units).toString('utf16le')
  const invalidAt = units.length < buffer.length ? text.length : text.search(/\p{Surrogate}/u)
  if (invalidAt === -1) return text
  throw badEncoding(origin, lineAt(text, invalidAt), 'begins as UTF-16 but has half a character')
}

function badEncoding(origin: string, line: number, problem: string): Error {
  return badFile(`${origin}:${line}`, `the text ${problem}; save it as UTF-8`)
}

function lineAt(text: string, offset: number): number {
  return text.slice(0, offset).split(/\r\n?|\n/).length
}
