/** The codec of payloads and results, which have outgrown the 16-bit length of `text`. */
import { text, type Field } from '@settee/kit/internal/fields'
import { largeText } from '../histories/protocol/fields.ts'

/** No release has written a payload or result of this length. */
const largeMark = 0xffff

/** The same bytes as `text`, up to 65,534 bytes. Release 0.4.0 cannot read a longer one. @format */
export const payloadText: Field<string> = {
  write(writer, value) {
    if (!isLargeText(value)) return text.write(writer, value)
    writer.u16(largeMark)
    largeText.write(writer, value)
  },
  read(reader) {
    const length = reader.u16()
    if (length === largeMark) return largeText.read(reader)
    return length === 0 ? '' : reader.utf8(length)
  },
}

export function isLargeText(value: string): boolean {
  if (3 * value.length < largeMark) return false
  return value.length >= largeMark || Buffer.byteLength(value) >= largeMark
}
