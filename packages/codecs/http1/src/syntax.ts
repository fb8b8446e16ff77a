/** The character classes of RFC 9110, as tables by byte. */

export const tab = 9
export const lf = 10
export const cr = 13
export const space = 32

function tableOf(pattern: RegExp): Uint8Array {
  return Uint8Array.from({ length: 256 }, (_, byte) => +pattern.test(String.fromCharCode(byte)))
}

export const tokenBytes: Uint8Array = tableOf(/[\w!#$%&'*+.^`|~-]/)
export const valueBytes: Uint8Array = tableOf(/[\t -~\x80-\xff]/)
export const targetBytes: Uint8Array = tableOf(/[!"$-~\x80-\xff]/)
export const methodBytes: Uint8Array = tableOf(/[A-Z_-]/)

/** Returns the position of the first byte that is not in `table`, or else `end`. */
export function skipBytes(table: Uint8Array, bytes: Buffer, start: number, end: number): number {
  let position = start
  while (position < end && table[bytes[position]!] === 1) position++
  return position
}

/** Compares without regard to case. `text` must be in lower case. */
export function equalsText(bytes: Buffer, start: number, end: number, text: string): boolean {
  if (end - start !== text.length) return false
  for (let index = 0; index < text.length; index++) {
    const byte = bytes[start + index]!
    if ((byte >= 65 && byte <= 90 ? byte + 32 : byte) !== text.charCodeAt(index)) return false
  }
  return true
}
