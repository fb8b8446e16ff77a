/**
 * Decodes files and piped input as UTF-8, or as UTF-16 with a byte order mark. Other encodings are
 * refused, because a wrong guess would silently change names and keys.
 */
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
/** By the two bytes of the byte order mark. Windows PowerShell writes the first. */
const markedEncodings: Readonly<Record<string, string>> = {
  '255 254': 'UTF-16LE',
  '254 255': 'UTF-16BE',
}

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
  const encoding = markedEncodings[`${bytes[0]} ${bytes[1]}`] ?? 'UTF-8'
  let text: string
  try {
    text = new TextDecoder(encoding, { fatal: true }).decode(bytes)
  } catch {
    const lossyText = new TextDecoder(encoding).decode(bytes)
    refuseZeroByte(lossyText, origin)
    throw badFile(
      `${origin}:${lineAt(lossyText, lossyText.indexOf('\uFFFD'))}`,
      `the text is not ${encoding} (it may be GBK or Latin-1); save it as UTF-8`,
    )
  }
  refuseZeroByte(text, origin)
  return text
}

/** Saving a binary file as UTF-8 would destroy it, so the advice has a condition. */
function refuseZeroByte(text: string, origin: string): void {
  const zeroAt = text.indexOf('\0')
  if (zeroAt === -1) return
  throw badFile(
    `${origin}:${lineAt(text, zeroAt)}`,
    'the text has a zero byte, as UTF-16 without a byte order mark and binary files do; if it is text, save it as UTF-8',
  )
}

function lineAt(text: string, offset: number): number {
  return text.slice(0, offset).split(/\r\n?|\n/).length
}
