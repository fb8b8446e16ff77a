/**
 * The port through which the content of a frame becomes a value and back. Two forms are here: JSON
 * for all peers, and for Settee's own the same with the values that JSON lacks. A codec of another
 * form (Hessian) implements {@link ContentCodec} in its own package and is passed in.
 */
import { constants } from 'node:buffer'
import { messageOf } from '@settee/kit'
import type { ByteWriter } from '@settee/wire'
import { codecId } from './codec-id.ts'
import { defaultMaxBytes, type BuiltInCodec } from './compat.ts'
import { boltError } from './errors.ts'
import { checkMessageSize, messageTooLarge } from './frame.ts'
import { utf8Text } from './text.ts'
import { readValue, writeJson, writeValue } from './value-text.ts'

export interface ContentCodec {
  /** The codec byte of frames with this content. */
  readonly id: number
  /**
   * Appends `value`. Throws a typed error when the form cannot express it, and
   * SETTEE_BOLT_MESSAGE_TOO_LARGE before it writes more than `maxBytes`.
   */
  encode(writer: ByteWriter, value: unknown, maxBytes: number): void
  /** Decodes `bytes[start, end)` in place. Throws a typed error; keeps no view of the bytes. */
  decode(bytes: Buffer, start: number, end: number): unknown
}

/**
 * JSON in UTF-8, for peers of any make; `undefined` is empty content. What JSON would change
 * silently is refused, but a Date becomes its ISO text. A `__proto__` key is a property like
 * others.
 */
export const jsonCodec: BuiltInCodec = createTextCodec(codecId.json, writeJson, JSON.parse)

/**
 * As {@link jsonCodec}, for peers of Settee: Date, Map, Set, bigint, bytes, NaN and the like arrive
 * as they were.
 */
export const valueCodec: ContentCodec = createTextCodec(codecId.settee, writeValue, readValue)

function createTextCodec(
  id: number,
  write: (value: unknown) => string | undefined,
  read: (text: string) => unknown,
): BuiltInCodec {
  return {
    id,
    encode(writer, value, maxBytes = defaultMaxBytes()) {
      const text = toText(write, value, maxBytes)
      if (text === undefined) return
      // Three bytes hold any UTF-16 unit, so the exact size is asked for only near the limit.
      if (text.length * 3 > maxBytes) checkMessageSize(Buffer.byteLength(text), maxBytes)
      writer.utf8(text)
    },
    decode(bytes, start, end) {
      if (start === end) return undefined
      try {
        return read(utf8Text(bytes, start, end))
      } catch (cause) {
        throw boltError(
          'SETTEE_BOLT_BAD_CONTENT',
          `content of ${end - start} bytes is no JSON: ${messageOf(cause)}`,
          { cause },
        )
      }
    },
  }
}

/**
 * Content that is bytes already, whatever its codec id says: for relays and for content that was
 * encoded once for many receivers.
 */
export function createBytesCodec(id: number): BuiltInCodec {
  return {
    id,
    encode(writer, value, maxBytes = defaultMaxBytes()) {
      if (!(value instanceof Uint8Array)) {
        throw boltError(
          'SETTEE_BOLT_UNENCODABLE_VALUE',
          `content with codec ${id} must be a Uint8Array here, but is ${typeof value}`,
        )
      }
      checkMessageSize(value.length, maxBytes)
      writer.raw(value)
    },
    decode: (bytes, start, end) => Buffer.from(bytes.subarray(start, end)),
  }
}

function toText(
  write: (value: unknown) => string | undefined,
  value: unknown,
  maxBytes: number,
): string | undefined {
  try {
    return write(value)
  } catch (error) {
    // What V8 says of a text that would be longer than any may be.
    if (!(error instanceof RangeError && error.message === 'Invalid string length')) throw error
    throw messageTooLarge(`more than ${constants.MAX_STRING_LENGTH}`, maxBytes)
  }
}
